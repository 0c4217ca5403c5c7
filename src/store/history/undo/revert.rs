//! A row that an undo writes.

use std::borrow::Cow;
use std::sync::Arc;

use super::merge_columns::Update;
use super::select_changes::{RowHash, row_hash};
use super::walk::Position;
use crate::history::lineage::primary_key;
use ddb_model::{Column, Row, RowKey, Table, Value, excerpt, sql_literal};

/// A row that goes back to an earlier state.
#[derive(Clone)]
pub(super) struct Revert {
    /// The place of its first selected change.
    pub(super) position: Position,
    pub(super) table: Arc<Table>,
    pub(super) key: RowKey,
    pub(super) current: Option<Row>,
    /// The earlier values, in today's columns; `None` if the row did not exist.
    pub(super) target: Option<Vec<Value>>,
    /// Set if only the columns of this update are reverted.
    pub(super) update: Option<Update>,
}

impl Revert {
    pub(super) fn hash(&self) -> RowHash {
        row_hash(self.table.id, &self.key.0)
    }

    /// The row, for messages.
    pub(super) fn name(&self) -> String {
        format!("row \"{}\" of table \"{}\"", excerpt(&self.key_text(), 80), self.table.name)
    }

    /// Its primary key with the names of the columns, or else its row id.
    pub(super) fn key_text(&self) -> String {
        let values = self.current.as_ref().map(|row| &row.values).or(self.target.as_ref());
        let pair = |place: usize| Some(format!("{}={}", self.table.columns[place].name, brief(&values?[place])));
        let pairs = primary_key(&self.table).into_iter().filter_map(pair);
        pairs.reduce(|list, pair| format!("{list} {pair}")).unwrap_or_else(|| self.key.text(&self.table))
    }

    /// What happens to the row, as a line for people.
    pub(super) fn describe(&self) -> String {
        const MAX_COLUMNS: usize = 6;
        let (table, current) = (&self.table, self.current.as_ref().map(|row| &row.values));
        let key = [primary_key(table), Vec::from_iter(table.id_column())].concat();
        let column = |(place, column): (usize, &Column)| match (
            current.map(|row| &row[place]),
            self.target.as_ref().map(|row| &row[place]),
        ) {
            (Some(now), Some(then)) => {
                (now != then).then(|| format!("  {}: {} → {}", column.name, brief(now), brief(then)))
            }
            (now, then) => now
                .or(then)
                .filter(|value| **value != Value::Null && !key.contains(&place))
                .map(|value| format!("  {}={}", column.name, brief(value))),
        };
        let verb = match (current, &self.target) {
            (None, _) => "restore",
            (_, None) => "delete",
            _ => "update",
        };
        let mut columns = table.columns.iter().enumerate().filter_map(column);
        let shown: String = columns.by_ref().take(MAX_COLUMNS).collect();
        format!("{verb} {} {}{shown}{}", table.name, self.key_text(), if columns.next().is_some() { "  …" } else { "" })
    }

    /// The approximate bytes of the row as it is, and as it will be.
    pub(super) fn sizes(&self) -> (usize, usize) {
        let size = |values: Option<&Vec<Value>>| values.into_iter().flatten().map(Value::size).sum();
        (size(self.current.as_ref().map(|row| &row.values)), size(self.target.as_ref()))
    }

    /// About the memory that it takes.
    pub(super) fn memory(&self) -> usize {
        let (old, new) = self.sizes();
        let values = 2 * self.table.columns.len() * size_of::<Value>();
        size_of::<Revert>() + values + old + new + self.update.as_ref().map_or(0, Update::memory)
    }

    /// The columns that its write names. Each takes memory, even for a null.
    pub(super) fn written_columns(&self) -> &[Column] {
        if self.target.is_some() { &self.table.columns } else { &[] }
    }

    /// About the size of the index entries that it may change.
    pub(super) fn index_bytes(&self) -> usize {
        let rows = self.current.iter().map(|row| &row.values).chain(&self.target);
        rows.map(|values| self.table.index_bytes(Some(values))).sum()
    }
}

/// The beginning of a value.
fn brief(value: &Value) -> String {
    let text = if let Value::Text(text) = value { Cow::Borrowed(text) } else { Cow::Owned(sql_literal(value)) };
    text.char_indices().nth(40).map_or_else(|| text.to_string(), |(end, _)| format!("{}…", &text[..end]))
}

/// An old image with the generated columns that were added since. If one fails, `Judge::judge` reports that.
pub(super) fn with_generated(table: &Table, key: &RowKey, values: Vec<Value>) -> Vec<Value> {
    match table.with_generated(key, &values) {
        Ok(Cow::Owned(computed)) => computed,
        _ => values,
    }
}
