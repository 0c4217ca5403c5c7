//! Calls SQLite's own functions from those that replace them, through a second connection.

use std::borrow::Cow;
use std::sync::Arc;

use parking_lot::Mutex;
use rusqlite::functions::FunctionFlags;
use rusqlite::types::{ToSqlOutput, ValueRef};
use rusqlite::{Connection, Result, ToSql, ffi, params_from_iter};

use crate::errors::stopped;
use crate::limits::{QueryCancellation, sandbox};

/// The flags of a function whose result depends only on its arguments.
pub(crate) const PURE: FunctionFlags = FunctionFlags::SQLITE_UTF8.union(FunctionFlags::SQLITE_DETERMINISTIC);

/// The result of a function. SQLite's texts need not be UTF-8.
#[derive(Debug, PartialEq)]
pub(crate) enum Output {
    Null,
    Integer(i64),
    Real(f64),
    Text(Vec<u8>),
    Blob(Vec<u8>),
}

impl From<ValueRef<'_>> for Output {
    fn from(value: ValueRef<'_>) -> Output {
        match value {
            ValueRef::Null => Output::Null,
            ValueRef::Integer(number) => Output::Integer(number),
            ValueRef::Real(number) => Output::Real(number),
            ValueRef::Text(text) => Output::Text(text.into()),
            ValueRef::Blob(bytes) => Output::Blob(bytes.into()),
        }
    }
}

impl ToSql for Output {
    fn to_sql(&self) -> Result<ToSqlOutput<'_>> {
        Ok(ToSqlOutput::Borrowed(match self {
            Output::Null => ValueRef::Null,
            Output::Integer(number) => ValueRef::Integer(*number),
            Output::Real(number) => ValueRef::Real(*number),
            Output::Text(text) => ValueRef::Text(text),
            Output::Blob(bytes) => ValueRef::Blob(bytes),
        }))
    }
}

/// SQLite's functions, for one connection.
pub(super) struct Builtins {
    /// Opened when it is first needed.
    connection: Mutex<Option<Connection>>,
    cancellation: Mutex<Arc<QueryCancellation>>,
}

impl Builtins {
    pub(super) fn new(cancellation: Arc<QueryCancellation>) -> Builtins {
        Builtins { connection: Mutex::default(), cancellation: cancellation.into() }
    }

    pub(super) fn end_by(&self, cancellation: Arc<QueryCancellation>) {
        *self.cancellation.lock() = cancellation;
    }

    pub(super) fn close(&self) {
        *self.connection.lock() = None;
    }

    /// Fails if the request has ended.
    pub(super) fn check_cancelled(&self) -> Result<()> {
        self.cancellation.lock().ended().map_or(Ok(()), |_| Err(stopped(ffi::SQLITE_INTERRUPT)))
    }

    /// The value of an expression with a `?` for each argument.
    pub(super) fn evaluate(&self, expression: &str, arguments: &[ValueRef<'_>]) -> Result<Output> {
        self.check_cancelled()?;
        let mut slot = self.connection.lock();
        let connection = slot.take().map_or_else(sandbox::open, Ok)?;
        let mut statement = slot.insert(connection).prepare_cached(&format!("SELECT {expression}"))?;
        let arguments = params_from_iter(arguments.iter().copied().map(ToSqlOutput::Borrowed));
        statement.query_row(arguments, |row| row.get_ref(0).map(Output::from))
    }

    /// An argument as an integer; `None` for null.
    pub(super) fn integer(&self, value: ValueRef<'_>) -> Result<Option<i64>> {
        Ok(match value {
            ValueRef::Null => None,
            ValueRef::Integer(number) => Some(number),
            ValueRef::Real(number) => Some(number as i64),
            _ => match self.evaluate("CAST(? AS INTEGER)", &[value])? {
                Output::Integer(number) => Some(number),
                _ => None,
            },
        })
    }

    /// An argument as text; `None` for null. A long one also checks whether the request has ended.
    pub(super) fn text<'v>(&self, value: ValueRef<'v>) -> Result<Option<Cow<'v, [u8]>>> {
        Ok(match value {
            ValueRef::Null => None,
            ValueRef::Integer(number) => Some(number.to_string().into_bytes().into()),
            ValueRef::Real(_) => match self.evaluate("CAST(? AS TEXT)", &[value])? {
                Output::Text(text) => Some(text.into()),
                _ => None,
            },
            ValueRef::Text(bytes) | ValueRef::Blob(bytes) => {
                if bytes.len() > sandbox::LONG_VALUE {
                    self.check_cancelled()?;
                }
                Some(bytes.into())
            }
        })
    }
}

/// A text as C reads it.
pub(super) fn until_nul(text: &[u8]) -> &[u8] {
    &text[..memchr::memchr(0, text).unwrap_or(text.len())]
}
