//! Columns that are declared for vectors. Commands and files may give them a list, which is never valid base64.

use crate::{Cell, ColumnType, DIMENSION_BYTES, Table, Value, VectorError, parse_vector};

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

    /// Turns a list for a column `F32_BLOB(n)` into its blob. Any other cell stays as it is. Returns the warning about a
    /// list of another length than `n`.
    ///
    /// # Errors
    /// The list is no vector.
    pub fn convert_vector_list(&self, place: usize, cell: &mut Cell) -> Result<Option<String>, VectorError> {
        let Some(list) = cell.as_list().filter(|_| self.columns[place].kind.for_commands() == ColumnType::Bytes) else {
            return Ok(None);
        };
        let Some(declared) = self.declared_dimensions(place, "F32_BLOB") else { return Ok(None) };
        let blob = parse_vector(list.as_bytes())?;
        let length = (blob.len() / DIMENSION_BYTES) as u64;
        *cell = Cell::Exact(Value::Bytes(blob));
        Ok((length != declared).then(|| {
            format!(
                "a vector of length {length} does not fit column \"{}\", which is declared as F32_BLOB({declared}); \
                 a search that compares it with the others fails",
                self.columns[place].name
            )
        }))
    }
}
