//! All that ddb has at one moment, as queries show it. Values are SQL literals, so equal ones have equal types.

use std::collections::BTreeMap;

use crate::query::ask;
use crate::transaction::{Tables, shown};

/// The sorted rows of a query.
pub(super) fn query(tables: &Tables, text: &str) -> Vec<Vec<String>> {
    let rows = ask(&tables.store.view(), text).unwrap_or_else(|failure| panic!("{text}: {failure}")).rows;
    let mut rows: Vec<Vec<String>> =
        rows.iter().map(|row| row.iter().map(|value| shown(&[vec![value.clone()]])).collect()).collect();
    rows.sort();
    rows
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct State {
    /// The kind, the name and the text of each object, without quotes.
    pub(super) catalog: Vec<Vec<String>>,
    pub(super) user_version: String,
    /// The rows of each table, with their rowids.
    tables: BTreeMap<String, Vec<Vec<String>>>,
}

impl State {
    pub(super) fn of(tables: &Tables) -> State {
        let catalog = query(tables, "SELECT type, name, replace(sql, '\"', '') FROM sqlite_master WHERE sql NOT NULL");
        let rows = |entry: &Vec<String>| {
            let mut columns = query(tables, &format!("SELECT name FROM pragma_table_xinfo('{}')", entry[1])).concat();
            columns.extend((!entry[2].ends_with("WITHOUT ROWID")).then(|| "rowid".into()));
            let values: Vec<String> = columns.iter().map(|name| format!("quote({name})")).collect();
            (entry[1].clone(), query(tables, &format!("SELECT {} FROM {}", values.join(", "), entry[1])))
        };
        State {
            tables: catalog.iter().filter(|entry| entry[0] == "table").map(rows).collect(),
            catalog,
            user_version: tables.line("SELECT * FROM pragma_user_version"),
        }
    }
}
