//! Characters from web pages and word processors in place of plain ones: non-breaking spaces and curly quotes.

use std::borrow::Cow;

use ddb_sql::unquoted_tokens;

/// The remark about curly quotes.
pub(crate) const CURLY: &str = "curly quotes are kept as part of the text: only straight ones, ' and \", quote it";

/// Whether it is a space that looks like a plain one.
pub(crate) fn is_no_break(c: char) -> bool {
    matches!(c, '\u{a0}' | '\u{202f}' | '\u{2007}')
}

/// Whether it is a typographic quote.
pub(crate) fn is_curly(c: char) -> bool {
    matches!(c, '\u{2018}'..='\u{201f}')
}

/// Replaces special spaces between the words of a query by plain ones. Also returns whether there are curly quotes
/// where straight ones would have a meaning.
pub(crate) fn plain_query(query: &str) -> (Cow<'_, str>, bool) {
    if !query.contains(|c| is_no_break(c) || is_curly(c)) {
        return (Cow::Borrowed(query), false);
    }
    let (mut out, mut curly, mut copied) = (String::with_capacity(query.len()), false, 0);
    // Texts, names and comments are not changed.
    for token in unquoted_tokens(query) {
        out.push_str(&query[copied..token.start]);
        copied = token.end;
        curly |= query[token.clone()].contains(is_curly);
        out.push_str(&query[token].replace(is_no_break, " "));
    }
    (Cow::Owned(out + &query[copied..]), curly)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_is_made_plain_but_for_its_texts_names_and_comments() {
        let query = "SELECT\u{a0}'a\u{a0}b', \"x\u{a0}\"\u{202f}-- don't\u{a0}\n\u{a0}FROM t /* \u{2019} */";
        let plain = "SELECT 'a\u{a0}b', \"x\u{a0}\" -- don't\u{a0}\n FROM t /* \u{2019} */";
        assert_eq!(plain_query(query), (plain.into(), false));
        assert!(plain_query("SELECT * FROM t WHERE a = \u{2018}b\u{2019}").1);
        assert_eq!(plain_query("SELECT 1"), ("SELECT 1".into(), false));
    }
}
