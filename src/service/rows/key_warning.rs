//! The warning about a new row whose id was probably meant as its primary key.

use crate::session::Session;
use ddb_model::{Cell, PutMode, Value, Write, excerpt, shell_word};

impl Session {
    /// The warning for a write that names a row id and leaves out the table's primary key, in case it inserts the row.
    pub fn key_warning(&self, write: &Write) -> Option<String> {
        let Write::Put { table, row_id, cells, mode: PutMode::Insert | PutMode::Replace, .. } = write else {
            return None;
        };
        let table = self.group().local().table(table).ok()?;
        let key = table.index_columns(table.primary_key().filter(|_| table.prints_row_id())?);
        let is_given =
            |column: &&str| cells.iter().any(|(name, cell)| name == column && *cell != Cell::Exact(Value::Null));
        let column = key.first().filter(|_| !key.iter().any(is_given))?;
        let (word, row_id) = (format!("{}={}", shell_word(column), shell_word(row_id)), excerpt(row_id, 80));
        Some(format!(
            "\"{row_id}\" is the row id, not the primary key of table \"{}\"; to set the key, write {word}, or add --key",
            table.name
        ))
    }
}
