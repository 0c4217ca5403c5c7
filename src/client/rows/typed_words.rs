//! Values and ids as people type them. The nodes convert the values, as only they know the types of the columns.

use std::borrow::Cow;

use crate::Client;
use crate::transport::Request;
use ddb_model::{Cell, ColumnType};

impl Request {
    /// Asks the node to read the words among these cells as people type them: `yes` for `true`.
    #[must_use]
    pub(crate) fn converting(self, cells: &[(String, Cell)]) -> Request {
        let has_words = cells.iter().any(|(_, cell)| matches!(cell, Cell::Text(_)));
        if has_words { self.param("convert", "true") } else { self }
    }
}

impl Client {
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
}
