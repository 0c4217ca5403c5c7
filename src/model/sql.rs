//! An SQL query with its parameters, and the columns of its answer.

use serde::{Deserialize, Serialize};

use super::{ColumnType, KeyMode, SqlResult, Value};
use crate::TableKind;

/// One read-only SQL query.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SqlQuery {
    /// Its text.
    pub text: String,
    /// Its parameters.
    pub params: SqlParams,
}

/// The values of a query's parameters.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum SqlParams {
    /// By position: those of `?` and `?1`.
    Listed(Vec<Value>),
    /// By name: those of `:name`, `@name` and `$name`.
    Named(Vec<(String, Value)>),
}

impl SqlParams {
    /// The values, without their names.
    pub fn values(&self) -> impl Iterator<Item = &Value> {
        let (listed, named) = match self {
            SqlParams::Listed(values) => (&values[..], &[][..]),
            SqlParams::Named(values) => (&[][..], &values[..]),
        };
        listed.iter().chain(named.iter().map(|(_, value)| value))
    }
}

/// One column of an answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SqlColumn {
    /// Its name, as the query gives it; names may repeat.
    pub name: String,
    /// The type of the table column that it comes from; `Any` for a computed value.
    pub kind: ColumnType,
    /// The type with which SQL has declared that column. Stored answers lack it.
    #[serde(skip)]
    pub declared_type: Option<String>,
}

impl SqlColumn {
    /// A column without a declared type.
    pub fn new(name: impl Into<String>, kind: ColumnType) -> SqlColumn {
        SqlColumn { name: name.into(), kind, declared_type: None }
    }
}

/// Results that keep their declared types on the way to another node.
#[derive(Debug, Default)]
pub struct TypedResults(pub Vec<SqlResult>);

impl Serialize for TypedResults {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let columns = self.0.iter().flat_map(|result| &result.columns);
        (&self.0, columns.map(|column| &column.declared_type).collect::<Vec<_>>()).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for TypedResults {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (mut results, types) = <(Vec<SqlResult>, Vec<Option<String>>)>::deserialize(deserializer)?;
        let columns = results.iter_mut().flat_map(|result| &mut result.columns);
        columns.zip(types).for_each(|(column, declared)| column.declared_type = declared);
        Ok(TypedResults(results))
    }
}

/// When an open transaction takes the write lock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransactionMode {
    /// At its first write.
    Deferred,
    /// When it begins.
    #[default]
    Immediate,
    /// Never; it cannot write.
    ReadOnly,
}

/// What a statement takes from the connection on which it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "EncodedContext", into = "EncodedContext")]
pub struct SqlContext {
    /// A driver gets SQLite's values and messages, and after the result of a write perhaps one more with its counts.
    pub is_driver: bool,
    /// How foreign keys work.
    pub key_mode: KeyMode,
    /// How long a write waits for the write lock, or for a leader.
    pub busy_timeout_ms: u32,
    /// A driver's `last_insert_rowid()`; `None` after a row without an integer id.
    pub last_insert_rowid: Option<i64>,
    /// A driver's `changes()`.
    pub changes: u32,
    /// The kind of the tables that it creates: `PRAGMA sqlite_types`.
    pub table_kind: TableKind,
    /// `PRAGMA legacy_alter_table`.
    pub legacy_alter_table: bool,
    /// `PRAGMA read_uncommitted`, which has no effect.
    pub read_uncommitted: bool,
}

impl Default for SqlContext {
    fn default() -> SqlContext {
        SqlContext {
            is_driver: false,
            key_mode: KeyMode::default(),
            busy_timeout_ms: 0,
            last_insert_rowid: None,
            changes: 0,
            table_kind: TableKind::Exact,
            legacy_alter_table: false,
            read_uncommitted: false,
        }
    }
}

/// A context in messages and batons.
type EncodedContext = (bool, KeyMode, u32, Option<i64>, u32, u8, bool, bool);

impl From<SqlContext> for EncodedContext {
    fn from(context: SqlContext) -> EncodedContext {
        let SqlContext { is_driver, key_mode, busy_timeout_ms, last_insert_rowid, changes, .. } = context;
        let kind = match context.table_kind {
            TableKind::Ddb => 0,
            TableKind::Legacy => 2,
            TableKind::Exact => 3,
        };
        (
            is_driver,
            key_mode,
            busy_timeout_ms,
            last_insert_rowid,
            changes,
            kind,
            context.legacy_alter_table,
            context.read_uncommitted,
        )
    }
}

impl From<EncodedContext> for SqlContext {
    fn from(encoded: EncodedContext) -> SqlContext {
        let (
            is_driver,
            key_mode,
            busy_timeout_ms,
            last_insert_rowid,
            changes,
            kind,
            legacy_alter_table,
            read_uncommitted,
        ) = encoded;
        let table_kind = match kind {
            0 => TableKind::Ddb,
            2 => TableKind::Legacy,
            // Release 0.7 sends 1 for a driver that has not chosen.
            _ => TableKind::Exact,
        };
        SqlContext {
            is_driver,
            key_mode,
            busy_timeout_ms,
            last_insert_rowid,
            changes,
            table_kind,
            legacy_alter_table,
            read_uncommitted,
        }
    }
}

impl SqlContext {
    /// Whether it is a driver's that creates exact tables. Its statements follow SQLite's rules even without a table.
    pub fn is_exact_driver(&self) -> bool {
        self.is_driver && self.table_kind == TableKind::Exact
    }

    /// `busy_timeout_ms` as a duration.
    pub fn busy_timeout(&self) -> std::time::Duration {
        std::time::Duration::from_millis(self.busy_timeout_ms.into())
    }
}

/// What a statement takes and returns.
#[derive(Clone, Debug, Default)]
pub struct StatementDescription {
    /// The names of its parameters, with their signs; `None` for `?`.
    pub parameters: Vec<Option<String>>,
    /// Its result columns.
    pub columns: Vec<SqlColumn>,
    /// Whether it is an `EXPLAIN`.
    pub is_explain: bool,
    /// Whether it writes nothing.
    pub is_read_only: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_have_the_numbers_of_release_0_7() {
        let encoded = |kind| (true, KeyMode::default(), 0, None, 0, kind, false, false);
        for (number, kind) in [(0, TableKind::Ddb), (2, TableKind::Legacy), (3, TableKind::Exact)] {
            let context = SqlContext::from(encoded(number));
            assert_eq!((context.table_kind, EncodedContext::from(context)), (kind, encoded(number)));
        }
        assert!(SqlContext::from(encoded(1)).is_exact_driver());
    }
}
