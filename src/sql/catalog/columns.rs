//! Finds a table's column by the name that SQL gives it.

use super::generate::integer_key;
use crate::plan::VtabColumn;
use crate::values::ROWID_NAMES;
use ddb_model::{Failure, Table};

/// The position of a column, whose name is case-insensitive.
pub(crate) fn column_of(table: &Table, name: &str) -> Result<usize, Failure> {
    let exact = table.column(name);
    if exact.is_ok() {
        return Ok(exact?);
    }
    let mut alike = (0..table.columns.len()).filter(|place| table.columns[*place].name.eq_ignore_ascii_case(name));
    match (alike.next(), alike.next()) {
        (Some(place), None) => Ok(place),
        _ => Ok(exact?),
    }
}

/// The position of a column to write; `None` for the row id.
pub(crate) fn place(table: &Table, name: &str) -> Result<Option<usize>, Failure> {
    if name.eq_ignore_ascii_case(VtabColumn::RowId.name(table)) {
        return Ok(None);
    }
    let place = match column_of(table, name) {
        Err(failure) if ROWID_NAMES.iter().any(|rowid| rowid.eq_ignore_ascii_case(name)) => {
            if table.has_rowid() {
                return Ok(None);
            }
            integer_key(table).ok_or(failure)?
        }
        place => place?,
    };
    Ok(Some(place).filter(|place| Some(*place) != table.id_column()))
}
