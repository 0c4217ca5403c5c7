//! Imports: reads an upload as lines, and writes them in batches, also in place of all rows of a table.

mod detect_schema;
mod import;
mod import_auto;
mod import_batches;
mod import_by_key;
mod import_lines;
mod replace_table;

pub use import::{Import, ImportFormat};
