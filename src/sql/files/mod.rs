//! SQLite files for imports and exports, and dumps of whole schemas as SQL.

mod dump;
mod read_sqlite_file;
mod vector_shadows;
mod write_sqlite_file;

pub use dump::{Dump, Skip, StagedDump};
pub use read_sqlite_file::SqliteFile;
pub use write_sqlite_file::SqliteTable;
