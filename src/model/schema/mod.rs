//! The schema of a table: its columns, their types, its indexes and constraints, and the changes of all these.

mod alter;
mod column;
pub mod column_name;
mod column_type;
mod constrain;
mod constraint_names;
mod convert_type;
mod exact;
mod expressions;
mod flags;
mod foreign_key;
mod full_text;
mod generated;
mod indexes;
mod link;
mod name;
mod not_null_and_defaults;
mod numeric_ids;
mod options;
mod primary_key;
mod retype;
mod row_migration;
mod row_name;
mod source;
mod stored_settings;
mod table;
mod trigger;

pub use exact::{ExactOptions, TableKind};
pub use full_text::FullText;
pub(crate) use indexes::BLOB;
pub(crate) use row_name::ROWID_PREFIX;
pub use row_name::RowLocator;

pub use alter::{AlterContext, Alteration};
pub use column::{Column, ColumnOptions, ColumnSpec};
pub use column_type::ColumnType;
pub use constrain::Constraint;
pub use flags::TableFlags;
pub use foreign_key::{Action, ForeignKey};
pub use generated::GeneratedColumn;
pub use indexes::{
    Entry, Index, IndexExpression, IndexSpec, IndexState, IndexTerm, MAX_INDEX_COLUMNS, MAX_INDEXED_BYTES, MAX_INDEXES,
    Metric, VECTOR_INDEX_MARKER, VectorIndex, covered_columns, decode_indexed,
};
pub use link::{Link, Lookup};
pub use name::check_table_name;
pub use name::{Naming, check_name, excerpt, io_message, new_name, normalize_name};
pub use not_null_and_defaults::{ColumnDefault, NowForm};
pub use options::{CheckConstraint, Resolution, TableOption, Unchecked, ViewDefinition};
pub use primary_key::split_key;
pub use retype::{Awaited, Retype, Unfit};
pub use row_migration::{MigrationError, RowMigration};
pub use source::{IndexSource, TableSource};
pub use stored_settings::{
    APPLICATION_ID, EXACT_BY_DEFAULT, HeaderField, MIGRATIONS_TABLE, STORED_SETTINGS, USER_VERSION,
};
pub use table::{MAX_COLUMNS, Table};
pub use trigger::{Trigger, TriggerEvent};

pub(crate) use indexes::{NULL, NUMBER, TEXT, begin_text, encode_value};
