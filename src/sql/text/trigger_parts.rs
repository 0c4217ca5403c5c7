//! Cuts a `CREATE TRIGGER` into its parts. SQLite checks the rest of its syntax when it is declared.

use std::ops::Range;

use sqlite3_parser::dialect::TokenType;
use sqlite3_parser::dialect::TokenType::*;

use super::lexer::Tokens;
use crate::errors::{bad, refused};
use ddb_model::{Failure, TriggerEvent};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Timing {
    Before,
    After,
}

/// The parts of a trigger. Positions are those of tokens.
pub(crate) struct TriggerParts {
    pub(crate) name: usize,
    pub(crate) if_not_exists: bool,
    pub(crate) timing: Timing,
    pub(crate) event: TriggerEvent,
    /// Those of `UPDATE OF`.
    pub(crate) columns: Vec<String>,
    pub(crate) table: String,
    pub(crate) condition: Option<Range<usize>>,
    pub(crate) body: Vec<Range<usize>>,
}

fn begins_step(kind: TokenType) -> bool {
    matches!(kind, TK_SELECT | TK_VALUES | TK_WITH | TK_INSERT | TK_REPLACE | TK_UPDATE | TK_DELETE)
}

impl TriggerParts {
    pub(crate) fn parse(tokens: &Tokens<'_>, Range { start, end }: Range<usize>) -> Result<TriggerParts, Failure> {
        let near = |at: usize| {
            if at < end { bad(&format!("near \"{}\": syntax error", tokens.text(at))) } else { bad("incomplete input") }
        };
        let if_not_exists = [2, 3, 4].map(|at| tokens.kind(start + at)) == [TK_IF, TK_NOT, TK_EXISTS];
        let name = tokens.qualified_end(start + if if_not_exists { 5 } else { 2 });
        let (timing, verb) = match tokens.kind(name + 1) {
            TK_INSTEAD => return Err(refused("ddb has no INSTEAD OF triggers", "write to the tables of the view")),
            TK_AFTER => (Timing::After, name + 2),
            kind => (Timing::Before, name + 1 + usize::from(kind == TK_BEFORE)),
        };
        let event = match tokens.kind(verb) {
            TK_INSERT => TriggerEvent::Insert,
            TK_UPDATE => TriggerEvent::Update,
            TK_DELETE => TriggerEvent::Delete,
            _ => return Err(near(verb)),
        };
        let on = (verb..end).find(|at| tokens.kind(*at) == TK_ON).ok_or_else(|| near(verb + 1))?;
        let (columns, table) =
            ((verb + 2..on).step_by(2).map(|at| tokens.name(at).into()).collect(), tokens.qualified_end(on + 1));
        let when = table + if tokens.kind(table + 1) == TK_FOR { 4 } else { 1 };
        let begin = (when..end)
            .find(|at| tokens.kind(*at) == TK_BEGIN && begins_step(tokens.kind(at + 1)))
            .ok_or_else(|| near(when))?;
        let (mut body, mut next) = (Vec::new(), begin + 1);
        for semicolon in (begin..end).filter(|at| tokens.kind(*at) == TK_SEMI) {
            begins_step(tokens.kind(next)).then_some(()).ok_or_else(|| near(next))?;
            body.push(std::mem::replace(&mut next, semicolon + 1)..semicolon);
        }
        if tokens.kind(next) != TK_END {
            return Err(near(end).hint("each statement of a trigger ends with a semicolon, and END follows the last"));
        }
        let condition = (tokens.kind(when) == TK_WHEN).then_some(when + 1..begin);
        Ok(TriggerParts {
            name,
            if_not_exists,
            timing,
            event,
            columns,
            table: tokens.name(table).into(),
            condition,
            body,
        })
    }
}
