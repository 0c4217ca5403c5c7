//! `PRAGMA foreign_key_check`: lists the rows that have no parent, whether their key is enforced or not.

use std::ops::ControlFlow;

use sqlite3_parser::dialect::TokenType::{TK_EOF, TK_EQ, TK_LP, TK_PRAGMA, TK_RP, TK_SEMI};

use super::Environment;
use crate::catalog::Scope;
use crate::errors::{SqlError, ended};
use crate::limits::QueryCancellation;
use crate::text::Tokens;
use ddb_model::{ColumnType, Failure, Need, SqlColumn, TableRight, Value};
use ddb_store::View;

/// The statement.
#[derive(Debug)]
pub(crate) struct KeyCheck {
    /// The only table to check.
    pub(crate) table: Option<String>,
}

impl KeyCheck {
    /// The statement, if these are its tokens.
    pub(crate) fn parse(tokens: &Tokens<'_>) -> Option<KeyCheck> {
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
    pub(crate) fn columns() -> Vec<SqlColumn> {
        let columns = [
            ("table", ColumnType::Text),
            ("rowid", ColumnType::Any),
            ("parent", ColumnType::Text),
            ("fkid", ColumnType::Int),
        ];
        columns.map(|(name, kind)| SqlColumn::new(name, kind)).into()
    }

    /// Calls `each` for every row of its result.
    pub(crate) fn run(
        &self,
        scope: &Scope,
        env: &Environment,
        cancellation: &QueryCancellation,
        mut each: impl FnMut(Vec<Value>) -> Result<(), SqlError>,
    ) -> Result<(), SqlError> {
        let view = &scope.view;
        let tables = match &self.table {
            Some(name) => {
                vec![scope.find(name).filter(|table| table.view().is_none()).map_or_else(|| view.table(name), Ok)?]
            }
            None => {
                let mut all = scope.all().to_vec();
                all.sort_by(|a, b| a.name.cmp(&b.name));
                all
            }
        };
        for table in tables {
            if !scope.is_local(&table) {
                skip_remote(&table, env)?;
                continue;
            }
            // SQLite numbers the keys from the last one.
            for (number, key) in (0..)
                .zip(table.foreign_keys().collect::<Vec<_>>().into_iter().rev())
                .filter(|(_, key)| !key.is_enforced || view.may_see(&key.table))
            {
                let link = view.link(&table, key);
                view.check(Need::Table(
                    TableRight::Read,
                    link.parent.as_ref().map_or(&key.table, |parent| &parent.name),
                ))?;
                if link.parent.is_some() && link.parents.is_none() {
                    if key.is_enforced && view.rows(&table)? == 0 {
                        continue;
                    }
                    return Err(Failure::from(link.mismatch()).into());
                }
                let stopped = view.check_children(&link, |row, is_orphan| {
                    let result = match cancellation.ended() {
                        Some(_) => Err(ended(cancellation).into()),
                        None if is_orphan => rowid(view, &table, &row).and_then(|rowid| {
                            each(vec![
                                Value::Text(table.name.clone()),
                                rowid,
                                Value::Text(key.table.clone()),
                                Value::Int(number),
                            ])
                        }),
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

/// Leaves out a table of another shard. That is refused if it has a key that is not enforced, and so is likely to have orphans.
fn skip_remote(table: &ddb_model::Table, env: &Environment) -> Result<(), Failure> {
    let pragma = format!("PRAGMA foreign_key_check({})", ddb_model::quote_if_needed(&table.name));
    let hint = format!("check one table at a time: ddb sql {}", ddb_model::shell_word(&pragma));
    if table.foreign_keys().any(|key| !key.is_enforced) {
        let message = "the request concerns the tables of several shards";
        return Err(Failure::new(ddb_model::Code::CrossShard, message).hint(hint));
    } else if table.foreign_keys().next().is_some() {
        env.report.warn(format!("table \"{}\" is in another shard, and was not checked; {hint}", table.name));
    }
    Ok(())
}

/// What names a row in the result: for an application its integer key, otherwise its id.
fn rowid(view: &View, table: &ddb_model::Table, key: &ddb_model::RowKey) -> Result<Value, SqlError> {
    Ok(match crate::catalog::generate::integer_key(table).filter(|_| table.has_sqlite_types()) {
        Some(place) => view.row(table, key)?.map_or(Value::Null, |mut row| row.values.swap_remove(place)),
        None if table.clustered_key().is_some() => Value::Null,
        None => key.id(table),
    })
}
