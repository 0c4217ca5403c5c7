//! The order in which a statement changes rows, which decides what conflicts. As in SQLite, it is that of the integer primary key,
//! unless an UPDATE changes each row as an index finds it (`scan_order`).

use crate::errors::SqlError;
use crate::parse::Selection;
use ddb_model::{Failure, Ids, RowKey, Table, Value};
use ddb_store::View;

/// The place of an `INTEGER PRIMARY KEY` that is not the id.
pub(super) fn key_column(table: &Table) -> Option<usize> {
    table.auto_column().filter(|place| table.primary_key().is_some_and(|key| key.columns == [table.columns[*place].id]))
}

/// A row's value in `key_column`.
pub(crate) fn integer_key(view: &View, table: &Table, id: &str) -> Result<Option<i64>, SqlError> {
    let Some(place) = key_column(table) else { return Ok(None) };
    let row = view.row(table, &RowKey::new(table, id).map_err(Failure::from)?)?;
    Ok(row.and_then(|own| if let Value::Int(key) = own.values[place] { Some(key) } else { None }))
}

/// Sorts rows, given with their ids, unless the statement has an order of its own.
pub(super) fn in_key_order<T>(
    view: &View,
    table: &Table,
    selection: &Selection,
    mut rows: Vec<(String, T)>,
) -> Result<Vec<(String, T)>, SqlError> {
    if selection.is_ordered {
        return Ok(rows);
    }
    if key_column(table).is_some() {
        rows = sorted_by(rows, |id| integer_key(view, table, id))?;
    } else if table.clustered_key().is_some() {
        let entry = |id: &str| -> Result<_, SqlError> {
            let key = RowKey::new(table, id).map_err(Failure::from)?;
            Ok(view.row(table, &key)?.and_then(|row| table.key_entry(&key, &row.values)).map(|entry| entry.key))
        };
        rows = sorted_by(rows, entry)?;
        if table.name_columns().next().is_some_and(|place| table.is_descending(place)) {
            rows.reverse();
        }
    } else if table.ids() == Ids::Int {
        rows.sort_by_cached_key(|(id, _)| id.parse::<i64>().ok());
    }
    Ok(rows)
}

fn sorted_by<T, K: Ord>(
    rows: Vec<(String, T)>,
    key: impl Fn(&str) -> Result<K, SqlError>,
) -> Result<Vec<(String, T)>, SqlError> {
    let mut keyed = rows.into_iter().map(|row| Ok((key(&row.0)?, row))).collect::<Result<Vec<_>, SqlError>>()?;
    keyed.sort_by(|(left, _), (right, _)| left.cmp(right));
    Ok(keyed.into_iter().map(|(_, row)| row).collect())
}
