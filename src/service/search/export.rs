//! The formats of exports.

use ddb_model::{Row, Table};
use ddb_protocol::{LineFormat, write_csv_head, write_excel_head, write_excel_row, write_line};

/// The format of an export.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ExportFormat {
    /// Lines that can be imported again.
    Lines(LineFormat),
    /// CSV for spreadsheets.
    Excel,
}

impl ExportFormat {
    /// What comes before the rows.
    pub(crate) fn head(self, table: &Table) -> Vec<u8> {
        let mut head = Vec::new();
        match self {
            ExportFormat::Excel => {
                let row_id = table.prints_row_id().then_some("row_id");
                let names = table.columns.iter().map(|column| column.name.as_str());
                write_excel_head(&mut head, row_id.into_iter().chain(names));
            }
            ExportFormat::Lines(LineFormat::Csv) => write_csv_head(&mut head, table),
            ExportFormat::Lines(LineFormat::Jsonl) => {}
        }
        head
    }

    pub(crate) fn write_row(self, out: &mut Vec<u8>, table: &Table, row: &Row) {
        match self {
            ExportFormat::Lines(format) => write_line(out, format, table, row),
            ExportFormat::Excel => {
                let row_id = table.prints_row_id().then_some(&row.id);
                write_excel_row(out, row_id.into_iter().chain(&row.values));
            }
        }
    }
}
