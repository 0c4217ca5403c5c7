//! Recognizes a long `VALUES` that consists only of plain literals and parameters, as dumps and bulk inserts send it.

use std::ops::Range;

use sqlite3_parser::dialect::TokenType::{TK_FLOAT, TK_INTEGER, TK_MINUS, TK_NULL, TK_STRING, TK_VALUES, TK_VARIABLE};

use crate::text::Tokens;

/// A shorter list is likely to be sent again, and then finds its statement prepared.
const MIN_ROWS: usize = if cfg!(test) { 2 } else { 16 };

/// The shape of such a list.
pub(super) struct ValueList {
    /// The number of values in each row.
    pub(super) width: usize,
    /// The tokens after the first row. If that row is valid SQL, so are they.
    pub(super) later_rows: Range<usize>,
}

impl ValueList {
    /// The list that these tokens are, if they are one.
    pub(super) fn parse(tokens: &Tokens<'_>, source: Range<usize>) -> Option<ValueList> {
        // For SQLite, a text ends at its first zero.
        if tokens.kind(source.start) != TK_VALUES || !tokens.is_reliable || tokens.source.contains('\0') {
            return None;
        }
        let first = source.start + 1;
        let width = tokens.items(tokens.inside(first)?).count();
        let mut rows = 0;
        for row in tokens.items(first..source.end) {
            let values = tokens.inside(row.start).filter(|values| values.end + 1 == row.end)?;
            let count = tokens.items(values).try_fold(0, |count, value| is_plain(tokens, value).then_some(count + 1));
            if count != Some(width) {
                return None;
            }
            rows += 1;
        }
        (rows >= MIN_ROWS).then(|| ValueList { width, later_rows: tokens.after(first)..source.end })
    }
}

/// Whether a value is null, a text, a decimal number or a parameter. SQLite makes a float of an integer beyond 64 bits.
fn is_plain(tokens: &Tokens<'_>, value: Range<usize>) -> bool {
    let is_negative = tokens.kind(value.start) == TK_MINUS;
    let at = value.start + usize::from(is_negative);
    at + 1 == value.end
        && match tokens.kind(at) {
            TK_INTEGER => tokens.text(at).parse::<i64>().is_ok(),
            TK_FLOAT => !tokens.text(at).contains('_'),
            TK_NULL | TK_STRING | TK_VARIABLE => !is_negative,
            _ => false,
        }
}
