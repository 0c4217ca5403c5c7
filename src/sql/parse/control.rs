//! Recognizes the statements that control a connection or its transaction, and do not touch tables.

use sqlite3_parser::dialect::TokenType;
use sqlite3_parser::dialect::TokenType::*;

use crate::catalog::{Pragma, Setting};
use crate::errors::bad;
use crate::text::{is_word, lex, unquote};
use ddb_model::{Failure, TransactionMode};

/// No such statement has more tokens.
const MAX_TOKENS: usize = 9;

/// A statement that controls a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Control {
    /// `BEGIN`.
    Begin(TransactionMode),
    /// `COMMIT` or `END`.
    Commit,
    /// `ROLLBACK`.
    Rollback,
    /// `SAVEPOINT name`.
    Savepoint(String),
    /// `RELEASE name`.
    Release(String),
    /// `ROLLBACK TO name`.
    RollbackTo(String),
    /// `PRAGMA setting`, perhaps with a new value.
    Pragma(Setting, Option<u32>),
    /// Only spaces, comments and semicolons.
    Empty,
}

type Token<'t> = (TokenType, &'t str);

fn tokens(text: &str) -> impl Iterator<Item = Token<'_>> {
    lex(text).map(|(range, kind)| (kind.unwrap_or(TK_EOF), &text[range])).skip_while(|(kind, _)| *kind == TK_SEMI)
}

impl Control {
    /// `None` for any other statement, and for several.
    ///
    /// # Errors
    /// `bad_sql` if it only begins like one.
    pub fn parse(text: &str) -> Result<Option<Control>, Failure> {
        let mut rest = tokens(text);
        let Some((verb, first)) = rest.next() else { return Ok(Some(Control::Empty)) };
        let is_start = first.eq_ignore_ascii_case("start");
        if !is_start
            && !matches!(verb, TK_BEGIN | TK_COMMIT | TK_END | TK_ROLLBACK | TK_SAVEPOINT | TK_RELEASE | TK_PRAGMA)
        {
            return Ok(None);
        }
        let own: Vec<Token<'_>> = rest.by_ref().take_while(|(kind, _)| *kind != TK_SEMI).take(MAX_TOKENS).collect();
        if rest.any(|(kind, _)| kind != TK_SEMI) {
            return Ok(None);
        }
        let name =
            |(kind, text): &Token<'_>| (is_word(text, *kind) || *kind == TK_STRING).then(|| unquote(text).into_owned());
        let control = match (verb, without_transaction(&own)) {
            (TK_PRAGMA, _) => return pragma(text),
            (TK_BEGIN | TK_ID, rest) => mode(rest).or_else(|| mode(&own)).map(Control::Begin),
            (TK_COMMIT | TK_END, [] | [(TK_ID, _)]) if own.len() != 1 || own[0].0 == TK_TRANSACTION => {
                Some(Control::Commit)
            }
            (TK_ROLLBACK, []) => Some(Control::Rollback),
            (TK_ROLLBACK, [(TK_TO, _), last] | [(TK_TO, _), (TK_SAVEPOINT, _), last]) => {
                name(last).map(Control::RollbackTo)
            }
            (TK_RELEASE, [last] | [(TK_SAVEPOINT, _), last]) => name(last).map(Control::Release),
            (TK_SAVEPOINT, [last]) => name(last).map(Control::Savepoint),
            _ => None,
        };
        let syntax_error =
            || own.last().map_or("incomplete input".into(), |(_, last)| format!("near \"{last}\": syntax error"));
        control.map(Some).ok_or_else(|| bad(&syntax_error()))
    }

    /// Whether a statement certainly writes nothing, by its first word.
    pub fn is_select(text: &str) -> bool {
        let mut tokens = tokens(text).map(|(kind, _)| kind);
        match tokens.next() {
            Some(TK_WITH) => !tokens.any(|kind| matches!(kind, TK_INTO | TK_UPDATE | TK_DELETE)),
            Some(TK_PRAGMA) => Pragma::parse(text).is_some_and(|pragma| pragma.is_query()),
            first => matches!(first, Some(TK_SELECT | TK_VALUES | TK_EXPLAIN)),
        }
    }

    /// Whether a statement begins with `EXPLAIN`.
    pub fn is_explain(text: &str) -> bool {
        tokens(text).next().is_some_and(|(kind, _)| kind == TK_EXPLAIN)
    }

    /// Whether a statement creates a temporary table or view.
    pub fn creates_temporary(text: &str) -> bool {
        let mut kinds = tokens(text).map(|(kind, _)| kind);
        kinds.next() == Some(TK_CREATE) && (kinds.next() == Some(TK_TEMP) || crate::ddl::names_temp_schema(text))
    }

    /// Whether a statement begins with `DROP`.
    pub fn is_drop(text: &str) -> bool {
        tokens(text).next().is_some_and(|(kind, _)| kind == TK_DROP)
    }
}

/// The statements of a text, each with its semicolon.
pub fn each_statement(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let statement;
        (statement, text) = text.split_at(crate::find_semicolon(text).map_or(text.len(), |at| at + 1));
        Some(statement).filter(|statement| !statement.is_empty())
    })
}

fn without_transaction<'a, 't>(tokens: &'a [Token<'t>]) -> &'a [Token<'t>] {
    if let [(TK_TRANSACTION, _), rest @ ..] = tokens { rest } else { tokens }
}

fn mode(tokens: &[Token<'_>]) -> Option<TransactionMode> {
    let words: Vec<&str> =
        tokens.iter().take_while(|(kind, _)| *kind != TK_TRANSACTION).map(|(_, word)| *word).collect();
    match words.join(" ").to_ascii_lowercase().as_str() {
        // A name may follow TRANSACTION.
        _ if tokens.len() > words.len() + 2 => None,
        "" | "deferred" => Some(TransactionMode::Deferred),
        "immediate" | "exclusive" => Some(TransactionMode::Immediate),
        "readonly" | "read only" => Some(TransactionMode::ReadOnly),
        _ => None,
    }
}

fn pragma(text: &str) -> Result<Option<Control>, Failure> {
    let Some((setting, value)) =
        Pragma::parse(text).and_then(|pragma| Some((Setting::named(&pragma.name)?, pragma.value)))
    else {
        return Ok(None);
    };
    Ok(Some(Control::Pragma(setting, value.map(|word| setting.parse(&word)).transpose()?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_sqlite_spellings() {
        for (text, expected) in [
            ("begin", Some(Control::Begin(TransactionMode::Deferred))),
            ("/* a */ BEGIN EXCLUSIVE TRANSACTION t;;", Some(Control::Begin(TransactionMode::Immediate))),
            ("BEGIN TRANSACTION t", Some(Control::Begin(TransactionMode::Deferred))),
            ("BEGIN TRANSACTION READONLY", Some(Control::Begin(TransactionMode::ReadOnly))),
            ("END TRANSACTION; -- done", Some(Control::Commit)),
            ("ROLLBACK TRANSACTION TO SAVEPOINT \"a b\"", Some(Control::RollbackTo("a b".into()))),
            ("release 'x'", Some(Control::Release("x".into()))),
            ("PRAGMA main.busy_timeout(-5)", Some(Control::Pragma(Setting::BusyTimeout, Some(0)))),
            ("PRAGMA foreign_keys='on'", Some(Control::Pragma(Setting::ForeignKeys, Some(1)))),
            (" ; ", Some(Control::Empty)),
            ("BEGIN; DELETE FROM t", None),
            ("PRAGMA foreign_key_check", None),
        ] {
            assert_eq!(Control::parse(text), Ok(expected), "{text}");
        }
        for text in
            ["BEGIN CONCURRENT", "COMMIT now", "SAVEPOINT", "ROLLBACK TO 1", "ROLLBACK a", "PRAGMA busy_timeout = x"]
        {
            assert!(Control::parse(text).is_err(), "{text}");
        }
    }
}
