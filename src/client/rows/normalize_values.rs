//! Retrying a write with normalized values after a type error: `paid=yes` becomes `paid=true`.
//!
//! Nodes parse strictly, and only they know the columns' types. So a write that is valid costs nothing more.

use std::borrow::Cow;

use crate::Client;
use crate::error::ClientError;
use ddb_ingest::plain_word;
use ddb_model::{Cell, Code, ColumnType, Failure, WriteOutcome, excerpt, shell_word};

impl Client {
    /// Refuses integers that a column of floats would round. Nodes take them.
    ///
    /// # Errors
    /// The value, and what would be kept of it.
    pub(crate) async fn check_digits(&self, table: &str, cells: &[(String, Cell)]) -> Result<(), ClientError> {
        let is_long = |word: &str| {
            word.len() > 15
                && matches!(plain_word(word, ColumnType::Float), Err(Some(_)))
                && word.parse::<f64>().is_ok()
        };
        for (name, cell) in cells {
            let Cell::Text(word) = cell else { continue };
            if !is_long(word) {
                continue;
            }
            // A missing table is reported by the write.
            let Ok(known) = self.table(table).await else { return Ok(()) };
            let is_float = known.input_columns().iter().any(|own| own.name == *name && own.kind == ColumnType::Float);
            if let (true, Err(why)) = (is_float, plain_word(word, ColumnType::Float)) {
                let message = format!("\"{}\" has more digits than column \"{name}\" keeps", excerpt(word, 60));
                let failure = Failure::new(Code::TypeMismatch, message);
                let failure = why.into_iter().fold(failure, Failure::hint);
                return Err(ClientError::Failed { failure, write: true, tried: Vec::new() });
            }
        }
        Ok(())
    }

    /// A row id as nodes expect it: without leading zeros, if the table's ids are integers.
    #[doc(hidden)]
    pub async fn canonical_id<'i>(&self, table: &str, row_id: &'i str) -> Cow<'i, str> {
        let has_zeros = row_id.len() > 1 && row_id.trim_start_matches('-').starts_with('0');
        let Some(number) = row_id.parse::<i64>().ok().filter(|_| has_zeros) else { return row_id.into() };
        // A missing table is reported by the request itself.
        let has_int_ids =
            self.table(table).await.is_ok_and(|known| known.id_column().is_some_and(|id| id.kind == ColumnType::Int));
        if has_int_ids { number.to_string().into() } else { row_id.into() }
    }

    /// The same values, spelled as nodes expect. If that does not help, the error says what the column holds.
    ///
    /// # Errors
    /// The error.
    pub(crate) async fn respelled(
        &self,
        table: &str,
        cells: &[(String, Cell)],
        mut refusal: ClientError,
    ) -> Result<Vec<(String, Cell)>, ClientError> {
        let has_words = cells.iter().any(|(_, cell)| matches!(cell, Cell::Text(_)));
        let ClientError::Failed { failure, .. } = &mut refusal else { return Err(refusal) };
        let is_wrong_type = failure.code == Code::TypeMismatch && failure.refused_misfits().is_none();
        if !is_wrong_type || failure.fate == WriteOutcome::Unknown || !has_words {
            return Err(refusal);
        }
        let Ok(known) = self.table(table).await else { return Err(refusal) };
        let (columns, mut changed) = (known.input_columns(), false);
        let mut cells = cells.to_vec();
        for (name, cell) in &mut cells {
            let kind = columns.iter().find(|column| column.name == *name).map(|column| column.kind);
            let (Cell::Text(word), Some(kind)) = (&*cell, kind) else { continue };
            match plain_word(word, kind) {
                Ok(plain) => {
                    changed |= plain != *word;
                    *cell = Cell::Text(plain);
                }
                Err(_) if word.eq_ignore_ascii_case("null") => {
                    failure.hint = Some(format!("for no value write {}:=null", shell_word(name)));
                    return Err(refusal);
                }
                Err(why) => {
                    let why = why.filter(|why| why.ends_with('?')).map_or(String::new(), |why| format!("{why} "));
                    failure.hint.get_or_insert_with(|| format!("{why}column \"{name}\" holds {}", kind.about()));
                    return Err(refusal);
                }
            }
        }
        if changed { Ok(cells) } else { Err(refusal) }
    }
}
