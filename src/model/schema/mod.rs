//! The schema of a table: its columns, their types, its indexes, and the changes of all these.

mod alter;
mod column;
mod column_type;
mod convert_type;
pub(super) mod index;
mod not_null_and_defaults;
mod retype;
mod table;

pub use alter::Alteration;
pub use column::{Column, ColumnSpec};
pub use column_type::ColumnType;
pub use index::{Entry, Index, IndexSpec, IndexState, MAX_INDEX_COLUMNS, MAX_INDEXED_BYTES, MAX_INDEXES};
pub use retype::{Awaited, Retype, Unfit};
pub use table::{MAX_COLUMNS, Table};
