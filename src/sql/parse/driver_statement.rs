//! Binds a driver's arguments by SQLite's rules: every parameter has a number, and may be given by it or by its name.
//!
//! A call of `total_changes()` becomes one more parameter. Its value cannot change within a statement, and only the
//! driver's connection knows it.
//!
//! A PRAGMA about a table becomes a query with the table's name as a parameter. ORMs send one for each table, and these
//! then share one prepared statement.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use sqlite3_parser::dialect::TokenType;
use sqlite3_parser::dialect::TokenType::{
    TK_DELETE, TK_INSERT, TK_LP, TK_REPLACE, TK_RP, TK_SELECT, TK_SEMI, TK_UPDATE, TK_VALUES, TK_VARIABLE, TK_WITH,
};

use super::control::Control;
use crate::catalog::{Kind, Pragma, Relation};
use crate::errors::{bad, invalid};
use crate::limits::Budget;
use crate::text::words::ask_for_last_write;
use crate::text::{Analysis, Boundary, MAX_PARAMETERS, ParameterTable, SqlText, Tokens, lex, unquote};
use ddb_model::{Failure, SqlColumn, SqlErrorKind, SqlParams, SqlQuery, Value};

/// What a parameter of the rewritten text stands for.
#[derive(Clone, PartialEq, Eq, Hash)]
enum Source {
    /// The argument with this index in `names`.
    Argument(usize),
    /// A call of `total_changes()`, as it was written.
    TotalChanges(String),
}

/// The parameters of a single statement.
#[derive(Default)]
pub struct DriverStatement {
    /// By SQLite's numbers, with their signs; `None` for `?` and for unused numbers.
    pub names: Vec<Option<String>>,
    /// Whether it only reads tables, and needs nothing of its connection.
    pub is_query: bool,
    /// Whether it calls `total_changes()`.
    pub counts_changes: bool,
    /// In the order of their first use.
    used: Vec<Source>,
    /// The text with the parameters numbered in that order, unless all are `?`.
    renumbered: Option<String>,
    /// For a PRAGMA about a table or an index: the query that takes its place.
    description: Option<(String, [Value; 2])>,
    /// The quoted names that look as if they had a parameter.
    quoted_names: Vec<String>,
}

fn mismatch(reason: &str) -> Failure {
    invalid(SqlErrorKind::ParameterMismatch, reason)
}

fn has_parameter_sign(name: &str) -> bool {
    name.contains('?') || name.contains(':')
}

/// Whether a query needs the state of its connection.
fn reads_connection(tokens: &Tokens<'_>) -> bool {
    let mut relations = tokens.indexes().filter_map(|at| Relation::named(&tokens.name(at)));
    ask_for_last_write(tokens) || relations.any(|relation| matches!(relation.kind, Kind::Setting(_)))
}

/// The end of the call of `total_changes()` whose name is this token, if it is one.
fn end_of_total_changes(text: &str, name: &Range<usize>) -> Option<usize> {
    const NAME: &str = "total_changes";
    // It may have quotes.
    if !(NAME.len()..=NAME.len() + 2).contains(&name.len()) || !unquote(&text[name.clone()]).eq_ignore_ascii_case(NAME)
    {
        return None;
    }
    let mut rest = lex(&text[name.end..]);
    match (rest.next()?, rest.next()?) {
        ((_, Ok(TK_LP)), (close, Ok(TK_RP))) => Some(name.end + close.end),
        _ => None,
    }
}

/// Whether a statement with this first token runs its expressions, instead of storing them.
fn runs_expressions(first: Option<TokenType>) -> bool {
    matches!(first, Some(TK_SELECT | TK_VALUES | TK_WITH | TK_INSERT | TK_REPLACE | TK_UPDATE | TK_DELETE))
}

impl DriverStatement {
    /// Finds the parameters in a text.
    ///
    /// # Errors
    /// It has several statements, or too many parameters.
    pub fn parse(text: &str) -> Result<Arc<DriverStatement>, Failure> {
        Analysis::DriverStatement.of(SqlText::of(text).as_ref(), || DriverStatement::analyze(text))
    }

    fn analyze(text: &str) -> Result<DriverStatement, Failure> {
        let mut table = ParameterTable::default();
        let mut used = Vec::new();
        let mut numbers = HashMap::new();
        let mut renumbered = String::new();
        let mut quoted_names = Vec::new();
        let mut copied = 0;
        let mut tokens =
            lex(text).map(|(range, kind)| (range, kind.ok())).skip_while(|(_, kind)| *kind == Some(TK_SEMI));
        let may_count = runs_expressions(lex(text).filter_map(|(_, kind)| kind.ok()).find(|kind| *kind != TK_SEMI));
        let mut boundary = Boundary::default();
        let own = tokens.by_ref().take_while(|(_, kind)| !kind.is_some_and(|kind| boundary.advance(kind)));
        for (token, kind) in own {
            let start = token.start;
            if text[start..].starts_with(['"', '`', '[', '\'']) && has_parameter_sign(&text[token.clone()]) {
                quoted_names.push(crate::text::unquoted(&text[token.clone()]).to_string());
            }
            let (source, end) = if kind == Some(TK_VARIABLE) {
                let Some(index) = table.add(start, &text[token.clone()]) else {
                    return Err(bad(&format!("variable number must be between ?1 and ?{MAX_PARAMETERS}")));
                };
                (Source::Argument(index), token.end)
            } else if may_count && let Some(end) = end_of_total_changes(text, &token) {
                (Source::TotalChanges(text[start..end].into()), end)
            } else {
                continue;
            };
            let number = *numbers.entry(source).or_insert_with_key(|source| {
                used.push(source.clone());
                used.len()
            });
            renumbered.extend([&text[std::mem::replace(&mut copied, end)..start], "?", &number.to_string()]);
        }
        if tokens.any(|(_, kind)| kind != Some(TK_SEMI)) {
            return Err(bad("there is more than one statement").hint("send them as a batch, or as a script"));
        }
        let names: Vec<_> = table.names.into_iter().map(|name| (name != "?").then(|| name.to_string())).collect();
        let counts_changes = used.iter().any(|source| matches!(source, Source::TotalChanges(_)));
        let renumbered = (counts_changes || names.iter().any(Option::is_some)).then(|| renumbered + &text[copied..]);
        let is_query = Control::is_select(text) && !reads_connection(&Tokens::new(text, &Budget::default())?);
        let description = Pragma::parse(text).and_then(|pragma| pragma.to_description()).filter(|_| names.is_empty());
        Ok(DriverStatement { names, is_query, counts_changes, used, renumbered, description, quoted_names })
    }

    /// The query for the same text with these arguments. A name may lack its sign; unknown names are ignored.
    ///
    /// # Errors
    /// A parameter has no value, or there are too many values.
    pub fn bind(
        &self,
        text: &str,
        listed: Vec<Value>,
        named: &[(String, Value)],
        total_changes: i64,
    ) -> Result<SqlQuery, Failure> {
        let (wanted, given) = (self.names.len(), listed.len());
        if given > wanted || given < wanted && (named.is_empty() || self.renumbered.is_none()) {
            return Err(mismatch(&format!("the statement has {wanted} parameters, but {given} values were supplied")));
        }
        if let Some((text, arguments)) = &self.description {
            return Ok(SqlQuery { text: text.clone(), params: SqlParams::Listed(arguments.to_vec()) });
        }
        let Some(renumbered) = &self.renumbered else {
            return Ok(SqlQuery { text: text.into(), params: SqlParams::Listed(listed) });
        };
        let named: HashMap<&str, &Value> = named.iter().map(|(name, value)| (name.as_str(), value)).collect();
        let value = |source: &Source| {
            let Source::Argument(index) = source else { return Ok(Value::Int(total_changes)) };
            let name = self.names[*index].as_deref();
            let by_name = name.and_then(|name| named.get(name).or_else(|| named.get(&name[1..])).copied());
            let missing = || mismatch(&format!("no value was supplied for parameter {}", name.unwrap_or("?")));
            by_name.or(listed.get(*index)).cloned().ok_or_else(missing)
        };
        Ok(SqlQuery {
            text: renumbered.clone(),
            params: SqlParams::Listed(self.used.iter().map(value).collect::<Result<_, _>>()?),
        })
    }

    /// Restores the parameters in the names of result columns, which SQLite takes from the rewritten text.
    pub fn restore_names(&self, columns: &mut [SqlColumn]) {
        let is_expression = |column: &&mut SqlColumn| {
            has_parameter_sign(&column.name)
                && column.declared_type.is_none()
                && !self.quoted_names.contains(&column.name)
        };
        for SqlColumn { name, .. } in columns.iter_mut().filter(is_expression) {
            let (mut restored, mut copied) = (String::new(), 0);
            for (range, _) in lex(name).filter(|(_, kind)| matches!(kind, Ok(TK_VARIABLE))) {
                let number = name[range.clone()].trim_start_matches(":_p").trim_start_matches('?').parse::<usize>();
                if let Some(source) = number.ok().and_then(|number| self.used.get(number.wrapping_sub(1))) {
                    let written = match source {
                        Source::Argument(index) => self.names[*index].as_deref().unwrap_or("?"),
                        Source::TotalChanges(call) => call,
                    };
                    restored.extend([&name[copied..range.start], written]);
                    copied = range.end;
                }
            }
            *name = restored + &name[copied..];
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_parameters_as_sqlite_does() {
        let sqlite = crate::limits::sandbox::open().unwrap();
        for text in ["SELECT ?, ?", "SELECT ?3, ?, :a, @a, :a, ?1", "SELECT $2, $1, '?'", "SELECT :a, ?1;"] {
            let (own, mut expected) = (DriverStatement::parse(text).unwrap(), sqlite.prepare(text).unwrap());
            let numbers = 1..=expected.parameter_count();
            assert!(
                own.names.iter().map(Option::as_deref).eq(numbers.clone().map(|at| expected.parameter_name(at))),
                "{text}"
            );
            let query = own.bind(text, numbers.clone().map(|at| Value::Int(at as i64)).collect(), &[], 0).unwrap();
            let width = expected.column_count();
            let values = |row: &rusqlite::Row<'_>| {
                (0..width).map(|at| row.get(at)).collect::<Result<Vec<rusqlite::types::Value>, _>>()
            };
            assert_eq!(
                sqlite
                    .query_row(
                        &query.text,
                        rusqlite::params_from_iter(query.params.values().map(crate::values::value::given)),
                        values
                    )
                    .unwrap(),
                expected.query_row(rusqlite::params_from_iter(numbers.map(|at| at as i64)), values).unwrap(),
            );
        }
    }
}
