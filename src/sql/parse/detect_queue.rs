//! Recognizes a statement that takes the next row of a queue: `WHERE id = (SELECT id FROM t … LIMIT 1)`.

use std::ops::Range;

use sqlite3_parser::dialect::TokenType::*;

use crate::text::Tokens;
use ddb_model::{Op, Value};

/// The most conditions that are looked at, which is the most filters of a write.
const MAX_CONJUNCTS: usize = 100;

/// The search for the next row, in the condition of an UPDATE or a DELETE of the same table.
#[derive(Debug)]
pub(crate) struct Next {
    /// The two columns, which must be the row id.
    pub(crate) columns: [String; 2],
    /// The SELECT without its limit.
    pub(crate) rows: String,
    /// Comparisons that all rows in the queue pass. Its other conditions are left out.
    pub(crate) tests: Vec<Test>,
}

/// A comparison of a column with a constant.
#[derive(Debug)]
pub(crate) struct Test {
    pub(crate) column: String,
    pub(crate) op: Op,
    pub(crate) value: Constant,
}

#[derive(Debug)]
pub(crate) enum Constant {
    Value(Value),
    /// The name of a parameter.
    Parameter(String),
}

/// The search, if the statement's condition consists of it, and the statement reads no other rows.
pub(super) fn next(tokens: &Tokens<'_>, condition: Range<usize>, table: &str) -> Option<Next> {
    let (outer, equals) = column(tokens, condition.start)?;
    let select =
        tokens.inside(equals + 1).filter(|select| tokens.kind(equals) == TK_EQ && select.end + 1 == condition.end)?;
    let (inner, from) = column(tokens, select.start + 1)?;
    let (source, after_source) = column(tokens, from + 1)?;
    let limit = select.end - 2;
    let is_first_row = [select.start, from, limit].map(|at| tokens.kind(at)) == [TK_SELECT, TK_FROM, TK_LIMIT]
        && tokens.text(limit + 1) == "1"
        && source.eq_ignore_ascii_case(table);
    let reads_more = |at: usize| match tokens.kind(at) {
        TK_SELECT => at != select.start,
        TK_IN => tokens.kind(at + 1) != TK_LP,
        TK_OVER => tokens.previous(at) == TK_RP,
        kind => matches!(kind, TK_VALUES | TK_JOIN | TK_GROUP | TK_HAVING),
    };
    if !is_first_row || tokens.indexes().any(reads_more) {
        return None;
    }
    let find = |kind| tokens.top_level(after_source..limit).find(|at| tokens.kind(*at) == kind);
    let order = find(TK_ORDER).unwrap_or(limit);
    let filter = find(TK_WHERE).unwrap_or(order);
    let tests = conjuncts(tokens, filter + 1..order).into_iter().filter_map(|range| test(tokens, range)).collect();
    let is_alone = (after_source..filter).all(|at| tokens.is_word(at));
    is_alone.then(|| Next { columns: [outer, inner], rows: tokens.span(select.start..limit).into(), tests })
}

/// Whether a condition requires the row id to equal one value.
pub(super) fn is_by_id(tokens: &Tokens<'_>, condition: Range<usize>) -> bool {
    let is_id = |at: usize| tokens.is_any(at, &["id", "row_id"]);
    conjuncts(tokens, condition).into_iter().any(|Range { start, end }| {
        let first = tokens.qualified_end(start);
        let has_one_value = match tokens.kind(first + 1) {
            TK_IN => tokens.inside(first + 2).is_some_and(|list| list.len() == 1),
            TK_IS => !matches!(tokens.kind(first + 2), TK_NOT | TK_DISTINCT),
            kind => kind == TK_EQ,
        };
        is_id(first) && has_one_value || is_id(end - 1) && tokens.previous(tokens.qualified_start(end - 1)) == TK_EQ
    })
}

/// The last part of the name that begins at `at`, and the token after it.
fn column(tokens: &Tokens<'_>, at: usize) -> Option<(String, usize)> {
    let last = tokens.qualified_end(at);
    tokens.is_word(last).then(|| (tokens.name(last).into_owned(), last + 1))
}

/// Some of the conditions that must all be true for this one to be true.
fn conjuncts(tokens: &Tokens<'_>, condition: Range<usize>) -> Vec<Range<usize>> {
    let (mut found, mut pending) = (Vec::new(), vec![condition]);
    while let Some(range) = pending.pop().filter(|_| found.len() < MAX_CONJUNCTS) {
        let range = tokens.without_parentheses(range);
        if range.is_empty() || tokens.top_level(range.clone()).any(|at| matches!(tokens.kind(at), TK_OR | TK_SELECT)) {
            continue;
        }
        let (mut start, mut betweens) = (range.start, 0);
        // END may be a name, so the end of a CASE is not known.
        for at in tokens.top_level(range.clone()).take_while(|at| tokens.kind(*at) != TK_CASE) {
            match tokens.kind(at) {
                TK_BETWEEN => betweens += 1,
                TK_AND if betweens > 0 => betweens -= 1,
                TK_AND => pending.push(std::mem::replace(&mut start, at + 1)..at),
                _ => {}
            }
        }
        if start == range.start { found.push(range) } else { pending.push(start..range.end) }
    }
    found
}

/// The comparison of a column with a constant, if the condition is one.
fn test(tokens: &Tokens<'_>, condition: Range<usize>) -> Option<Test> {
    let (column, operator) = column(tokens, condition.start)?;
    let kinds: Vec<_> = (operator..condition.end).take(4).map(|at| tokens.kind(at)).collect();
    let is_null =
        |truth| Some(Test { column: column.clone(), op: Op::Null, value: Constant::Value(Value::Bool(truth)) });
    let op = match kinds[..] {
        [TK_ISNULL] | [TK_IS, TK_NULL] => return is_null(true),
        [TK_NOTNULL] | [TK_NOT, TK_NULL] | [TK_IS, TK_NOT, TK_NULL] => return is_null(false),
        [TK_EQ, ..] => Op::Eq,
        [TK_NE, ..] => Op::Ne,
        [TK_LT, ..] => Op::Lt,
        [TK_LE, ..] => Op::Le,
        [TK_GT, ..] => Op::Gt,
        [TK_GE, ..] => Op::Ge,
        _ => return None,
    };
    let text = tokens.span(operator + 1..condition.end);
    let value = match kinds[1..] {
        [TK_VARIABLE] => return Some(Test { column, op, value: Constant::Parameter(text[1..].into()) }),
        [TK_STRING] => Value::Text(tokens.name(operator + 1).into_owned()),
        [TK_INTEGER] | [TK_MINUS | TK_PLUS, TK_INTEGER] => Value::Int(text.parse().ok()?),
        [TK_FLOAT] | [TK_MINUS | TK_PLUS, TK_FLOAT] => Value::Float(text.parse().ok().filter(|x: &f64| x.is_finite())?),
        [TK_ID] => Value::Int(text.to_ascii_lowercase().parse::<bool>().ok()?.into()),
        _ => return None,
    };
    Some(Test { column, op, value: Constant::Value(value) })
}
