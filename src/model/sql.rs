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
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "EncodedContext", into = "EncodedContext")]
pub struct SqlContext {
    /// A driver gets SQLite's values and messages, and after the result of an INSERT one more with `last_insert_rowid()`.
    pub is_driver: bool,
    /// How foreign keys work.
    pub key_mode: KeyMode,
    /// How long a write waits for the write lock, or for a leader.
    pub busy_timeout_ms: u32,
    /// A driver's `last_insert_rowid()`; `None` after a row without an integer id.
    pub last_insert_rowid: Option<i64>,
    /// A driver's `changes()`.
    pub changes: u32,
    /// `PRAGMA sqlite_types`.
    pub sqlite_types: bool,
    /// `PRAGMA legacy_alter_table`.
    pub legacy_alter_table: bool,
    /// `PRAGMA read_uncommitted`, which has no effect.
    pub read_uncommitted: bool,
    /// Whether `sqlite_types` makes exact tables; `None` leaves that to `PRAGMA default_sqlite_types`.
    pub is_exact: Option<bool>,
}

/// A context in messages and batons. Release 0.4 knows 0 and 1 in the byte of `sqlite_types`; 2 and 3 need edition 5.
type EncodedContext = (bool, KeyMode, u32, Option<i64>, u32, u8, bool, bool);

impl From<SqlContext> for EncodedContext {
    fn from(context: SqlContext) -> EncodedContext {
        let SqlContext { is_driver, key_mode, busy_timeout_ms, last_insert_rowid, changes, .. } = context;
        let types =
            if context.sqlite_types { context.is_exact.map_or(1, |is_exact| 2 + u8::from(is_exact)) } else { 0 };
        (
            is_driver,
            key_mode,
            busy_timeout_ms,
            last_insert_rowid,
            changes,
            types,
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
            types,
            legacy_alter_table,
            read_uncommitted,
        ) = encoded;
        let (sqlite_types, is_exact) = (types > 0, (types > 1).then_some(types > 2));
        SqlContext {
            is_driver,
            key_mode,
            busy_timeout_ms,
            last_insert_rowid,
            changes,
            sqlite_types,
            legacy_alter_table,
            read_uncommitted,
            is_exact,
        }
    }
}

impl SqlContext {
    /// The kind of table that it creates; `None` for the cluster's default.
    #[doc(hidden)]
    pub fn table_kind(&self) -> Option<TableKind> {
        match self.sqlite_types {
            true => Some(if self.is_exact? { TableKind::Exact } else { TableKind::Legacy }),
            false => Some(TableKind::Ddb),
        }
    }

    #[doc(hidden)]
    pub fn set_table_kind(&mut self, kind: TableKind) {
        self.sqlite_types = kind != TableKind::Ddb;
        self.is_exact = self.sqlite_types.then_some(kind == TableKind::Exact);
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
