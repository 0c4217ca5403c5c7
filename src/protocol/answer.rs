//! The JSON of answers to writes and of table descriptions, in both directions.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::de::{DeserializeOwned, Deserializer};
use serde::{Deserialize, Serialize};

use super::json::{write_number, write_text, write_value};
use crate::rows::Exact;
use crate::schema::{
    ForeignKeyInfo, IndexInfo, NamedSql, ProfileInfo, TypeChange, checks, column_json, generated_columns, primary_key,
    triggers,
};
use ddb_model::{Code, ColumnSpec, ColumnType, Counts, Failure, ShardId, Table, Value};

/// The answer to a write of a row or the drop of a table: `{"table","row_id","revision"}`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Written {
    /// The table's name.
    pub table: String,
    /// The row id: `Int` in a table with `id:int`, else `Text`; absent if a whole table was dropped.
    #[serde(default, deserialize_with = "some_id")]
    pub row_id: Option<Value>,
    /// The revision of the write.
    pub revision: u64,
}

impl Written {
    /// Writes the JSON directly, without building a `Written`.
    pub fn encode(table: &str, row_id: Option<&Value>, revision: u64) -> Vec<u8> {
        let mut out = Vec::with_capacity(96 + table.len());
        out.extend_from_slice(b"{\"table\":");
        write_text(&mut out, table);
        if let Some(row_id) = row_id {
            out.extend_from_slice(b",\"row_id\":");
            write_value(&mut out, row_id);
        }
        out.extend_from_slice(b",\"revision\":");
        write_number(&mut out, revision);
        out.push(b'}');
        out
    }
}

fn some_id<'de, D: Deserializer<'de>>(reader: D) -> Result<Option<Value>, D::Error> {
    Exact::deserialize(reader).map(|id| Some(id.0))
}

/// The answer to an import: `{"table","rows","inserted","replaced","skipped","rejected","revision"}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Imported {
    /// The table's name.
    pub table: String,
    /// The number of rows.
    pub rows: u64,
    /// How many of them were new.
    pub inserted: u64,
    /// How many replaced an existing row.
    pub replaced: u64,
    /// How many existing rows were left unchanged.
    pub skipped: u64,
    /// The lines that were rejected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rejected: Vec<BadLine>,
    /// The command that the import's writes belong to, for `Client::continuing`. It comes in a header.
    #[serde(skip)]
    pub command: Option<u64>,
    /// What the node guessed about the file, if it detected the format.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remarks: Vec<String>,
    /// The revision of the last row.
    pub revision: u64,
}

/// A rejected line of an import: `{"line","code","message"}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BadLine {
    /// Its number.
    pub line: u64,
    /// The error code.
    pub code: String,
    /// The error message.
    pub message: String,
}

impl BadLine {
    /// The rejected line that a failure concerns, if it concerns a line.
    pub fn of(failure: &Failure) -> Option<BadLine> {
        let (line, reason) = failure.line()?;
        Some(BadLine { line, code: failure.code.as_str().into(), message: reason.into() })
    }
}

impl Imported {
    /// The answer to an import with these results.
    pub fn new(table: &str, counts: Counts, rejected: Vec<BadLine>, revision: u64) -> Imported {
        let Counts { inserted, replaced, skipped } = counts;
        Imported {
            table: table.into(),
            rows: counts.rows(),
            inserted,
            replaced,
            skipped,
            rejected,
            command: None,
            remarks: Vec::new(),
            revision,
        }
    }
}

/// The answer to a bulk change: `{"table","rows","transactions","revision"}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Changed {
    /// The table's name.
    pub table: String,
    /// How many rows were changed.
    pub rows: u64,
    /// The number of transactions, each of them all or nothing.
    pub transactions: u64,
    /// The revision of the last transaction.
    pub revision: u64,
}

/// The answer to a step of a table replacement: `{"table","rows","revision"}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replaced {
    /// The table's name.
    pub table: String,
    /// The number of rows it has now.
    pub rows: u64,
    /// The revision at which the rows became visible.
    pub revision: u64,
}

/// The answer to the creation of a table, or to a change of its schema:
/// `{"table","columns":[{"name","type"}],"indexes"?,"revision"}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct CreatedTable {
    /// The table's name.
    pub table: String,
    /// Its columns, in declared order.
    #[serde(with = "column_json")]
    pub columns: Vec<ColumnSpec>,
    /// Its indexes, the oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub indexes: Vec<IndexInfo>,
    /// A pending change of column types that has to check rows first; until it is done, the schema is the old one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub type_change: Option<TypeChange>,
    /// The shards that have it; none in a cluster without shards.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shards: Vec<ShardId>,
    /// The revision of the write.
    pub revision: u64,
}

impl CreatedTable {
    /// The answer for `table`.
    pub fn new(table: &Table, revision: u64) -> CreatedTable {
        let indexes = IndexInfo::all(table);
        let (name, columns) = (table.name.clone(), column_json::specs(table));
        CreatedTable { table: name, columns, indexes, type_change: None, shards: Vec::new(), revision }
    }
}

/// The description of a table: `{"name","columns","indexes"?,"rows","bytes"?,"revision"}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TableInfo {
    /// The table's name.
    pub name: String,
    /// Its columns, in declared order.
    #[serde(with = "column_json")]
    pub columns: Vec<ColumnSpec>,
    /// Its indexes, the oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub indexes: Vec<IndexInfo>,
    /// The columns of its primary key.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub primary_key: Vec<String>,
    /// Whether it is exact, or has the SQLite types of release 0.4.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sqlite_types: bool,
    /// Whether it is an exact table, whose rows are named by its primary key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exact: bool,
    /// The arguments of its declaration, if it is an FTS5 table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fts5: Option<String>,
    /// Whether it has a column `id` that is not its row id.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ordinary_id: bool,
    /// Its checks, the oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<NamedSql>,
    /// Its foreign keys, the oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub foreign_keys: Vec<ForeignKeyInfo>,
    /// Its generated columns, in declared order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub generated: Vec<NamedSql>,
    /// Its triggers, the oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub triggers: Vec<NamedSql>,
    /// The last change of column types or constraints that had to check rows, unless it has completed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub type_change: Option<TypeChange>,
    /// The column with the expiry time of each row.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl: Option<String>,
    /// The shards that have it; none in a cluster without shards.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shards: Vec<ShardId>,
    /// The character that ends the shard key in its row ids.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub separator: Option<char>,
    /// How many rows it has; `UNKNOWN_ROWS`, which is null in JSON, if its shard does not answer.
    #[serde(with = "row_count")]
    pub rows: u64,
    /// The size of its rows in bytes, if requested; the description of a single table has an estimate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// The revision of the last change to its schema.
    pub revision: u64,
    /// How commands read its columns, in their order, if that was asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profiles: Option<Vec<ProfileInfo>>,
}

mod row_count {
    use super::TableInfo;
    use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};

    pub(super) fn serialize<S: Serializer>(rows: &u64, serializer: S) -> Result<S::Ok, S::Error> {
        Some(rows).filter(|rows| **rows != TableInfo::UNKNOWN_ROWS).serialize(serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
        Ok(Option::deserialize(deserializer)?.unwrap_or(TableInfo::UNKNOWN_ROWS))
    }
}

impl TableInfo {
    /// The number of rows of a table whose shard does not answer.
    pub const UNKNOWN_ROWS: u64 = u64::MAX;

    /// All that is known of a table whose shard does not answer.
    pub fn unavailable(name: &str, distribution: ddb_model::Distribution) -> TableInfo {
        let (columns, indexes, primary_key, checks, foreign_keys, type_change, ttl, bytes) = Default::default();
        let (name, shards, rows) = (name.into(), distribution.shards().collect(), TableInfo::UNKNOWN_ROWS);
        TableInfo {
            name,
            columns,
            indexes,
            primary_key,
            sqlite_types: false,
            exact: false,
            fts5: None,
            ordinary_id: false,
            checks,
            foreign_keys,
            generated: Vec::new(),
            triggers: Vec::new(),
            type_change,
            ttl,
            shards,
            separator: distribution.separator(),
            rows,
            bytes,
            revision: 0,
            profiles: None,
        }
    }

    /// The description of `table`.
    pub fn new(table: &Table, rows: u64) -> TableInfo {
        let (columns, indexes) = (column_json::specs(table), IndexInfo::all(table));
        let (name, type_change) = (table.name.clone(), TypeChange::of(table));
        let ttl = table.ttl.and_then(|id| table.place_of(id)).map(|place| table.columns[place].name.clone());
        let foreign_keys = table.foreign_keys().map(|key| ForeignKeyInfo::new(table, key)).collect();
        TableInfo {
            name,
            columns,
            indexes,
            primary_key: primary_key(table),
            sqlite_types: table.has_sqlite_types(),
            exact: table.is_exact(),
            fts5: table.full_text().map(|declaration| declaration.arguments.clone()),
            ordinary_id: !table.is_named_by("id") && table.columns.iter().any(|column| column.name == "id"),
            checks: checks(table),
            foreign_keys,
            generated: generated_columns(table),
            triggers: triggers(table),
            type_change,
            ttl,
            shards: Vec::new(),
            separator: None,
            rows,
            bytes: None,
            revision: table.revision,
            profiles: None,
        }
    }

    /// The expression of a column, if it is generated.
    pub fn generated_as(&self, column: &str) -> Option<&str> {
        self.generated.iter().find(|generated| generated.name == column).map(|generated| generated.sql.as_str())
    }

    /// Its columns as writes see them: a generated one takes any value, and ignores it.
    pub fn input_columns(&self) -> Vec<ColumnSpec> {
        let input = |column: &ColumnSpec| match self.generated_as(&column.name) {
            Some(_) => ColumnSpec::plain(&column.name, ColumnType::Any),
            None => column.clone(),
        };
        self.columns.iter().map(input).collect()
    }

    /// The text columns of an exact table that refuse null, other than its key. Applications leave them empty instead.
    pub fn required_texts(&self) -> Vec<String> {
        let texts = self
            .columns
            .iter()
            .filter(|column| self.exact && column.not_null && column.kind.for_commands() == ColumnType::Text);
        texts.map(|column| column.name.clone()).filter(|name| !self.primary_key.contains(name)).collect()
    }

    /// The column that is the row id.
    pub fn id_column(&self) -> Option<&ColumnSpec> {
        self.columns.iter().find(|column| {
            if self.exact {
                self.primary_key == [column.name.as_str()]
            } else {
                column.name == "id" && !self.ordinary_id
            }
        })
    }

    /// Whether its primary key is something else than the row id.
    pub fn has_separate_key(&self) -> bool {
        !self.exact && self.primary_key.iter().any(|column| column != "id" || self.ordinary_id)
    }

    /// Whether its columns tell the name of a row, so that printed rows need no `row_id`.
    pub fn has_name_columns(&self) -> bool {
        self.id_column().is_some() || self.exact && !self.primary_key.is_empty()
    }

    /// Adds what the schema does not say: the size of the rows, and the progress of indexes being built or, for `None`,
    /// of a change of types.
    #[must_use]
    pub fn with(mut self, bytes: u64, built: impl Fn(Option<&str>) -> Option<u64>) -> TableInfo {
        self.bytes = Some(bytes);
        for index in &mut self.indexes {
            index.rows_built = built(Some(&index.name));
        }
        if let Some(change) = &mut self.type_change {
            change.rows_checked = built(None);
        }
        self
    }

    /// Adds the exact size of the rows of `table`, which this describes, and of its indexes, given by id. Returns
    /// whether all sizes were known.
    pub fn sized(&mut self, table: &Table, rows: u64, indexes: &BTreeMap<u32, u64>) -> bool {
        self.bytes = Some(rows);
        for (told, index) in self.indexes.iter_mut().zip(&table.indexes) {
            told.bytes = indexes.get(&index.id).copied();
        }
        self.indexes.iter().all(|index| index.bytes.is_some())
    }
}

/// All tables: `{"tables":[…],"count","revision"}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TableList {
    /// The tables, by name.
    pub tables: Vec<TableInfo>,
    /// The views, by name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub views: Vec<NamedSql>,
    /// The number of tables.
    pub count: u64,
    /// The revision of the list.
    pub revision: u64,
}

impl TableList {
    /// The list of `tables`, each with its number of rows, at `revision`.
    pub fn new(tables: &[(Arc<Table>, u64)], revision: u64) -> TableList {
        let tables: Vec<_> = tables.iter().map(|(table, rows)| TableInfo::new(table, *rows)).collect();
        TableList { count: tables.len() as u64, tables, views: Vec::new(), revision }
    }

    /// The names of its tables and views.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.tables.iter().map(|table| table.name.as_str()).chain(self.views.iter().map(|view| view.name.as_str()))
    }
}

/// Parses an answer of any type in this module: `Written`, `CreatedTable`, `TableInfo`, `TableList`, `RowObject`,
/// `Page`, or the status and verify report of the model.
///
/// # Errors
/// `internal`: the other side does not speak this protocol.
pub fn decode<T: DeserializeOwned>(body: &[u8]) -> Result<T, Failure> {
    serde_json::from_slice(body)
        .map_err(|error| Failure::new(Code::Internal, format!("the node's answer could not be understood: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_model::ColumnType;

    #[test]
    fn answers_to_writes_come_back() {
        let id = Value::Text("a\"é".into());
        let body = Written::encode("students", Some(&id), 42);
        assert_eq!(String::from_utf8_lossy(&body), r#"{"table":"students","row_id":"a\"é","revision":42}"#);
        assert_eq!(decode(&body), Ok(Written { table: "students".into(), row_id: Some(id), revision: 42 }));
        let body = Written::encode("t", Some(&Value::Int(i64::MIN)), 1);
        assert_eq!(String::from_utf8_lossy(&body), r#"{"table":"t","row_id":-9223372036854775808,"revision":1}"#);
        let written = Written { table: "t".into(), row_id: Some(Value::Int(i64::MIN)), revision: 1 };
        assert_eq!(decode(&body), Ok(written.clone()));
        let body = Written::encode("t", None, 1);
        assert_eq!(String::from_utf8_lossy(&body), r#"{"table":"t","revision":1}"#);
        assert_eq!(decode(&body), Ok(Written { row_id: None, ..written }));
    }

    #[test]
    fn descriptions_of_tables_come_back() {
        let specs = [ColumnSpec::parse("id:int").unwrap(), ColumnSpec::parse("name").unwrap()];
        let table = Table::declare(1, "students", &specs, 3).unwrap();
        let list = TableList::new(&[(Arc::new(table.clone()), 9)], 7);
        let body = serde_json::to_vec(&list).unwrap();
        let text = r#"{"tables":[{"name":"students","columns":[{"name":"id","type":"int"},{"name":"name","type":"any"}],"rows":9,"revision":3}],"count":1,"revision":7}"#;
        assert_eq!(String::from_utf8_lossy(&body), text);
        assert_eq!(decode(&body), Ok(list));
        let created = CreatedTable::new(&table, 3);
        assert_eq!(decode(&serde_json::to_vec(&created).unwrap()), Ok(created.clone()));
        assert_eq!(created.columns[0].kind, ColumnType::Int);
        let failure = decode::<CreatedTable>(b"[]").unwrap_err();
        assert_eq!(failure.code, Code::Internal);
    }
}
