//! What becomes of texts in a CSV file that was exported, edited in a spreadsheet, and imported again.

use ddb_model::{Cell, ColumnType, ExactType, Table, Value};

/// Restores an empty text that has lost its quotes, where null would be refused. Returns a warning about that, or about the
/// apostrophe with which `-o excel` guards a text.
pub(super) fn check_cell(table: &Table, place: usize, cell: &mut Cell) -> Option<String> {
    let column = table.columns.get(place)?;
    match cell {
        Cell::Text(text) | Cell::Exact(Value::Text(text))
            if matches!(text.as_bytes(), [b'\'', b'=' | b'+' | b'-' | b'@', ..]) =>
        {
            Some(format!(
                "texts of column \"{}\" begin with the ' that -o excel adds, and keep it; to edit and import rows, export them with -o csv",
                column.name
            ))
        }
        Cell::Exact(Value::Null)
            if column.not_null
                && column.kind == ColumnType::Exact(ExactType::Text)
                && table.name_columns().all(|key| key != place) =>
        {
            *cell = Cell::Exact(Value::Text(String::new()));
            Some(format!("column \"{}\" cannot be null, so its empty fields are read as empty text", column.name))
        }
        _ => None,
    }
}
