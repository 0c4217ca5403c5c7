//! Tells from its text whether a trigger may keep some inserted rows out of another table. In doubt, it may.

use std::ops::Range;

use sqlite3_parser::dialect::TokenType::{
    TK_DELETE, TK_DOT, TK_EQ, TK_FROM, TK_IGNORE, TK_JOIN, TK_LP, TK_RAISE, TK_SEMI, TK_WHEN, TK_WHERE,
};

use crate::limits::Budget;
use crate::text::{Tokens, TriggerParts, alike};
use ddb_model::{Failure, Trigger, TriggerEvent};

/// Whether a trigger follows inserts and uses `target`, but may leave that alone for some rows.
pub fn fills_conditionally(trigger: &Trigger, target: &str) -> bool {
    trigger.event == TriggerEvent::Insert && trigger.uses(target) && has_condition(trigger, target).unwrap_or(true)
}

fn has_condition(trigger: &Trigger, target: &str) -> Result<bool, Failure> {
    let tokens = Tokens::new(&trigger.sql, &Budget::default())?;
    let TriggerParts { table, condition, body, .. } = TriggerParts::parse(&tokens, tokens.indexes())?;
    let uses_target = |statement: &Range<usize>| statement.clone().any(|at| alike(&tokens.name(at), target));
    let is_condition = |at: usize| match tokens.kind(at) {
        TK_WHERE => !looks_up_new_row(&tokens, at, &table),
        TK_LP => tokens.is_any(at - 1, &["if", "iif"]),
        kind => matches!(kind, TK_WHEN | TK_JOIN),
    };
    let skips_row = |at: usize| tokens.kind(at) == TK_RAISE && tokens.kind(at + 2) == TK_IGNORE;
    // A deletion before the insert only makes room for it.
    let fills = body.into_iter().filter(uses_target).skip_while(|statement| tokens.kind(statement.start) == TK_DELETE);
    Ok(condition.is_some() || tokens.indexes().any(skips_row) || fills.flatten().any(is_condition))
}

/// Whether the statement ends as `FROM table WHERE id = new.id;`, with its `WHERE` at this token.
fn looks_up_new_row(tokens: &Tokens<'_>, at: usize, table: &str) -> bool {
    let column = if tokens.kind(at + 2) == TK_DOT { at + 3 } else { at + 1 };
    tokens.previous(at - 1) == TK_FROM
        && alike(&tokens.name(at - 1), table)
        && [1, 3, 5].map(|offset| tokens.kind(column + offset)) == [TK_EQ, TK_DOT, TK_SEMI]
        && tokens.is_any(column + 2, &["new"])
        && alike(&tokens.name(column), &tokens.name(column + 4))
}
