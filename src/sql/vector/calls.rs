//! Finds the calls of `vector_top_k` in a text, and the names of their indexes.
//!
//! Routing and locks have to know a statement's tables before it runs. So such a name must be a literal or a parameter.

use sqlite3_parser::dialect::TokenType::{TK_SEMI, TK_STRING, TK_VARIABLE};

use crate::errors::bad;
use crate::text::tree::{Expr, TableName};
use crate::text::{INPUT, Numbering, ParameterCounter, Tokens};
use ddb_model::{Failure, SqlParams, Value};

pub(crate) const TOP_K: &str = "vector_top_k";

/// The index, the vector and `k`.
pub(crate) const ARGUMENTS: usize = 3;

/// The arguments of a table, if it is a call of the function. An FTS5 table of that name takes fewer than `ARGUMENTS`.
pub(crate) fn search_arguments<'t>(tokens: &Tokens<'_>, table: &TableName<'t>) -> Option<&'t [Expr<'t>]> {
    table.arguments.filter(|_| tokens.is_any(table.name, &[TOP_K]))
}

/// The token that names the index, if these are the arguments of a valid call.
pub(crate) fn index_argument(tokens: &Tokens<'_>, arguments: &[Expr<'_>]) -> Option<usize> {
    let first = &arguments.first().filter(|_| arguments.len() == ARGUMENTS)?.without_parentheses().range;
    let is_known = match tokens.kind(first.start) {
        TK_STRING => true,
        // ddb's own parameters stand for the columns of a row, as in a trigger.
        TK_VARIABLE => !tokens.text(first.start)[1..].starts_with(INPUT),
        _ => false,
    };
    (is_known && first.len() == 1).then_some(first.start)
}

/// Refuses a call that has no `index_argument`.
pub(crate) fn check_search(tokens: &Tokens<'_>, arguments: &[Expr<'_>]) -> Result<(), Failure> {
    match arguments.len() {
        _ if index_argument(tokens, arguments).is_some() => Ok(()),
        ARGUMENTS => Err(bad("vector index(search): first parameter (index) must be a string literal or a parameter")),
        count => Err(bad(&format!("vector index(search): got {count} parameters, expected {ARGUMENTS}"))
            .hint("write vector_top_k('INDEX', VECTOR, K)")),
    }
}

/// The values of the parameters at these tokens, which are in order. It is not known here how those are numbered, so a
/// parameter such as `$2` may give two.
pub(crate) fn bound_index_names(tokens: &Tokens<'_>, arguments: &[usize], params: &SqlParams) -> Vec<String> {
    let mut names = Vec::new();
    for numbering in [Numbering::Sqlite, Numbering::Postgres] {
        let mut counter = ParameterCounter::new(numbering);
        for at in tokens.indexes() {
            if tokens.kind(at) == TK_SEMI {
                counter = ParameterCounter::new(numbering);
            } else if tokens.kind(at) == TK_VARIABLE {
                let number = counter.number(tokens.text(at));
                if arguments.binary_search(&at).is_ok()
                    && let Some(Value::Text(name)) = value_of(params, &tokens.text(at)[1..], number)
                {
                    names.push(name.clone());
                }
            }
        }
    }
    names
}

fn value_of<'p>(params: &'p SqlParams, name: &str, number: Option<usize>) -> Option<&'p Value> {
    match params {
        SqlParams::Listed(values) => values.get(number?.checked_sub(1)?),
        SqlParams::Named(values) => values.iter().find(|(own, _)| own == name).map(|(_, value)| value),
    }
}
