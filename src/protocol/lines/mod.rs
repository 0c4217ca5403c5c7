//! Rows as lines of a file, in JSON Lines or CSV: finding, parsing and writing them.
//!
//! `read` parses what `write` writes: JSON Lines exactly; CSV according to the columns' types. In CSV an empty field is
//! null, `""` is an empty text, and a `json` column contains JSON. A column of type `any` comes back from CSV as text.

mod ends;
mod excel;
mod fields;
mod read;
mod write;

pub use ends::{LineFormat, RecordEnds};
pub use excel::{EXCEL_MARK, excel_text, write_excel_head, write_excel_row};
pub use fields::{Dialect, Field, MAX_FIELDS, Scan, count_lines, line_length};
pub use read::{APPEND_HINT, RowReader, check_field_count, check_object, is_line_number, missing_row_id};
pub use write::{write_csv_field, write_csv_head, write_csv_text, write_line};
