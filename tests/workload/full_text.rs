//! Searches for words find what SQLite's FTS5 finds in the same rows, in the same order.

use rusqlite::{Connection, params_from_iter};
use serde_json::Value;

use super::table::{TableState, list, text};
use super::{Checked, Transport};

impl TableState {
    fn searched_columns(&self) -> Vec<String> {
        let is_key = |name: &Value| {
            *name == self.id_column() || self.is_exact() && list(&self.schema["primary_key"]).contains(name)
        };
        let searched = self
            .columns()
            .iter()
            .filter(|column| ["text", "any"].contains(&&*text(&column["type"])) && !is_key(&column["name"]));
        searched.map(|column| text(&column["name"])).collect()
    }

    /// The ids and ranks of the rows with a word that has this beginning, the best first.
    fn ranks_in_sqlite(&self, prefix: char) -> rusqlite::Result<Vec<(String, f64)>> {
        let (sqlite, columns) = (Connection::open_in_memory()?, self.searched_columns());
        sqlite
            .execute_batch(&format!("CREATE VIRTUAL TABLE words USING fts5(name UNINDEXED, {})", columns.join(", ")))?;
        for (id, cells) in &self.rows {
            let texts = columns.iter().map(|column| Some(&cells[column]).filter(|value| !value.is_null()).map(text));
            sqlite.execute(
                &format!("INSERT INTO words VALUES (?{})", ", ?".repeat(columns.len())),
                params_from_iter([Some(id.clone())].into_iter().chain(texts)),
            )?;
        }
        sqlite
            .prepare("SELECT name, rank FROM words(?) ORDER BY rank")?
            .query_map([format!("{prefix}*")], |row| row.try_into())?
            .collect()
    }

    /// Searches for the first letter or digit that the table has.
    pub(super) async fn check_words(&self, transport: &impl Transport, node: u64) -> Checked {
        let columns = self.searched_columns();
        let mut texts = self.rows.values().flat_map(|cells| columns.iter().filter_map(|column| cells[column].as_str()));
        let Some(prefix) =
            texts.find_map(|text| text.chars().find(char::is_ascii_alphanumeric)).filter(|_| !self.has_expired_rows())
        else {
            return Ok(());
        };
        let expected = self.ranks_in_sqlite(prefix).map_err(|error| error.to_string())?;
        let page = transport.get(node, format!("/v1/tables/{}/rows?limit=1000&match={prefix}*", self.name)).await?;
        let rank = |row: &Value| expected.iter().find(|(id, _)| *id == text(&row["row_id"])).map(|(_, rank)| *rank);
        if page.is_ok() && list(&page.json["rows"]).iter().map(rank).eq(expected.iter().map(|(_, rank)| Some(*rank))) {
            return Ok(());
        }
        Err(format!("L7: node {node} finds {page} for {prefix}*, and SQLite {expected:?}"))
    }
}
