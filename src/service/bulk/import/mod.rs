//! Imports: reads an upload as lines, and writes them in batches, also in place of all rows of a table.

mod convert_batch;
mod date_formats;
mod detect_schema;
mod import;
mod import_auto;
mod import_batches;
mod import_by_key;
mod import_lines;
mod import_request;
mod replace_table;
mod row_positions;

pub use import_request::{Import, ImportFormat};
