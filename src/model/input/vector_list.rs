//! Columns that are declared for vectors. Commands and files may give them a list, which is never valid base64.

use crate::{Cell, ColumnType, Table, Value, VectorError, parse_vector};

impl Cell {
    /// Its text, if that begins as a list does.
    pub fn as_list(&self) -> Option<&str> {
        match self {
            Cell::Text(text) | Cell::Exact(Value::Text(text) | Value::Json(text)) => {
                text.trim_ascii_start().starts_with('[').then_some(text)
            }
            _ => None,
        }
    }
}

impl Table {
    /// The `n` of the column at `place`, if it is declared as `type_name(n)`.
    pub fn declared_dimensions(&self, place: usize, type_name: &str) -> Option<u64> {
        let (name, size) = self.declared_type(place)?.split_once('(')?;
        let size = size.strip_suffix(')').filter(|_| name.trim().eq_ignore_ascii_case(type_name))?;
        size.trim().parse().ok()
    }

    /// Turns a list for a column `F32_BLOB(n)` into its blob. Any other cell stays as it is.
    ///
    /// # Errors
    /// The list is no vector.
    pub fn convert_vector_list(&self, place: usize, cell: &mut Cell) -> Result<(), VectorError> {
        if let Some(list) = cell.as_list()
            && self.columns[place].kind.for_commands() == ColumnType::Bytes
            && self.declared_dimensions(place, "F32_BLOB").is_some()
        {
            *cell = Cell::Exact(Value::Bytes(parse_vector(list.as_bytes())?));
        }
        Ok(())
    }
}
