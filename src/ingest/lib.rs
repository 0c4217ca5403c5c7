//! Import of files as people have them: the output of other programs becomes lines that every node accepts.
//!
//! The input is bytes. The output is clean CSV or JSON Lines in the columns of the table, with one encoding, one
//! separator, and every value spelled as the strict import of a node requires. So nodes of any release store the same
//! rows, and the log needs no new kind of write. Each row keeps its line number. An unreadable row becomes a line that
//! no node accepts, with the reason beside it (`Clean::refused`), so the node alone decides how to treat bad lines.
//!
//! `input` gives UTF-8 and finds the format, `csv` and `json` split it into rows, `columns` maps their names or derives
//! a new table, and `values` converts their cells. `reader` runs them all with constant memory. What may have been
//! misread gets a warning.
//!
//! This module opens no files and no sockets. Workbooks come through `workbook` and SQLite tables through `sql`, both
//! as CSV in which texts are quoted and numbers are not (`Options::typed`).

mod columns;
mod csv;
mod input;
mod json;
mod options;
mod output;
mod reader;
mod sheet;
#[cfg(test)]
mod tests;
mod values;
#[cfg(feature = "workbooks")]
mod workbook;

pub use columns::{
    GuessedColumns, ShownRow, Spellings, Survey, Surveyor, clean_rows, first_rows, kept as kept_name,
    made as plain_name,
};
pub use ddb_model::Encoding;
pub use input::{INCOMPLETE_MARKER, Packing, unpacked};
pub use options::{Options, Target, decimal, delimiter, encoding, is_unquoted};
pub use output::{Clean, explain, worded};
pub use reader::Reader;
pub use sheet::Sheet;
pub use values::{DateForm, find_misfits, plain_word, with_misfit_hint};
#[cfg(feature = "workbooks")]
pub use workbook::sheet;
