//! Splitting of CSV records into fields, for any separator.
//!
//! The crate `csv` cannot do this: there an unclosed quote takes the rest of the file, and null looks like `""`.

use std::borrow::Cow;

use memchr::{memchr, memchr_iter, memchr2, memchr3};

/// The most fields of a CSV record, as in a spreadsheet. A field of one byte takes up to 300 in memory.
pub const MAX_FIELDS: usize = 16_384;

/// The syntax of a CSV file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dialect {
    /// The separator between fields.
    pub separator: u8,
    /// Whether CR alone ends a line too, and spaces may stand around quotes. Otherwise both are text.
    pub lenient: bool,
    /// The escape character before a quote inside quotes, and before letters that mean a line break or a tab.
    pub escape: Option<u8>,
    /// Whether spaces around unquoted fields are left out, because the header has one after every separator.
    pub padded: bool,
    /// Whether quotes are ordinary characters.
    pub unquoted: bool,
}

/// A field, as positions in the record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Field {
    /// The start, after an opening quote.
    pub start: usize,
    /// The end, before a closing quote.
    pub end: usize,
    /// Whether it is quoted.
    pub quoted: bool,
    /// Whether it contains escape sequences.
    pub escaped: bool,
}

/// The result of searching for a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scan {
    /// The record is incomplete.
    Open,
    /// A complete record.
    Record {
        /// Its length in bytes, including the line end.
        length: usize,
        /// Its number of lines.
        lines: u64,
        /// Whether a node would split it into the same fields.
        strict: bool,
    },
    /// A quote is not closed, or text follows the closing one.
    Lost {
        /// The position of the opening quote.
        opens: usize,
        /// The position of the closing quote, if there is one.
        closes: Option<usize>,
    },
}

/// What follows a field.
enum Next {
    Field(usize),
    End(usize),
    Open,
    Text,
}

impl Dialect {
    /// The CSV that nodes write.
    pub const PLAIN: Dialect = Dialect { separator: b',', lenient: true, escape: None, padded: false, unquoted: false };

    /// The same as nodes read it, from a record without its line end.
    pub(super) const STRICT: Dialect = Dialect { lenient: false, ..Dialect::PLAIN };

    /// Searches for the record at the start of `text`, which is incomplete unless it has `ended`, and stores its
    /// fields, up to one more than `MAX_FIELDS`.
    pub fn scan(&self, text: &[u8], ended: bool, fields: &mut Vec<Field>) -> Scan {
        fields.clear();
        let (mut at, mut has_quotes) = (0, false);
        let mut strict = self.separator == b',' && !self.padded && !self.unquoted;
        loop {
            fields.truncate(MAX_FIELDS);
            let opens = at + self.spaces(&text[at..]);
            let next = if text.get(opens) == Some(&b'"') && !self.unquoted {
                let Some((field, closes)) = self.quoted(text, opens, ended) else {
                    return if ended { Scan::Lost { opens, closes: None } } else { Scan::Open };
                };
                has_quotes = true;
                strict &= opens == at && !(field.escaped && self.escape.is_some());
                fields.push(field);
                let behind = closes + self.spaces(&text[closes..]);
                strict &= behind == closes;
                match self.behind(text, behind, ended) {
                    Next::Text => return Scan::Lost { opens, closes: Some(closes) },
                    next => next,
                }
            } else {
                let end = match self.lenient {
                    true => memchr3(self.separator, b'\r', b'\n', &text[at..]),
                    false => memchr(self.separator, &text[at..]),
                };
                let end = end.map_or(text.len(), |length| at + length);
                let next = self.behind(text, end, ended);
                let (start, end) = self.unpadded(text, at, end);
                // `\N` is null, not an escaped N.
                let escaped = |escape| memchr(escape, &text[start..end]).is_some() && text[start..end] != *b"\\N";
                let escaped = self.escape.is_some_and(escaped);
                strict &= !escaped;
                fields.push(Field { start, end, quoted: false, escaped });
                next
            };
            match next {
                Next::Field(start) => at = start,
                Next::End(length) => {
                    let record = &text[..length];
                    let lines = if has_quotes { count_lines(record) } else { 1 };
                    strict &= !record.ends_with(b"\r") && !record.ends_with(b"\r\r\n");
                    return Scan::Record { length, lines, strict };
                }
                Next::Open | Next::Text => return Scan::Open,
            }
        }
    }

    /// How many spaces at the start of `text` may stand before or after a quote.
    fn spaces(&self, text: &[u8]) -> usize {
        if self.lenient && self.separator != b' ' { text.iter().take_while(|byte| **byte == b' ').count() } else { 0 }
    }

    /// What is at `at`, after the end of a field.
    fn behind(&self, text: &[u8], at: usize, ended: bool) -> Next {
        match text.get(at) {
            Some(byte) if *byte == self.separator => Next::Field(at + 1),
            Some(b'\r' | b'\n') if self.lenient => {
                let after = at + line_end_length(&text[at..]);
                // A LF may still follow.
                if after == text.len() && text.ends_with(b"\r") && !ended { Next::Open } else { Next::End(after) }
            }
            None if ended => Next::End(at),
            None => Next::Open,
            Some(_) => Next::Text,
        }
    }

    /// An unquoted field without the spaces around it, if they are padding.
    fn unpadded(&self, text: &[u8], start: usize, end: usize) -> (usize, usize) {
        if !self.padded {
            return (start, end);
        }
        let start = start + text[start..end].iter().take_while(|byte| **byte == b' ').count();
        (start, end - text[start..end].iter().rev().take_while(|byte| **byte == b' ').count())
    }

    /// The field whose opening quote is at `opens`, and the position after it; `None` if it is not closed.
    fn quoted(&self, text: &[u8], opens: usize, ended: bool) -> Option<(Field, usize)> {
        let start = opens + 1;
        let (mut at, mut escaped) = (start, false);
        loop {
            let rest = text.get(at..)?;
            at += match self.escape {
                Some(escape) => memchr2(b'"', escape, rest)?,
                None => memchr(b'"', rest)?,
            };
            let next = text.get(at + 1);
            if text[at] != b'"' || next == Some(&b'"') {
                (at, escaped) = (at + 2, true);
            } else if next.is_none() && !ended {
                return None;
            } else {
                return Some((Field { start, end: at, quoted: true, escaped }, at + 1));
            }
        }
    }

    /// Whether a field may contain escaped line breaks or tabs although no escape character was given. ddb, MySQL and
    /// PostgreSQL write them in tab-separated files.
    pub fn may_hide_breaks(&self, text: &str) -> bool {
        let hidden = |pair: &[u8]| matches!(pair, [b'\\', b'n' | b't' | b'r' | b'\\']);
        self.separator == b'\t' && self.escape.is_none() && text.as_bytes().windows(2).any(hidden)
    }

    /// The text of a field of `record`.
    pub fn text<'a>(&self, record: &'a str, field: &Field) -> Cow<'a, str> {
        let raw = &record[field.start..field.end];
        if field.escaped { self.unescaped(raw, field.quoted).into() } else { raw.into() }
    }

    /// Resolves the escape sequences of a field, including longer ones such as `\u{1b}`.
    pub fn unescaped(&self, text: &str, quoted: bool) -> String {
        let mut out = String::with_capacity(text.len());
        let mut chars = text.chars();
        while let Some(c) = chars.next() {
            let two = quoted && c == '"' || self.escape.is_some_and(|escape| c == char::from(escape));
            match two.then(|| chars.next()).flatten() {
                // As MySQL writes them.
                Some('n') if c == '\\' => out.push('\n'),
                Some('t') if c == '\\' => out.push('\t'),
                Some('r') if c == '\\' => out.push('\r'),
                Some('u') if c == '\\' => match code(chars.as_str()) {
                    Some((character, rest)) => {
                        out.push(character);
                        chars = rest.chars();
                    }
                    None => out.push('u'),
                },
                Some(second) => out.push(second),
                None => out.push(c),
            }
        }
        out
    }
}

/// The length of the line end at the start of `text`: LF, CR or both. Some programs on Windows write CR twice.
fn line_end_length(text: &[u8]) -> usize {
    match text {
        [b'\r', b'\r', b'\n', ..] => 3,
        [b'\r', b'\n', ..] | [b'\r', b'\r'] => 2,
        _ => 1,
    }
}

/// The length of the first line of `text`, including its end.
pub fn line_length(text: &[u8]) -> usize {
    memchr2(b'\r', b'\n', text).map_or(text.len(), |at| at + line_end_length(&text[at..]))
}

/// The number of lines in a record. Within quotes, only line ends like its own count.
pub fn count_lines(record: &[u8]) -> u64 {
    let end = if record.ends_with(b"\r") { b'\r' } else { b'\n' };
    memchr_iter(end, record).count() as u64 + u64::from(record.last() != Some(&end))
}

/// The character whose code in braces is at the start of `text`, and the rest.
fn code(text: &str) -> Option<(char, &str)> {
    let (digits, rest) = text.strip_prefix('{')?.split_once('}')?;
    Some((char::from_u32(u32::from_str_radix(digits, 16).ok()?)?, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cut(dialect: Dialect, text: &str) -> Vec<Vec<String>> {
        let (mut records, mut fields, mut rest) = (Vec::new(), Vec::new(), text);
        while !rest.is_empty() {
            let Scan::Record { length, .. } = dialect.scan(rest.as_bytes(), true, &mut fields) else {
                panic!("no record: {rest:?}")
            };
            records.push(fields.iter().map(|field| dialect.text(rest, field).into()).collect());
            rest = &rest[length..];
        }
        records
    }

    #[test]
    fn records_are_cut_whatever_stands_between_and_around_fields() {
        let plain = Dialect::PLAIN;
        let semicolon = Dialect { separator: b';', ..plain };
        let backslash = Dialect { escape: Some(b'\\'), ..plain };
        let padded = Dialect { padded: true, ..plain };
        let spaced = Dialect { separator: b' ', ..plain };
        for (dialect, text, wanted) in [
            (plain, "a,b\n1,\"x\ny\"\r\n,\n", &[&["a", "b"][..], &["1", "x\ny"], &["", ""]][..]),
            (plain, "1, \"An, n\" ,5\" pipe\n", &[&["1", "An, n", "5\" pipe"]]),
            (plain, "\"he said \"\"no\"\"\"", &[&["he said \"no\""]]),
            (plain, "a,b\r\r\n1,\"x\"\r\r\n\r\r\n2,y\r", &[&["a", "b"], &["1", "x"], &[""], &["2", "y"]]),
            (padded, "1, a b ,c\r\n2, \" x\" ,  \n", &[&["1", "a b", "c"], &["2", " x", ""]]),
            (semicolon, "a;b,c\n\"x;y\";z", &[&["a", "b,c"], &["x;y", "z"]]),
            (plain, "a,b\r1,\"x\ry\"\r", &[&["a", "b"], &["1", "x\ry"]]),
            (plain, "1\r2\n3\r\n\r4", &[&["1"], &["2"], &["3"], &[""], &["4"]]),
            (Dialect::STRICT, "a\rb, \"c\" ,\"d\"", &[&["a\rb", " \"c\" ", "d"]]),
            (spaced, "\"a b\" c\n1 \"d\"\n", &[&["a b", "c"], &["1", "d"]]),
            (backslash, "a\\nb,5\" \\u{e9}\\\\,\\N\n", &[&["a\nb", "5\" é\\", "\\N"]]),
            (backslash, "1,\"5\\\" pipe\",\"a\\\\\"\n", &[&["1", "5\" pipe", "a\\"]]),
        ] {
            assert_eq!(cut(dialect, text), wanted, "{text:?}");
        }
    }

    #[test]
    fn a_record_with_too_many_fields_takes_bounded_memory() {
        let records = cut(Dialect::PLAIN, &format!("{}\na,b\n", ",".repeat(MAX_FIELDS + 9)));
        assert_eq!(records.iter().map(Vec::len).collect::<Vec<_>>(), [MAX_FIELDS + 1, 2]);
    }

    #[test]
    fn a_record_is_waited_for_and_a_lost_quote_is_named() {
        let mut fields = Vec::new();
        let text = b"1,\"x\ny\",\"\"\r\n";
        for end in 0..text.len() {
            assert_eq!(Dialect::PLAIN.scan(&text[..end], false, &mut fields), Scan::Open, "{end}");
        }
        let whole = Scan::Record { length: text.len(), lines: 2, strict: true };
        assert_eq!(Dialect::PLAIN.scan(text, false, &mut fields), whole);
        for (text, opens, closes) in [("2,\"Bob\n3,Cy\n", 2, None), ("2,\"Bob\n3,\"Cy\"\n", 2, Some(10))] {
            assert_eq!(Dialect::PLAIN.scan(text.as_bytes(), true, &mut fields), Scan::Lost { opens, closes });
        }
    }
}
