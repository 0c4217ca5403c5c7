//! The schema of a table: its columns, their types, its indexes and constraints, and the changes of all these.

mod alter;
mod column;
mod column_type;
mod constrain;
mod constraint_names;
mod convert_type;
mod flags;
mod foreign_key;
mod generated;
pub(super) mod index;
mod index_decode;
mod index_expression;
mod link;
mod not_null_and_defaults;
mod options;
mod retype;
mod source;
mod table;
mod trigger;

pub use alter::{AlterContext, Alteration};
pub use column::{Column, ColumnOptions, ColumnSpec};
pub use column_type::ColumnType;
pub use constrain::Constraint;
pub use flags::TableFlags;
pub use foreign_key::{Action, ForeignKey};
pub use index::{Entry, Index, IndexSpec, IndexState, MAX_INDEX_COLUMNS, MAX_INDEXED_BYTES, MAX_INDEXES};
pub use index_decode::{covered_columns, decode_indexed};
pub use index_expression::{IndexExpression, IndexTerm};
pub use link::{Link, Lookup};
pub use not_null_and_defaults::{ColumnDefault, NowForm};
pub use options::{CheckConstraint, Resolution, TableOption, Unchecked, ViewDefinition};
pub use retype::{Awaited, Retype, Unfit};
pub use source::{IndexSource, TableSource};
pub use table::{MAX_COLUMNS, Table};

pub use generated::GeneratedColumn;
pub use trigger::{Trigger, TriggerEvent};
