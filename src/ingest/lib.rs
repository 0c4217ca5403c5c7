//! Import of files as people have them: the output of other programs becomes lines that every node accepts.
//!
//! The input is bytes. The output is clean CSV or JSON Lines in the columns of the table, with one encoding, one
//! separator, and every value spelled as the strict import of a node requires. So nodes of any release store the same
//! rows, and the log needs no new kind of write. Each row keeps its line number. An unreadable row becomes a line that
//! no node accepts, with the reason beside it (`Clean::refused`), so the node alone decides how to treat bad lines.
//!
//! `decompress` and `decode` give UTF-8, `detect_format` finds the format, `other_formats` refuses all but CSV and
//! JSON, `header` and `unnamed_columns` map column names, `csv_fields` splits CSV records into fields, `convert_cell`,
//! `decimal`, `timestamps` and `date_form` convert values, the files `json_*` parse JSON, and `reader` runs them all
//! with constant memory. `detect_schema` and `column_types` derive a new table from a file. What may have been misread
//! gets a warning (`csv_warnings`, `column_warnings`, `time_check`).
//!
//! This module opens no files and no sockets. Workbooks come through `workbook` and SQLite tables through `sql`, both
//! as CSV in which texts are quoted and numbers are not (`Options::typed`).

mod column_types;
mod column_warnings;
mod convert_cell;
mod csv_fields;
mod csv_rows;
mod csv_warnings;
mod date_form;
mod decimal;
mod decode;
mod decompress;
mod detect_format;
mod detect_schema;
mod header;
mod incomplete_marker;
mod json_entries;
mod json_names;
mod json_objects;
mod json_pages;
mod options;
mod other_formats;
mod output;
mod reader;
#[cfg(test)]
mod tests;
mod time_check;
mod timestamps;
mod unnamed_columns;
#[cfg(feature = "workbooks")]
mod workbook;
#[cfg(feature = "workbooks")]
mod workbook_cells;

pub use convert_cell::plain_word;
pub use date_form::DateForm;
pub use decompress::{Packing, unpacked};
pub use detect_schema::{ShownRow, Survey, Surveyor, first_rows};
pub use encoding_rs::Encoding;
pub use header::{free_name, kept as kept_name, made as plain_name};
pub use incomplete_marker::INCOMPLETE_MARKER;
pub use options::{Options, Target, decimal, delimiter, encoding, is_unquoted};
pub use output::{Clean, explain, worded};
pub use reader::Reader;
#[cfg(feature = "workbooks")]
pub use workbook::{Sheet, sheet};
