//! The same database in SQLite, where each row has an identity in a column that ddb does not have.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::Connection;

use super::generator::{Schema, TableSpec};

/// The values of a row as SQL literals, by the numbers of their columns.
pub(super) type Values = BTreeMap<u32, String>;

pub(super) struct TwinColumn {
    pub(super) name: String,
    pub(super) kind: String,
    pub(super) default: String,
    pub(super) is_key: bool,
}

pub(super) struct TwinTable {
    pub(super) name: String,
    pub(super) columns: BTreeMap<u32, TwinColumn>,
    /// By identity.
    pub(super) rows: BTreeMap<i64, Values>,
}

impl TwinTable {
    /// The query for its values, in the order of `Values`.
    pub(super) fn select(&self) -> String {
        let values: Vec<String> = self.columns.values().map(|column| format!("quote({})", column.name)).collect();
        format!("SELECT {} FROM {}", values.join(", "), self.name)
    }
}

/// The tables at one moment, by their numbers.
pub(super) type Snapshot = BTreeMap<u32, TwinTable>;

/// A statement without the parts between these marks, and without any marks.
fn without(text: &str, marks: [char; 2]) -> String {
    text.split(marks).step_by(2).collect::<String>().replace(['«', '»', '‹', '›'], "")
}

pub(super) fn for_ddb(text: &str) -> String {
    without(text, ['«', '»'])
}

pub(super) struct Twin {
    sqlite: Connection,
    /// Whether SQLite has refused a statement that ddb took.
    pub(super) has_failed: bool,
}

impl Twin {
    pub(super) fn new() -> Twin {
        let sqlite = Connection::open_in_memory().unwrap();
        sqlite.execute_batch("CREATE TABLE saved (who)").unwrap();
        Twin { sqlite, has_failed: false }
    }

    pub(super) fn write(&mut self, text: &str) {
        let text = format!("PRAGMA foreign_keys = ON; {}", without(text, ['‹', '›']));
        self.has_failed |= self.sqlite.execute_batch(&text).is_err();
    }

    /// The rows that `REPLACE` has saved, or whose `INTEGER PRIMARY KEY` was set.
    pub(super) fn saved_rows(&self) -> BTreeSet<i64> {
        let mut select = self.sqlite.prepare("SELECT who FROM saved").unwrap();
        select.query_map([], |row| row.get(0)).unwrap().map(Result::unwrap).collect()
    }

    /// A value as a column of this type stores it.
    pub(super) fn stored(&self, value: &str, kind: &str) -> String {
        let script = format!(
            "DROP TABLE IF EXISTS temp.cell; CREATE TEMP TABLE cell (v {kind}); INSERT INTO cell VALUES ({value})"
        );
        self.sqlite.execute_batch(&script).unwrap();
        self.sqlite.query_row("SELECT quote(v) FROM cell", [], |row| row.get(0)).unwrap()
    }

    fn table(&self, spec: &TableSpec) -> rusqlite::Result<TwinTable> {
        let describe = "SELECT type, coalesce(dflt_value, 'NULL'), pk > 0 FROM pragma_table_xinfo(?1) WHERE name = ?2";
        let mut table = TwinTable { name: spec.name.clone(), columns: BTreeMap::new(), rows: BTreeMap::new() };
        for column in &spec.columns {
            let (kind, default, is_key) =
                self.sqlite.query_row(describe, [&spec.name, &column.name], |row| row.try_into())?;
            table.columns.insert(column.id, TwinColumn { name: column.name.clone(), kind, default, is_key });
        }
        let mut select = self.sqlite.prepare(&table.select().replacen("SELECT", "SELECT who,", 1))?;
        let read = |row: &rusqlite::Row<'_>| {
            let values = table.columns.keys().zip(1_usize..).map(|(id, at)| Ok((*id, row.get(at)?)));
            Ok((row.get(0)?, values.collect::<rusqlite::Result<Values>>()?))
        };
        let rows = select.query_map([], read)?.collect::<rusqlite::Result<_>>()?;
        Ok(TwinTable { rows, ..table })
    }

    /// `None` after a failure.
    pub(super) fn snapshot(&self, schema: &Schema) -> Option<Snapshot> {
        let log = TableSpec::log();
        let tables = schema.tables.iter().chain([&log]);
        (!self.has_failed).then(|| tables.map(|spec| (spec.id, self.table(spec).unwrap())).collect())
    }
}
