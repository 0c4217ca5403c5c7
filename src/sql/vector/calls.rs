//! Finds the calls of `vector_top_k` in a text, and the names of their indexes.
//!
//! Routing and locks have to know a statement's tables before it runs. So such a name must be a literal or a parameter.

use sqlite3_parser::dialect::TokenType::{TK_AS, TK_LP, TK_MATERIALIZED, TK_NOT, TK_SEMI, TK_STRING, TK_VARIABLE};

use crate::errors::bad;
use crate::text::{INPUT, Numbering, ParameterCounter, Tokens};
use ddb_model::{Failure, SqlParams, Value};

pub(crate) const TOP_K: &str = "vector_top_k";

/// The index, the vector and `k`.
pub(super) const ARGUMENTS: usize = 3;

/// Whether a call begins at this token, and no `WITH` defines that name here.
pub(crate) fn is_search(tokens: &Tokens<'_>, at: usize) -> bool {
    tokens.kind(at + 1) == TK_LP && tokens.is_any(at, &[TOP_K]) && {
        let end = tokens.after(at + 1);
        !(tokens.kind(end) == TK_AS && matches!(tokens.kind(end + 1), TK_LP | TK_NOT | TK_MATERIALIZED))
    }
}

fn count_arguments(tokens: &Tokens<'_>, call: usize) -> usize {
    tokens.inside(call + 1).filter(|list| !list.is_empty()).map_or(0, |list| tokens.items(list).count())
}

/// Whether a call with all arguments begins at this token. An FTS5 table of that name takes fewer.
pub(crate) fn is_complete_search(tokens: &Tokens<'_>, at: usize) -> bool {
    is_search(tokens, at) && count_arguments(tokens, at) == ARGUMENTS
}

/// The token that names the index, if a valid call begins at this one.
pub(crate) fn index_argument(tokens: &Tokens<'_>, call: usize) -> Option<usize> {
    if !is_complete_search(tokens, call) {
        return None;
    }
    let first = tokens.without_parentheses(tokens.items(tokens.inside(call + 1)?).next()?);
    let is_known = match tokens.kind(first.start) {
        TK_STRING => true,
        // ddb's own parameters stand for the columns of a row, as in a trigger.
        TK_VARIABLE => !tokens.text(first.start)[1..].starts_with(INPUT),
        _ => false,
    };
    (is_known && first.len() == 1).then_some(first.start)
}

/// Refuses a call that has no `index_argument`.
pub(crate) fn check_searches(tokens: &Tokens<'_>) -> Result<(), Failure> {
    let is_invalid = |at: &usize| is_search(tokens, *at) && index_argument(tokens, *at).is_none();
    match tokens.indexes().find(is_invalid).map(|call| count_arguments(tokens, call)) {
        None => Ok(()),
        Some(ARGUMENTS) => {
            Err(bad("vector index(search): first parameter (index) must be a string literal or a parameter"))
        }
        Some(count) => Err(bad(&format!("vector index(search): got {count} parameters, expected {ARGUMENTS}"))
            .hint("write vector_top_k('INDEX', VECTOR, K)")),
    }
}

/// The names that parameters give to the calls in some statements. It is not known here how those are numbered, so a
/// parameter such as `$2` may give two.
pub(crate) fn bound_index_names(tokens: &Tokens<'_>, params: &SqlParams) -> Vec<String> {
    let arguments: Vec<usize> = tokens.indexes().filter_map(|call| index_argument(tokens, call)).collect();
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
