//! Analysis of a query's text for warnings about functions, without the tables.

use std::collections::HashSet;

use sqlite3_parser::dialect::TokenType;
use sqlite3_parser::dialect::TokenType::{TK_CTIME_KW, TK_LP};

use super::lexer::{Tokens, is_word, lex, unquote};
use crate::limits::Reservation;
use ddb_model::Failure;

/// Whether a query calls a function that tells about the last write.
pub(crate) fn ask_for_last_write(tokens: &Tokens<'_>) -> bool {
    tokens.indexes().any(|at| tokens.kind(at + 1) == TK_LP && tokens.is_any(at, &["last_insert_rowid", "changes"]))
}

/// The names and keywords of a text as written, without quotes.
///
/// # Errors
/// There is no memory for them.
pub(crate) fn spelled(text: &str, memory: &mut Reservation) -> Result<HashSet<String>, Failure> {
    let mut words = HashSet::new();
    for (range, kind) in lex(text) {
        if let Ok(kind) = kind {
            add_word(&mut words, &text[range], kind, memory)?;
        }
    }
    Ok(words)
}

/// Adds a token to those, if it is a name or a keyword.
pub(crate) fn add_word(
    words: &mut HashSet<String>,
    token: &str,
    kind: TokenType,
    memory: &mut Reservation,
) -> Result<(), Failure> {
    if is_word(token, kind) && !words.contains(&*unquote(token)) {
        // Also for the sets that are derived from this one.
        memory.grow(2 * (64 + token.len()))?;
        words.insert(unquote(token).into_owned());
    }
    Ok(())
}

/// Their results may differ from run to run, or from shard to shard.
const VOLATILE_FUNCTIONS: [&str; 11] = [
    "date",
    "datetime",
    "julianday",
    "last_insert_rowid",
    "random",
    "randomblob",
    "strftime",
    "time",
    "timediff",
    "total_changes",
    "unixepoch",
];

pub(crate) fn calls_volatile_function(text: &str) -> bool {
    let mut follows_function = false;
    lex(text).any(|(bytes, kind)| {
        let name = unquote(&text[bytes]).to_ascii_lowercase();
        let is_call = follows_function && matches!(kind, Ok(TK_LP));
        follows_function = VOLATILE_FUNCTIONS.contains(&name.as_str());
        is_call || matches!(kind, Ok(TK_CTIME_KW))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::Budget;

    fn tokens(query: &str) -> Tokens<'_> {
        Tokens::new(query, &Budget::default()).unwrap()
    }

    #[test]
    fn calls_are_told_from_columns() {
        assert!(
            ask_for_last_write(&tokens("SELECT 1, Last_Insert_RowId ()"))
                && ask_for_last_write(&tokens("SELECT changes()"))
        );
        assert!(!ask_for_last_write(&tokens("SELECT changes, (1), 'changes()' FROM t -- changes()")));
    }
}
