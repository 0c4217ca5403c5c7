//! Whether the shard key of statements is the same in every run. Otherwise a retry would look for its answer in another shard,
//! and take effect again.

use std::collections::BTreeSet;

use sqlite3_parser::dialect::TokenType::{TK_CTIME_KW, TK_LP};

use super::statements::Statements;
use crate::lexer::{lex, unquote};
use ddb_model::{Distribution, Value};
use ddb_store::View;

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

impl Statements {
    /// Whether the key is among their literals and parameters, or they have nothing volatile to compute it from.
    pub(super) fn is_stable_key(&self, view: &View, distribution: Distribution, key: &str) -> bool {
        // The sign of a number is a token of its own.
        let magnitude = |text: &str| text.parse::<i128>().ok().map(i128::unsigned_abs);
        let is_key = |text: &str| {
            distribution.shard_key(text) == key || magnitude(text).is_some_and(|own| Some(own) == magnitude(key))
        };
        let is_given = |value: &Value| match value {
            Value::Int(number) => is_key(&number.to_string()),
            Value::Float(number) => is_key(&number.to_string()),
            Value::Text(text) => is_key(text),
            _ => false,
        };
        self.given.values().any(is_given)
            || lex(&self.text).any(|(bytes, _)| is_key(&unquote(&self.text[bytes])))
            || !is_volatile(&self.text, view)
    }
}

/// Whether a text calls a volatile function, or names a view, which might.
fn is_volatile(text: &str, view: &View) -> bool {
    let views: BTreeSet<String> = view.all_views().map(|own| own.name.to_ascii_lowercase()).collect();
    let mut follows_function = false;
    lex(text).any(|(bytes, kind)| {
        let name = unquote(&text[bytes]).to_ascii_lowercase();
        let is_call = follows_function && matches!(kind, Ok(TK_LP));
        follows_function = VOLATILE_FUNCTIONS.contains(&name.as_str());
        is_call || matches!(kind, Ok(TK_CTIME_KW)) || views.contains(&name)
    })
}
