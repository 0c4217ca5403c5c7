//! `PRAGMA foreign_key_check`: lists the rows that have no parent. Only a key that is not enforced can have any.

use std::ops::ControlFlow;

use sqlite3_parser::dialect::TokenType::{TK_EOF, TK_EQ, TK_LP, TK_PRAGMA, TK_RP, TK_SEMI};

use super::cancellation::QueryCancellation;
use super::error::{SqlError, ended};
use super::lexer::Tokens;
use ddb_model::{ColumnType, Failure, Need, SqlColumn, TableRight, Value};
use ddb_store::View;

/// The statement.
#[derive(Debug)]
pub(super) struct KeyCheck {
    /// The only table to check.
    table: Option<String>,
}

impl KeyCheck {
    /// The statement, if these are its tokens.
    pub(super) fn parse(tokens: &Tokens<'_>) -> Option<KeyCheck> {
        let name = tokens.qualified_end(1);
        if tokens.kind(0) != TK_PRAGMA || !tokens.is_any(name, &["foreign_key_check"]) {
            return None;
        }
        let (table, end) = match [1, 3].map(|offset| tokens.kind(name + offset)) {
            [TK_LP, TK_RP] => (Some(name + 2), name + 4),
            [TK_EQ, _] => (Some(name + 2), name + 3),
            _ => (None, name + 1),
        };
        let is_whole = tokens.kind(end + usize::from(tokens.kind(end) == TK_SEMI)) == TK_EOF;
        is_whole.then(|| KeyCheck { table: table.map(|at| tokens.name(at).into_owned()) })
    }

    /// The columns of its result, as in SQLite.
    pub(super) fn columns() -> Vec<SqlColumn> {
        let columns = [
            ("table", ColumnType::Text),
            ("rowid", ColumnType::Any),
            ("parent", ColumnType::Text),
            ("fkid", ColumnType::Int),
        ];
        columns.map(|(name, kind)| SqlColumn { name: name.into(), kind }).into()
    }

    /// Calls `each` for every row of its result.
    pub(super) fn run(
        &self,
        view: &View,
        cancellation: &QueryCancellation,
        mut each: impl FnMut(Vec<Value>) -> Result<(), SqlError>,
    ) -> Result<(), SqlError> {
        let tables = match &self.table {
            Some(name) => {
                vec![view.table(name).or_else(|failure| view.tables_ignoring_case(name).pop().ok_or(failure))?]
            }
            None => view.shown().cloned().collect(),
        };
        for table in tables {
            // SQLite numbers the keys from the last one.
            for (number, key) in (0..)
                .zip(table.foreign_keys().collect::<Vec<_>>().into_iter().rev())
                .filter(|(_, key)| !key.is_enforced)
            {
                let link = view.link(&table, key);
                view.check(Need::Table(
                    TableRight::Read,
                    link.parent.as_ref().map_or(&key.table, |parent| &parent.name),
                ))?;
                if link.parent.is_some() && link.parents.is_none() {
                    return Err(Failure::from(link.mismatch()).into());
                }
                let stopped = view.check_children(&link, |row, is_orphan| {
                    let result = match cancellation.ended() {
                        Some(_) => Err(ended(cancellation).into()),
                        None if is_orphan => each(vec![
                            Value::Text(table.name.clone()),
                            row.id(&table),
                            Value::Text(key.table.clone()),
                            Value::Int(number),
                        ]),
                        None => Ok(()),
                    };
                    result.map_or_else(ControlFlow::Break, ControlFlow::Continue)
                });
                stopped?.map_or(Ok(()), Err)?;
            }
        }
        Ok(())
    }
}
