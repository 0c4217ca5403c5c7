//! Adds the functions that a statement calls to its connection.

use std::collections::HashSet;
use std::sync::Arc;

use rusqlite::functions::FunctionFlags;
use rusqlite::{Connection, Error, Result};
use sqlite3_parser::dialect::TokenType::{TK_COLLATE, TK_CONCAT, TK_DOT, TK_LIKE_KW, TK_PTR, TK_STRING, TK_VARIABLE};

use super::builtins::Builtins;
use super::{base64, bitwise, decimal_sum, digest, json, math, padding, pattern, regexp, text, time, variance};
use crate::limits::QueryCancellation;
use crate::text::Tokens;
use crate::vector::functions as vector;
use ddb_model::{ColumnType, Table};

/// The functions of a connection.
pub(crate) struct Functions {
    registered: HashSet<&'static str>,
    builtins: Arc<Builtins>,
    has_slow_parameter: bool,
}

fn names() -> impl Iterator<Item = &'static str> {
    math::names()
        .chain(text::NAMES)
        .chain(pattern::NAMES)
        .chain(json::WITH_PATHS)
        .chain(json::OTHERS)
        .chain(bitwise::NAMES)
        .chain(digest::NAMES)
        .chain(padding::NAMES)
        .chain(time::NAMES)
        .chain(variance::NAMES)
        .chain(vector::NAMES)
        .chain([base64::NAME, regexp::NAME, "total_changes"])
}

/// Replaces SQLite's function, which sees no writes and would return 0. A driver's own calls are bound as parameters.
fn refuse_total_changes(connection: &Connection) -> Result<()> {
    connection.create_scalar_function("total_changes", 0, FunctionFlags::SQLITE_UTF8, |_| -> Result<i64> {
        Err(Error::UserFunctionError("total_changes() is not supported here, only in the queries and writes of a driver; add up changes() after each write".into()))
    })
}

impl Functions {
    /// `has_slow_parameter` is the result of `has_slow_pattern`.
    pub(crate) fn new(cancellation: Arc<QueryCancellation>, has_slow_parameter: bool) -> Functions {
        Functions { registered: HashSet::new(), builtins: Arc::new(Builtins::new(cancellation)), has_slow_parameter }
    }

    /// Makes the functions end with another request.
    pub(crate) fn end_by(&mut self, cancellation: Arc<QueryCancellation>) {
        self.builtins.end_by(cancellation);
    }

    /// Frees what only a running request needs.
    pub(crate) fn release(&mut self) {
        self.builtins.close();
    }

    /// Registers what a statement needs. SQLite's own functions stay where they are known to be quick: only with them
    /// does it use an index for a prefix, or keep JSON parsed.
    pub(crate) fn register(
        &mut self,
        connection: &Connection,
        tokens: &Tokens<'_>,
        tables: &[Arc<Table>],
    ) -> Result<()> {
        let mut columns = tables.iter().flat_map(|table| &table.columns);
        if columns.any(|column| matches!(column.kind, ColumnType::Decimal(_)))
            && tokens.indexes().any(|at| tokens.is_any(at, &["sum", decimal_sum::PARTIAL_SUM]))
            && self.registered.insert("sum")
        {
            decimal_sum::register(connection)?;
        }
        if !tokens.is_reliable {
            return self.register_all(connection);
        }
        for at in tokens.indexes() {
            let is_needed = match tokens.inside(at + 1) {
                Some(arguments) if tokens.is_any(at, &json::WITH_PATHS) => {
                    tokens.items(arguments).count() > json::MAX_QUICK_ARGUMENTS
                }
                Some(_) => tokens.is_word(at),
                None if tokens.is_any(at, &[regexp::NAME]) => true,
                None => tokens.kind(at) == TK_LIKE_KW && !self.is_quick_pattern(tokens, at + 1),
            };
            if is_needed {
                let called = tokens.name(at);
                names()
                    .filter(|name| name.eq_ignore_ascii_case(&called))
                    .try_for_each(|name| self.add(connection, name))?;
            }
        }
        Ok(())
    }

    pub(crate) fn register_all(&mut self, connection: &Connection) -> Result<()> {
        names().try_for_each(|name| self.add(connection, name))
    }

    fn is_quick_pattern(&self, tokens: &Tokens<'_>, at: usize) -> bool {
        !matches!(tokens.kind(at + 1), TK_CONCAT | TK_PTR | TK_COLLATE | TK_DOT)
            && match tokens.kind(at) {
                TK_STRING => !pattern::is_slow(tokens.text(at)),
                kind => kind == TK_VARIABLE && !self.has_slow_parameter,
            }
    }

    fn add(&mut self, connection: &Connection, name: &'static str) -> Result<()> {
        match name {
            _ if !self.registered.insert(name) => Ok(()),
            "total_changes" => refuse_total_changes(connection),
            base64::NAME => base64::register(connection),
            regexp::NAME => regexp::register(connection, self.builtins.clone()),
            _ if bitwise::NAMES.contains(&name) => bitwise::register(connection, name, self.builtins.clone()),
            _ if digest::NAMES.contains(&name) => digest::register(connection, name, self.builtins.clone()),
            _ if padding::NAMES.contains(&name) => padding::register(connection, name, &self.builtins),
            _ if time::NAMES.contains(&name) => time::register(connection, name, self.builtins.clone()),
            _ if variance::NAMES.contains(&name) => variance::register(connection, name),
            _ if vector::NAMES.contains(&name) => {
                let builtins = self.builtins.clone();
                vector::register(connection, name, move || builtins.check_cancelled())
            }
            _ if text::NAMES.contains(&name) => text::register(connection, name, self.builtins.clone()),
            _ if pattern::NAMES.contains(&name) => pattern::register(connection, name, &self.builtins),
            _ if name.starts_with("json") => json::register(connection, name, self.builtins.clone()),
            _ => math::register(connection, name),
        }
    }
}
