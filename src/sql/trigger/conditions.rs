//! Tells from its text whether a trigger may leave out some of the rows that are inserted.

use sqlite3_parser::dialect::TokenType::{TK_BEGIN, TK_DOT, TK_EQ, TK_RP, TK_SEMI, TK_WHEN, TK_WHERE};

use crate::limits::Budget;
use crate::text::Tokens;
use ddb_model::{Trigger, TriggerEvent};

/// Whether a trigger follows inserts, but may do nothing for some rows.
pub fn is_conditional_insert(trigger: &Trigger) -> bool {
    let has_condition = |tokens: Tokens<'_>| {
        let mut head = tokens.indexes().map(|at| tokens.kind(at)).take_while(|kind| *kind != TK_BEGIN);
        head.any(|kind| kind == TK_WHEN)
            || tokens.indexes().any(|at| tokens.kind(at) == TK_WHERE && !is_lookup(&tokens, at + 1))
    };
    trigger.event == TriggerEvent::Insert && Tokens::new(&trigger.sql, &Budget::default()).map_or(true, has_condition)
}

/// Whether the condition at this token only finds the rows that belong to the new one, as `t.id = new.id` does.
fn is_lookup(tokens: &Tokens<'_>, start: usize) -> bool {
    let after_column = |at: usize| if tokens.kind(at + 1) == TK_DOT { at + 3 } else { at + 1 };
    let is_new = |at: usize| tokens.is_any(at, &["new"]) && tokens.kind(at + 1) == TK_DOT;
    let is_stored = |at: usize| tokens.is_word(at) && !is_new(at) && !tokens.is_any(at, &["true", "false"]);
    let right = after_column(start) + 1;
    tokens.kind(right - 1) == TK_EQ
        && matches!(tokens.kind(after_column(right)), TK_SEMI | TK_RP)
        && (is_stored(start) && is_new(right) || is_new(start) && is_stored(right))
}
