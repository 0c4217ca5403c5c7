//! Which value belongs to which parameter. No other module numbers parameters.

use std::collections::HashMap;

use sqlite3_parser::dialect::TokenType::TK_VARIABLE;

use super::lexer::{Tokens, lex};
use crate::errors::invalid;
use ddb_model::{Failure, SqlErrorKind, SqlParams, SqlQuery, Value};

/// SQLite's limit on the number of parameters.
pub(crate) const MAX_PARAMETERS: usize = 32_766;

/// The two ways to number parameters. In both, `?2` is number 2, and `?` follows the highest number before it.
#[derive(Clone, Copy, Default)]
pub(crate) enum Numbering {
    /// For drivers and single queries: `$2` is a name, and a name gets the next number at its first use.
    #[default]
    Sqlite,
    /// For writes, scripts and open transactions: `$2` is number 2, and a name has no number.
    Postgres,
}

/// Numbers the parameters of one statement, from 1.
#[derive(Default)]
pub(crate) struct ParameterCounter<'a> {
    numbering: Numbering,
    highest: usize,
    by_name: HashMap<&'a str, usize>,
}

impl<'a> ParameterCounter<'a> {
    pub(crate) fn new(numbering: Numbering) -> ParameterCounter<'a> {
        ParameterCounter { numbering, ..ParameterCounter::default() }
    }

    /// Takes the next parameter in the text, and returns its number if it has one.
    pub(crate) fn number(&mut self, token: &'a str) -> Option<usize> {
        let next = self.highest.saturating_add(1);
        let number = match (token.split_at(1), self.numbering) {
            (("?", ""), _) => next,
            (("?", digits), _) | (("$", digits), Numbering::Postgres) => digits.parse().ok()?,
            (_, Numbering::Sqlite) => *self.by_name.entry(token).or_insert(next),
            (_, Numbering::Postgres) => return None,
        };
        self.highest = self.highest.max(number);
        Some(number)
    }
}

/// The parameters of one statement, as SQLite numbers them.
#[derive(Default)]
pub(crate) struct ParameterTable<'a> {
    counter: ParameterCounter<'a>,
    /// The first name of each parameter, with its sign, or else `?`.
    pub(crate) names: Vec<&'a str>,
    /// The position of each use, and its index in `names`.
    pub(crate) uses: Vec<(usize, usize)>,
}

impl<'a> ParameterTable<'a> {
    /// The positions are token indexes. Returns `None` if a number is out of range.
    pub(crate) fn of(tokens: &Tokens<'a>) -> Option<ParameterTable<'a>> {
        let mut table = ParameterTable::default();
        for at in tokens.indexes().filter(|at| tokens.kind(*at) == TK_VARIABLE) {
            table.add(at, tokens.text(at))?;
        }
        Some(table)
    }

    /// Adds the next use, and returns its index in `names`; `None` if its number is out of range.
    pub(crate) fn add(&mut self, position: usize, token: &'a str) -> Option<usize> {
        let index = self.counter.number(token).filter(|number| (1..=MAX_PARAMETERS).contains(number))? - 1;
        self.names.resize(self.counter.highest, "?");
        if self.names[index] == "?" {
            self.names[index] = token;
        }
        self.uses.push((position, index));
        Some(index)
    }

    /// The position and value of each use; `None` if a value is missing.
    pub(crate) fn bind<'p>(&self, params: &'p SqlParams) -> Option<Vec<(usize, &'p Value)>> {
        let named: HashMap<&str, &'p Value> = match params {
            SqlParams::Listed(_) => HashMap::new(),
            SqlParams::Named(values) => values.iter().map(|(name, value)| (name.as_str(), value)).collect(),
        };
        let value = |index: usize| match params {
            SqlParams::Listed(values) => values.get(index),
            SqlParams::Named(_) => named.get(&self.names[index][1..]).copied(),
        };
        self.uses.iter().map(|&(position, index)| Some((position, value(index)?))).collect()
    }
}

/// Refuses a single query in which a `$N` does not take value N, as it would in a write.
pub(crate) fn check_dollar_order(SqlQuery { text, params }: &SqlQuery) -> Result<(), Failure> {
    let starts_with_digit = |rest: &str| rest.starts_with(|first: char| first.is_ascii_digit());
    if matches!(params, SqlParams::Named(_)) || !text.split('$').skip(1).any(starts_with_digit) {
        return Ok(());
    }
    let mut counter = ParameterCounter::new(Numbering::Sqlite);
    for (range, _) in lex(text).filter(|(_, kind)| matches!(kind, Ok(TK_VARIABLE))) {
        let token = &text[range];
        let written = token.strip_prefix('$').and_then(|digits| digits.parse::<usize>().ok());
        if let (Some(counted), Some(written)) = (counter.number(token), written)
            && counted != written
        {
            let reason = format!("parameter {token} is ambiguous: it is number {counted} by its position");
            return Err(invalid(SqlErrorKind::ParameterMismatch, &reason).hint("write ?1, ?2, … instead of $1, $2, …"));
        }
    }
    Ok(())
}

/// The beginning of the names of ddb's own parameters, which a number follows.
pub(crate) const INPUT: &str = "_ddb_";

/// The name of the parameter with that number, from 1.
pub(crate) fn numbered(number: usize) -> String {
    format!("_p{number}")
}

/// The text that replaces a parameter.
pub(crate) fn parameter(token: &str, number: Option<usize>) -> String {
    number.map_or_else(|| token.into(), |number| format!(":{}", numbered(number)))
}

/// The inverse of `numbered`.
pub(crate) fn position_of(name: &str) -> Option<usize> {
    name.strip_prefix("_p")?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::query::{LONG, ask_within};
    use crate::transaction::{Tables, shown};
    use crate::{QueryCancellation, TableReferences};

    fn listed() -> SqlParams {
        SqlParams::Listed(vec![Value::Text("x".into()), Value::Text("y".into())])
    }

    #[test]
    fn a_query_is_refused_where_a_write_numbers_differently() {
        let tables = Tables::with(
            "CREATE TABLE p (id INTEGER PRIMARY KEY, a TEXT, b TEXT); INSERT INTO p VALUES (1, 'x', 'y'), (2, 'y', 'x')",
        );
        for (condition, selected, deleted) in [
            ("b = $2 AND a = $1", None, "1"),
            ("a = $1 AND b = $2 AND a = $1", Some("1"), "1"),
            ("b = ?2 AND a = ?1 AND a <> '$2'", Some("1"), "1"),
            ("a = ? AND b = $2", Some("1"), "1"),
        ] {
            let select = format!("SELECT id FROM p WHERE {condition}");
            let read = ask_within(&tables.store.view(), &select, listed(), QueryCancellation::new(LONG));
            let write = tables.run_with(&format!("DELETE FROM p WHERE {condition} RETURNING id"), listed()).unwrap();
            assert_eq!(read.ok().map(|read| shown(&read.rows)).as_deref(), selected, "{condition}");
            assert_eq!(shown(&write.results[0].rows), deleted, "{condition}");
            assert!(write.warnings.is_empty(), "{condition}");
        }
    }

    #[test]
    fn names_have_one_reading() {
        let named = SqlParams::Named(vec![("1".into(), Value::Null), ("2".into(), Value::Null)]);
        for (text, params) in [("SELECT $2, $1", named), ("SELECT :a, ?, '$1'", listed())] {
            assert_eq!(check_dollar_order(&SqlQuery { text: text.into(), params }), Ok(()), "{text}");
        }
    }

    #[test]
    fn a_bound_is_found_after_a_repeated_name() {
        let params = SqlParams::Listed(vec![Value::Int(1), Value::Text("many".into())]);
        let tables = Tables::with("CREATE TABLE t (id INTEGER PRIMARY KEY)");
        let text = "SELECT :a FROM t WHERE id BETWEEN :a AND :b";
        let read = ask_within(&tables.store.view(), text, params, QueryCancellation::new(LONG));
        assert!(read.unwrap().warnings.concat().contains("\"many\", which is not a number"));
    }

    #[test]
    fn a_query_is_routed_by_the_value_that_it_binds() {
        // For SQLite, `?1` is the first parameter, whose name is `$2`.
        let references = TableReferences::of("SELECT $2, $1 FROM t WHERE id = ?1").unwrap();
        let named = SqlParams::Named(vec![("1".into(), Value::Int(10)), ("2".into(), Value::Int(20))]);
        assert_eq!(references.id_filters(Some(&named))[0].text, "20");
    }
}
