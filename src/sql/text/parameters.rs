//! The parameters of a statement. SQLite searches a list for each one that has a name or a number, which takes
//! quadratic time. So if there are many, it gets a plain `?` for each use.

use std::collections::BTreeSet;

use rusqlite::Statement;
use sqlite3_parser::dialect::TokenType::TK_VARIABLE;

use super::lexer::Tokens;
use super::numbering::{MAX_PARAMETERS, ParameterTable};
use ddb_model::{SqlParams, Value};

/// Up to this many uses, parameters stay as they are written.
const MAX_KEPT: usize = 500;

/// Whether the value of any parameter is a text that passes `predicate`.
pub(crate) fn any_text(params: &SqlParams, predicate: fn(&str) -> bool) -> bool {
    params.values().any(|value| matches!(value, Value::Text(text) | Value::Json(text) if predicate(text)))
}

/// The parameters as the user wrote them, and as SQLite knows them.
#[derive(Default)]
pub(crate) struct Parameters {
    /// The names without their signs, in SQLite's numbering of the user's text; empty for `?`.
    pub(crate) names: Vec<String>,
    /// For each parameter of the prepared statement, its index in `names`.
    pub(crate) slots: Vec<usize>,
}

impl Parameters {
    /// The parameters of a statement in which they were not replaced.
    pub(crate) fn of(statement: &Statement<'_>) -> Parameters {
        let name = |slot: &usize| statement.parameter_name(slot + 1).map_or("", |name| &name[1..]).to_string();
        let slots: Vec<usize> = (0..statement.parameter_count()).collect();
        Parameters { names: slots.iter().map(name).collect(), slots }
    }

    /// The text with `?` for its parameters, and what these stand for; `None` if the text should stay as it is.
    pub(crate) fn anonymize(tokens: Tokens<'_>) -> Option<(String, Parameters)> {
        let uses = tokens.indexes().filter(|at| tokens.kind(*at) == TK_VARIABLE).count();
        if !tokens.is_reliable || !(MAX_KEPT + 1..=MAX_PARAMETERS).contains(&uses) {
            return None;
        }
        let table = ParameterTable::of(&tokens)?;
        let names = table.names.iter().map(|name| name[1..].to_string()).collect();
        let mut slots = Vec::new();
        let mut kept = BTreeSet::new();
        let mut replaced = BTreeSet::new();
        for (at, index) in table.uses {
            // Outside of parentheses it may be the name of a result column.
            let is_replaced = tokens.text(at).starts_with('?') || tokens.enclosing(at).is_some();
            let is_new = if is_replaced { replaced.insert(at) } else { kept.insert(index) };
            if is_new {
                slots.push(index);
            }
        }
        Some((tokens.rewrite(tokens.len(), |at| replaced.contains(&at).then_some("?")), Parameters { names, slots }))
    }
}
