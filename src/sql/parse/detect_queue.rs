//! Recognizes a statement that takes the next row of a queue: `WHERE id = (SELECT id FROM t … LIMIT 1)`.

use sqlite3_parser::dialect::TokenType::*;

use crate::text::tree::{Expr, ExprKind, Predicate, ResultColumn, Right, Source, Tree};
use crate::text::{Tokens, alike};
use ddb_model::{Op, Value};

/// The most filters of a write.
const MAX_TESTS: usize = 100;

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
pub(super) fn next(tokens: &Tokens<'_>, tree: &Tree<'_>, condition: &Expr<'_>, table: &str) -> Option<Next> {
    let ExprKind::Predicate(predicate @ Predicate { operator: TK_EQ, .. }) = condition.kind else { return None };
    let ExprKind::Subquery(query) = predicate.operand()?.kind else { return None };
    let select = query.only_select()?;
    let ([ResultColumn { value: Some(result), alias: None, .. }], [from], [limit]) =
        (select.results, select.from, query.limit)
    else {
        return None;
    };
    let is_first_row = tokens.span(limit.range.clone()) == "1"
        && matches!(from.source, Source::Table(own) if own.arguments.is_none() && alike(&tokens.name(own.name), table));
    let reads_more = tree.queries.len() > 1
        || tree.tables.len() > 1
        || tree.calls.iter().any(|call| call.window.is_some())
        || select.is_distinct
        || !select.group_by.is_empty()
        || select.having.is_some();
    if !is_first_row || reads_more {
        return None;
    }
    let required = select.filter.iter().flat_map(Expr::required_predicates);
    Some(Next {
        columns: [predicate.left.column()?, result.column()?].map(|name| tokens.name(name).into()),
        rows: tokens.span(query.range.start..limit.range.start - 1).into(),
        tests: required.filter_map(|predicate| test(tokens, predicate)).take(MAX_TESTS).collect(),
    })
}

/// Whether a condition requires the row id to equal one value.
pub(super) fn is_by_id(tokens: &Tokens<'_>, condition: &Expr<'_>) -> bool {
    let is_id = |expr: &Expr<'_>| expr.column().is_some_and(|name| tokens.is_any(name, &["id", "row_id"]));
    condition.required_predicates().into_iter().any(|predicate| match (predicate.operator, predicate.right) {
        _ if predicate.is_negated => false,
        (TK_EQ, Right::Operands([right])) => is_id(&predicate.left) || is_id(right),
        (TK_IS, _) | (TK_IN, Right::List([_])) => is_id(&predicate.left),
        _ => false,
    })
}

/// The comparison of a column with a constant, if the predicate is one.
fn test(tokens: &Tokens<'_>, predicate: &Predicate<'_>) -> Option<Test> {
    let column = tokens.name(predicate.left.column()?).into_owned();
    let operand = predicate.operand().map_or(0..0, |operand| operand.range.clone());
    let kinds: Vec<_> = operand.clone().take(3).map(|at| tokens.kind(at)).collect();
    let is_null =
        |truth| Some(Test { column: column.clone(), op: Op::Null, value: Constant::Value(Value::Bool(truth)) });
    let op = match predicate.operator {
        TK_ISNULL => return is_null(true),
        TK_NOTNULL | TK_NULL => return is_null(false),
        TK_IS if kinds == [TK_NULL] => return is_null(!predicate.is_negated),
        TK_EQ => Op::Eq,
        TK_NE => Op::Ne,
        TK_LT => Op::Lt,
        TK_LE => Op::Le,
        TK_GT => Op::Gt,
        TK_GE => Op::Ge,
        _ => return None,
    };
    let text = tokens.span(operand.clone());
    let value = match kinds[..] {
        [TK_VARIABLE] => return Some(Test { column, op, value: Constant::Parameter(text[1..].into()) }),
        [TK_STRING] => Value::Text(tokens.name(operand.start).into_owned()),
        [TK_INTEGER] | [TK_MINUS | TK_PLUS, TK_INTEGER] => Value::Int(text.parse().ok()?),
        [TK_FLOAT] | [TK_MINUS | TK_PLUS, TK_FLOAT] => Value::Float(text.parse().ok().filter(|x: &f64| x.is_finite())?),
        [TK_ID] => Value::Int(text.to_ascii_lowercase().parse::<bool>().ok()?.into()),
        _ => return None,
    };
    Some(Test { column, op, value: Constant::Value(value) })
}
