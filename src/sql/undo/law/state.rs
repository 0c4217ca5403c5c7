//! All that a database has at one moment, as queries show it. Values are SQL literals, so equal ones have equal types.

use std::collections::BTreeMap;

use crate::query::ask;
use crate::transaction::{Tables, shown};

pub(super) const NULL: &str = "NULL";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) kind: String,
    pub(super) default: String,
    pub(super) is_key: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Row {
    /// `NULL` in a table without one.
    pub(super) rowid: String,
    pub(super) values: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TableState {
    pub(super) columns: Vec<Column>,
    pub(super) has_rowid: bool,
    pub(super) rows: Vec<Row>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct State {
    /// The kind and the text of each object, without quotes. Tables come first.
    pub(super) catalog: Vec<(String, String)>,
    pub(super) user_version: String,
    pub(super) tables: BTreeMap<String, TableState>,
}

pub(super) fn select_rows(table: &str, columns: &[Column], has_rowid: bool) -> String {
    let values: String = columns.iter().map(|column| format!(", quote({})", column.name)).collect();
    format!("SELECT quote({}){values} FROM {table}", if has_rowid { "rowid" } else { NULL })
}

pub(super) fn into_rows(rows: impl IntoIterator<Item = Vec<String>>) -> Vec<Row> {
    let mut rows: Vec<Row> = rows.into_iter().map(|mut values| Row { rowid: values.remove(0), values }).collect();
    rows.sort();
    rows
}

impl State {
    pub(super) fn of(tables: &Tables) -> State {
        let query = |text: &str| -> Vec<Vec<String>> {
            let rows = ask(&tables.store.view(), text).unwrap_or_else(|failure| panic!("{text}: {failure}")).rows;
            rows.iter().map(|row| row.iter().map(|value| shown(&[vec![value.clone()]])).collect()).collect()
        };
        let catalog = query(
            "SELECT type, replace(sql, '\"', ''), name FROM sqlite_master WHERE sql NOT NULL ORDER BY type <> 'table', name",
        );
        let table = |entry: &Vec<String>| {
            let describe = "SELECT name, type, coalesce(dflt_value, 'NULL'), pk FROM pragma_table_info";
            let column = |row: Vec<String>| Column {
                name: row[0].clone(),
                kind: row[1].clone(),
                default: row[2].clone(),
                is_key: row[3] != "0",
            };
            let columns: Vec<Column> = query(&format!("{describe}('{}')", entry[2])).into_iter().map(column).collect();
            let has_rowid = !entry[1].ends_with("WITHOUT ROWID");
            let rows = into_rows(query(&select_rows(&entry[2], &columns, has_rowid)));
            (entry[2].clone(), TableState { columns, has_rowid, rows })
        };
        State {
            tables: catalog.iter().filter(|entry| entry[0] == "table").map(table).collect(),
            catalog: catalog.into_iter().map(|entry| (entry[0].clone(), entry[1].clone())).collect(),
            user_version: tables.line("SELECT * FROM pragma_user_version"),
        }
    }
}
