//! Texts in generated SQL that the program `sqlite3` would change.

use sqlite3_parser::dialect::TokenType::{TK_AS, TK_BLOB, TK_CAST};

use crate::text::lex;

/// Whether the program would change a text between quotes.
pub(crate) fn is_mangled(text: &str) -> bool {
    text.contains('\0') || text.contains("\r\n")
}

/// The SQL of a check or an index, in which `CAST(X'..' AS TEXT)` spells a constant. A `+` removes the affinity that it
/// adds. Other casts keep theirs.
pub(crate) fn without_affinity(expression: &str) -> String {
    let (mut out, mut copied) = (String::new(), 0);
    for tokens in lex(expression).collect::<Vec<_>>().windows(5) {
        if let [(cast, Ok(TK_CAST)), _, (_, Ok(TK_BLOB)), (_, Ok(TK_AS)), (name, _)] = tokens
            && &expression[name.clone()] == "TEXT"
        {
            out.extend([&expression[copied..cast.start], "+"]);
            copied = cast.start;
        }
    }
    out + &expression[copied..]
}
