//! Recognizes a long `VALUES` that consists only of plain literals and parameters, as dumps and bulk inserts send it.

use std::ops::Range;

use sqlite3_parser::dialect::TokenType::*;

use crate::text::Tokens;

/// A shorter list is likely to be sent again, and then finds its statement prepared.
const MIN_ROWS: usize = if cfg!(test) { 2 } else { 16 };

/// The shape of such a list.
pub(crate) struct ValueList {
    /// From `VALUES` to its last row.
    pub(crate) range: Range<usize>,
    /// The number of values in each row.
    pub(crate) width: usize,
    /// The tokens after the first row. If that row is valid SQL, so are they.
    pub(crate) later_rows: Range<usize>,
}

impl ValueList {
    /// The list that begins at this token, if one does and gives all rows of an INSERT.
    pub(super) fn parse(tokens: &Tokens<'_>, start: usize) -> Option<ValueList> {
        if tokens.kind(start) != TK_VALUES || !tokens.is_reliable {
            return None;
        }
        let width = tokens.items(tokens.inside(start + 1)?).count();
        let mut rows = 0;
        // The token before a row, and at last the one after the list.
        let mut at = start;
        while at == start || tokens.kind(at) == TK_COMMA {
            let values = tokens.inside(at + 1)?;
            at = values.end + 1;
            let count = tokens.items(values).try_fold(0, |count, value| is_plain(tokens, value).then_some(count + 1));
            if count != Some(width) {
                return None;
            }
            rows += 1;
        }
        let is_whole = matches!(tokens.kind(at), TK_ON | TK_RETURNING | TK_SEMI | TK_EOF);
        // For SQLite, a text ends at its first zero.
        let is_usable = is_whole && rows >= MIN_ROWS && !tokens.span(start..at).contains('\0');
        is_usable.then(|| ValueList { range: start..at, width, later_rows: tokens.after(start + 1)..at })
    }

    /// The tokens of each value in each row.
    pub(super) fn rows(&self, tokens: &Tokens<'_>) -> impl Iterator<Item = Vec<Range<usize>>> {
        let rows = tokens.items(self.range.start + 1..self.range.end);
        rows.map(|row| tokens.items(row.start + 1..row.end - 1).collect())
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
