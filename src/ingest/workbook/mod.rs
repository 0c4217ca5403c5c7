//! Reading Excel and OpenDocument.

mod cells;
mod workbook;

pub use workbook::sheet;
