//! The only lexer for SQL in ddb: a thin layer over the tokenizer of `sqlite3_parser`. Nothing here recurses.

use std::borrow::Cow;
use std::ops::Range;

use sqlite3_parser::dialect::TokenType;
use sqlite3_parser::dialect::TokenType::{TK_COMMA, TK_DOT, TK_EOF, TK_ID, TK_LP, TK_RP, TK_SEMI, TK_VARIABLE};
use sqlite3_parser::lexer::Splitter as _;
use sqlite3_parser::lexer::sql::{Error, Tokenizer};

use crate::limits::{Budget, Reservation};
use ddb_model::{Failure, normalize_name};

/// The room for tokens at first, and up to which it doubles. Further tokens are counted, so that they take no more memory
/// than they need.
const FIRST_TOKENS: usize = 8 << 10;
const MAX_UNCOUNTED_TOKENS: usize = 64 << 10;

const NO_LINK: u32 = u32::MAX;

/// The byte ranges and kinds of the tokens in `text`, without spaces and comments. It goes on after an error.
pub(crate) fn lex(text: &str) -> impl Iterator<Item = (Range<usize>, Result<TokenType, Error>)> {
    let (mut at, mut tokenizer) = (0, Tokenizer::new());
    std::iter::from_fn(move || {
        loop {
            // For SQLite a byte order mark is a space.
            let rest = text[at..].trim_start_matches('\u{feff}');
            if rest.is_empty() {
                return None;
            }
            let (length, token) = match tokenizer.split(rest.as_bytes()) {
                Ok((token, length)) => (length, token.map(|(_, kind)| Ok(kind))),
                Err(error) if unterminated(&error).is_some() => (rest.len(), Some(Err(error))),
                Err(error) => {
                    let word = rest.bytes().take_while(|byte| byte.is_ascii_alphanumeric() || *byte == b'_');
                    (word.count().max(1), Some(Err(error)))
                }
            };
            let start = text.len() - rest.len();
            at = start + length;
            if let Some(token) = token {
                return Some((start..at, token));
            }
        }
    })
}

/// What is still open at the end of a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unterminated {
    /// A statement without its semicolon.
    Statement,
    /// A quoted text or name.
    Quote,
    /// A block comment.
    Comment,
}

fn unterminated(error: &Error) -> Option<Unterminated> {
    match error {
        Error::UnterminatedLiteral(_) | Error::UnterminatedBracket(_) => Some(Unterminated::Quote),
        Error::UnterminatedBlockComment(_) => Some(Unterminated::Comment),
        _ => None,
    }
}

/// Tells which semicolons end a statement, as the body of a trigger has its own.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Boundary {
    #[default]
    Start,
    Create,
    Plain,
    Body,
    BodySemicolon,
    BodyEnd,
}

impl Boundary {
    /// Takes the next token, and returns whether it ends a statement.
    pub(crate) fn advance(&mut self, kind: TokenType) -> bool {
        use TokenType::{TK_CREATE, TK_END, TK_TEMP, TK_TRIGGER};
        *self = match (*self, kind) {
            (Self::Body | Self::BodySemicolon, TK_SEMI) => Self::BodySemicolon,
            (_, TK_SEMI) => Self::Start,
            (Self::BodySemicolon, TK_END) => Self::BodyEnd,
            (Self::Start, TK_CREATE) | (Self::Create, TK_TEMP) => Self::Create,
            (Self::Create, TK_TRIGGER) | (Self::Body | Self::BodySemicolon | Self::BodyEnd, _) => Self::Body,
            _ => Self::Plain,
        };
        *self == Self::Start
    }
}

/// The position of the first semicolon that ends a statement.
///
/// # Errors
/// What is still open, and the position from which to search again once more lines are added.
pub fn find_semicolon(text: &str) -> Result<usize, (Unterminated, usize)> {
    let mut boundary = Boundary::default();
    let found = lex(text).find_map(|(range, token)| match token {
        Ok(kind) => boundary.advance(kind).then_some(Ok(range.start)),
        Err(error) => unterminated(&error).map(|what| Err((what, range.start))),
    });
    // A trigger has to be read from its beginning again.
    let resumes = matches!(boundary, Boundary::Start | Boundary::Plain);
    found
        .unwrap_or(Err((Unterminated::Statement, text.len())))
        .map_err(|(open, at)| (open, if resumes { at } else { 0 }))
}

/// The byte ranges of the tokens that are not quoted.
pub fn unquoted_tokens(text: &str) -> impl Iterator<Item = Range<usize>> {
    lex(text)
        .filter(|(range, token)| token.is_ok() && !text[range.start..].starts_with(['\'', '"', '`', '[']))
        .map(|(range, _)| range)
}

/// Each word and each quoted token without its quotes, as a name is stored. SQLite takes even a string for a table's name.
pub fn possible_names(text: &str) -> impl Iterator<Item = String> {
    let is_name = |token: &str, kind: TokenType| kind == TokenType::TK_STRING || is_word(token, kind);
    lex(text)
        .filter(move |(range, kind)| kind.as_ref().is_ok_and(|kind| is_name(&text[range.clone()], *kind)))
        .map(|(range, _)| normalize_name(&unquote(&text[range])).into_owned())
}

/// The text with its names in NFC, as those of tables and columns are stored. Texts and parameters stay as they are.
pub(crate) fn with_normalized_names(text: &str) -> Cow<'_, str> {
    if text.is_ascii() || normalize_name(text) == text {
        return text.into();
    }
    let (mut normalized, mut copied) = (String::with_capacity(text.len()), 0);
    for (range, _) in lex(text).filter(|(_, kind)| matches!(kind, Ok(TK_ID))) {
        normalized.extend([&text[copied..range.start], &normalize_name(&text[range.clone()])]);
        copied = range.end;
    }
    (normalized + &text[copied..]).into()
}

/// A name or text without its quotes.
pub(crate) fn unquote(token: &str) -> Cow<'_, str> {
    match token.as_bytes() {
        [b'[', .., b']'] => token[1..token.len() - 1].into(),
        [quote @ (b'"' | b'`' | b'\''), inner @ .., last] if last == quote => {
            let (text, single) = (&token[1..token.len() - 1], &token[..1]);
            if inner.contains(quote) { text.replace(&single.repeat(2), single).into() } else { text.into() }
        }
        _ => token.into(),
    }
}

/// Whether a token is an identifier or a keyword. SQLite takes many keywords for names.
pub(crate) fn is_word(token: &str, kind: TokenType) -> bool {
    kind == TK_ID || kind != TokenType::TK_BLOB && token.starts_with(|first: char| first.is_ascii_alphabetic())
}

struct Token {
    start: u32,
    end: u32,
    /// For `(`, the index of its `)`; for any other token, that of the innermost open `(`.
    link: u32,
    kind: TokenType,
}

/// The tokens of a text, by index. An index past either end gives an empty `TK_EOF`.
pub(crate) struct Tokens<'a> {
    pub(crate) source: &'a str,
    all: Vec<Token>,
    /// False if SQLite may read other tokens, as it does for `$name(…)`.
    pub(crate) is_reliable: bool,
    _memory: Reservation,
}

impl<'a> Tokens<'a> {
    /// Reads the valid tokens of `source`.
    ///
    /// # Errors
    /// The budget is used up.
    pub(crate) fn new(source: &'a str, budget: &Budget) -> Result<Tokens<'a>, Failure> {
        let most = source.len().min(FIRST_TOKENS);
        // A text that fits into the budget has positions of 32 bits.
        let mut memory = budget.reserve(source.len() + most * size_of::<Token>())?;
        let (mut all, mut open): (Vec<Token>, Vec<u32>) = (Vec::with_capacity(most), Vec::new());
        let mut is_reliable = true;
        for (range, token) in lex(source) {
            let Ok(kind) = token else {
                is_reliable = false;
                continue;
            };
            if all.len() == all.capacity() {
                let more =
                    if all.len() < MAX_UNCOUNTED_TOKENS { all.len() } else { lex(&source[range.start..]).count() };
                memory.grow(more * size_of::<Token>())?;
                all.reserve_exact(more);
            }
            let (index, mut link) = (all.len() as u32, open.last().copied().unwrap_or(NO_LINK));
            if kind == TK_LP {
                is_reliable &= all.last().is_none_or(|last| last.kind != TK_VARIABLE);
                open.push(index);
                link = NO_LINK;
            } else if let Some(opening) = open.pop_if(|_| kind == TK_RP) {
                all[opening as usize].link = index;
            }
            all.push(Token { start: range.start as u32, end: range.end as u32, link, kind });
        }
        Ok(Tokens { source, all, is_reliable, _memory: memory })
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    /// All indexes.
    pub(crate) fn indexes(&self) -> Range<usize> {
        0..self.len()
    }

    pub(crate) fn kind(&self, at: usize) -> TokenType {
        self.all.get(at).map_or(TK_EOF, |token| token.kind)
    }

    /// The kind of the token before `at`.
    pub(crate) fn previous(&self, at: usize) -> TokenType {
        self.kind(at.wrapping_sub(1))
    }

    /// The position of a token in the source.
    pub(crate) fn bytes(&self, at: usize) -> Range<usize> {
        let end = self.source.len();
        self.all.get(at).map_or(end..end, |token| token.start as usize..token.end as usize)
    }

    /// A token as written.
    pub(crate) fn text(&self, at: usize) -> &'a str {
        &self.source[self.bytes(at)]
    }

    /// A token without its quotes.
    pub(crate) fn name(&self, at: usize) -> Cow<'a, str> {
        unquote(self.text(at))
    }

    pub(crate) fn is_word(&self, at: usize) -> bool {
        is_word(self.text(at), self.kind(at))
    }

    pub(crate) fn begins_query(&self, at: usize) -> bool {
        matches!(self.kind(at), TokenType::TK_SELECT | TokenType::TK_VALUES | TokenType::TK_WITH)
    }

    /// Whether a token is one of these words, quoted or not, in any case.
    pub(crate) fn is_any(&self, at: usize, words: &[&str]) -> bool {
        self.is_word(at) && {
            let name = self.name(at);
            words.iter().any(|word| name.eq_ignore_ascii_case(word))
        }
    }

    /// The source from the first of these tokens to the last, with the spaces and comments between them.
    pub(crate) fn span(&self, range: Range<usize>) -> &'a str {
        if range.is_empty() { "" } else { &self.source[self.bytes(range.start).start..self.bytes(range.end - 1).end] }
    }

    /// The index after a token or, for `(`, after its `)`.
    pub(crate) fn after(&self, at: usize) -> usize {
        match self.all.get(at) {
            Some(token) if token.kind == TK_LP => (token.link as usize).saturating_add(1).min(self.len()),
            _ => at + 1,
        }
    }

    /// The `(` that encloses a token other than `(`; for `)`, the one that it closes.
    pub(crate) fn enclosing(&self, at: usize) -> Option<usize> {
        self.all.get(at).filter(|token| token.kind != TK_LP && token.link != NO_LINK).map(|token| token.link as usize)
    }

    /// The tokens between a `(` and its `)`; `None` for any other token.
    pub(crate) fn inside(&self, at: usize) -> Option<Range<usize>> {
        let token = self.all.get(at).filter(|token| token.kind == TK_LP && token.link != NO_LINK)?;
        Some(at + 1..token.link as usize)
    }

    /// These tokens without the parentheses around all of them.
    pub(crate) fn without_parentheses(&self, mut range: Range<usize>) -> Range<usize> {
        while let Some(inner) = self.inside(range.start).filter(|inner| inner.end + 1 == range.end) {
            range = inner;
        }
        range
    }

    /// The indexes in `range` that are not within parentheses, for which their `(` stands.
    pub(crate) fn top_level(&self, range: Range<usize>) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(range.start), |at| Some(self.after(*at))).take_while(move |at| *at < range.end)
    }

    /// The tokens of each statement, without its semicolon.
    pub(crate) fn statements(&self) -> impl Iterator<Item = Range<usize>> {
        let (mut boundary, mut start) = (Boundary::default(), 0);
        let ends = self.indexes().filter(move |at| boundary.advance(self.kind(*at))).chain([self.len()]);
        ends.map(move |end| std::mem::replace(&mut start, end + 1)..end)
    }

    /// The items of a list with commas.
    pub(crate) fn items(&self, range: Range<usize>) -> impl Iterator<Item = Range<usize>> {
        let Range { mut start, end } = range;
        let commas = self.top_level(range).filter(|at| self.kind(*at) == TK_COMMA);
        commas.chain([end]).map(move |end| std::mem::replace(&mut start, end + 1)..end)
    }

    /// The first token of the name that ends at `at`, with its table and schema.
    pub(crate) fn qualified_start(&self, at: usize) -> usize {
        (0..2).fold(at, |at, _| if at > 1 && self.previous(at) == TK_DOT { at - 2 } else { at })
    }

    /// The last token of the name that begins at `at`.
    pub(crate) fn qualified_end(&self, at: usize) -> usize {
        (0..2).fold(at, |at, _| if self.kind(at + 1) == TK_DOT { at + 2 } else { at })
    }

    /// The source with the selected words in double quotes put in backticks, where SQLite never takes them for texts.
    pub(crate) fn with_backticks(&self, is_selected: impl Fn(usize) -> bool) -> String {
        self.rewrite(self.len(), |at| {
            (self.text(at).starts_with('"') && is_selected(at))
                .then(|| format!("`{}`", self.name(at).replace('`', "``")))
        })
    }

    /// The source up to the token before `end`, with each token for which `replacement` has a text replaced.
    pub(crate) fn rewrite<T: AsRef<str>>(&self, end: usize, mut replacement: impl FnMut(usize) -> Option<T>) -> String {
        let (mut text, mut copied) = (String::with_capacity(self.source.len()), 0);
        for at in 0..end {
            if let Some(new) = replacement(at) {
                text.push_str(&self.source[copied..self.bytes(at).start]);
                text.push_str(new.as_ref());
                copied = self.bytes(at).end;
            }
        }
        text + &self.source[copied..self.bytes(end).start]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_split_outside_of_parentheses_quotes_and_comments() {
        let tokens = Tokens::new("f(a, (b)), ',' /* , */ || [,] -- ,\n, (c", &Budget::default()).unwrap();
        let items: Vec<&str> = tokens.items(tokens.indexes()).map(|item| tokens.span(item)).collect();
        assert_eq!(items, ["f(a, (b))", "',' /* , */ || [,]", "(c"]);
    }

    #[test]
    fn semicolons_are_found_after_invalid_tokens() {
        assert_eq!(find_semicolon("1a ! x'z;' {;"), Ok(12));
        assert_eq!(find_semicolon("a ';"), Err((Unterminated::Quote, 2)));
        assert_eq!(find_semicolon("a /* ;"), Err((Unterminated::Comment, 2)));
        assert_eq!(find_semicolon("a -- ;"), Err((Unterminated::Statement, 6)));
    }
}
