//! Splits SQL of any length into statements, while it is read.

use std::io::Read;

use crate::text::{Boundary, lex};
use ddb_model::{Code, Failure, TextDecoder};

/// The least that is read at a time.
const READ_BYTES: usize = 256 << 10;
/// The longest statement. SQLite needs many times as much memory for it.
const MAX_STATEMENT_BYTES: usize = 16 << 20;

/// The statements of a source.
pub(super) struct Splitter<'r> {
    source: &'r mut dyn Read,
    decoder: TextDecoder,
    /// The text that was read.
    text: String,
    /// The position and the line of the text that is not returned yet.
    at: usize,
    line: u64,
}

impl<'r> Splitter<'r> {
    pub(super) fn new(source: &'r mut dyn Read) -> Splitter<'r> {
        Splitter { source, decoder: TextDecoder::default(), text: String::new(), at: 0, line: 1 }
    }

    /// The beginning of the source. It is asked for before the first statement.
    pub(super) fn head(&mut self) -> Result<&str, Failure> {
        self.read_more().map(|()| self.text.as_str())
    }

    /// The next statement, from its first token to its semicolon, after the line on which it begins.
    pub(super) fn next(&mut self) -> Result<Option<(u64, &str)>, Failure> {
        let (start, end) = loop {
            match find_statement(&self.text[self.at..]) {
                (Some(start), Some(end)) => break (start, end),
                (Some(start), None) if self.decoder.has_ended() => break (start, self.text.len() - self.at),
                (None, _) if self.decoder.has_ended() => return Ok(None),
                _ => self.read_more()?,
            }
        };
        let lines = |text: &str| memchr::memchr_iter(b'\n', text.as_bytes()).count() as u64;
        let rest = &self.text[self.at..];
        let line = self.line + lines(&rest[..start]);
        (self.at, self.line) = (self.at + end, line + lines(&rest[start..end]));
        Ok(Some((line, &rest[start..end])))
    }

    /// Reads as much again as is waiting, so that a long statement is searched only a few times.
    fn read_more(&mut self) -> Result<(), Failure> {
        self.text.drain(..std::mem::take(&mut self.at));
        let bad = |message: String| Failure::new(Code::BadLine, message).at_line(self.line);
        if self.text.len() > MAX_STATEMENT_BYTES {
            return Err(bad("a statement is longer than 16 MiB, or a quote is not closed".into()));
        }
        let wanted = self.text.len().max(READ_BYTES) as u64;
        let mut bytes = Vec::new();
        self.source
            .take(wanted)
            .read_to_end(&mut bytes)
            .map_err(|error| bad(format!("the rest cannot be read: {error}")))?;
        self.decoder.decode(&mut bytes.as_slice(), bytes.is_empty(), &mut self.text).map_err(|why| {
            Failure::new(Code::BadLine, format!("it is not {}", why.encoding))
                .at_line(self.line + why.line as u64 - 1)
                .hint("convert it first, as with iconv -t UTF-8")
        })
    }
}

/// Where the first statement begins and ends, as far as the text tells. The body of a trigger has semicolons of its own.
fn find_statement(text: &str) -> (Option<usize>, Option<usize>) {
    let (mut start, mut boundary) = (None, Boundary::default());
    for (range, kind) in lex(text) {
        match kind.is_ok_and(|kind| boundary.advance(kind)) {
            true if start.is_some() => return (start, Some(range.end)),
            true => {}
            false => start = start.or(Some(range.start)),
        }
    }
    (start, None)
}
