//! Files of objects that each have an array of rows inside, as the pages of an API do. Finds that array, and skips what
//! is around it.

use super::entries::{Entry, value_end};
use ddb_model::{Code, Failure, excerpt};

/// The position of a reader among the pages of a file.
pub(super) struct Pages {
    /// The name of the array, or the path to it.
    path: String,
    /// How many objects and arrays are open, apart from the array of rows.
    depth: usize,
    has_begun: bool,
}

/// How far the text outside the arrays was read.
pub(super) enum Skipped {
    /// The next array of rows begins at this byte.
    ToRows(usize),
    /// This many bytes, which may be none.
    Bytes(usize),
}

/// Why an object has no such entry.
enum Missing {
    /// The object is incomplete.
    Yet,
    Certainly,
}

impl Pages {
    pub(crate) fn new(path: &str) -> Pages {
        Pages { path: path.into(), depth: 0, has_begun: false }
    }

    /// Reads what is outside the arrays of rows. `is_full` says that `text` may grow no more.
    ///
    /// # Errors
    /// A page has no such array, or is incomplete.
    pub(crate) fn skip(&mut self, text: &[u8], ended: bool, is_full: bool) -> Result<Skipped, Failure> {
        let blank = text.len() - text.trim_ascii_start().len();
        let bytes = if self.depth > 0 { self.close(text) } else { blank };
        if bytes > 0 || text.is_empty() && self.depth == 0 && (self.has_begun || !ended) {
            return Ok(Skipped::Bytes(bytes));
        }
        let found = if self.depth > 0 { Err(Missing::Yet) } else { self.find_rows(text, ended || is_full) };
        let (path, bad) = (excerpt(&self.path, 80), |message: String| Err(Failure::new(Code::BadLine, message)));
        match found {
            Ok((at, depth)) => {
                (self.depth, self.has_begun) = (depth, true);
                Ok(Skipped::ToRows(at))
            }
            Err(Missing::Yet) if ended => bad("an object is not closed: the file may have been cut off".into()),
            Err(Missing::Yet) if is_full => bad(format!("too much stands before or after the array \"{path}\"")),
            Err(Missing::Yet) => Ok(Skipped::Bytes(0)),
            Err(Missing::Certainly) if self.has_begun => bad(format!("this page has no array \"{path}\"")),
            Err(Missing::Certainly) => bad(format!("the file is not an object with an array \"{path}\"")),
        }
    }

    /// The start of the array in the page that `text` begins with, and the number of objects around it. A key with the
    /// very name wins, as far as the page can be searched for it.
    fn find_rows(&self, text: &[u8], is_final: bool) -> Result<(usize, usize), Missing> {
        let array = |at: usize| match text.get(at) {
            Some(b'[') => Ok(at),
            _ => Err(Missing::Certainly),
        };
        match find_entry(text, 0, &self.path).and_then(array) {
            Err(Missing::Yet) if !is_final => Err(Missing::Yet),
            Err(_) if self.path.contains('.') => {
                let at = self.path.split('.').try_fold(0, |at, name| find_entry(text, at, name))?;
                Ok((array(at)?, self.path.split('.').count()))
            }
            found => Ok((found?, 1)),
        }
    }

    /// Reads up to the end of the page, or of the last complete token. Returns the number of bytes.
    fn close(&mut self, text: &[u8]) -> usize {
        let mut at = 0;
        while self.depth > 0 && at < text.len() {
            match text[at] {
                b'"' => match value_end(text, at) {
                    Some(end) => at = end - 1,
                    None => break,
                },
                b'{' | b'[' => self.depth += 1,
                b'}' | b']' => self.depth -= 1,
                _ => {}
            }
            at += 1;
        }
        at
    }
}

/// The start of the value with this name in the object that begins at `start`.
fn find_entry(text: &[u8], start: usize, name: &str) -> Result<usize, Missing> {
    if text.get(start) != Some(&b'{') {
        return Err(Missing::Certainly);
    }
    let mut at = start + 1;
    while !text[at..].trim_ascii_start().starts_with(b"}") {
        let (key, value) = Entry::value(text, at).filter(|(_, value)| *value < text.len()).ok_or(Missing::Yet)?;
        if &text[key] == name.as_bytes() {
            return Ok(value);
        }
        at = value_end(text, value).filter(|end| *end < text.len()).ok_or(Missing::Yet)?;
    }
    Err(Missing::Certainly)
}
