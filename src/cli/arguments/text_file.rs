//! Reading small text files named on the command line, with `-` for stdin.

use std::io::{self, Read as _};
use std::path::Path;

use crate::error::{CliError, unreadable};
use ddb_model::{NotText, TextDecoder, file_text, with_line_ends};

/// The exact text of a file, without a byte-order mark.
///
/// # Errors
/// The file cannot be read, or is not text.
pub(crate) fn exact(file: &str) -> Result<String, TextError> {
    file_text(&bytes(file)?).map_err(TextError::NotText)
}

/// The text of a file that is never stdin.
///
/// # Errors
/// As `exact`.
pub(crate) fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    file_text(&std::fs::read(path)?).map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why.to_string()))
}

/// The bytes of a file.
///
/// # Errors
/// It cannot be read.
pub(crate) fn bytes(file: &str) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if file == "-" { io::stdin().read_to_end(&mut bytes).map(|_| bytes) } else { std::fs::read(file) }
}

/// The text of a file that is processed line by line.
///
/// # Errors
/// As `exact`.
pub(crate) fn lines(file: &str) -> Result<String, CliError> {
    exact(file).map(with_line_ends).map_err(|error| error.error_for(file))
}

/// Why reading a text failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TextError {
    /// The file cannot be read.
    #[error(transparent)]
    Unreadable(#[from] io::Error),
    /// It is not text.
    #[error("{0}")]
    NotText(NotText),
}

impl TextError {
    /// The error for a file with this name.
    pub(crate) fn error_for(&self, file: &str) -> CliError {
        match self {
            TextError::Unreadable(error) => unreadable(file, error),
            TextError::NotText(why) => CliError::Usage { message: format!("{file}: {why}"), hint: None },
        }
    }
}

/// The lines of a text file, as they arrive.
pub(crate) struct Lines<R> {
    read: R,
    decoder: TextDecoder,
    /// Decoded text, and how much of it was returned.
    text: String,
    at: usize,
    /// The number of lines so far.
    count: usize,
}

impl<R: FnMut(&mut Vec<u8>) -> io::Result<usize>> Lines<R> {
    /// The lines of a file, each with its LF. `read` appends the bytes up to the next LF.
    pub(crate) fn new(read: R) -> Lines<R> {
        Lines { read, decoder: TextDecoder::default(), text: String::new(), at: 0, count: 0 }
    }

    /// Appends the next line to `text` and returns whether there was one.
    ///
    /// # Errors
    /// The file cannot be read, or is not text.
    pub(crate) fn next(&mut self, text: &mut String) -> Result<bool, TextError> {
        let mut searched = 0;
        while !self.text[self.at + searched..].contains('\n') && !self.decoder.has_ended() {
            self.text.drain(..std::mem::take(&mut self.at));
            searched = self.text.len();
            let mut bytes = Vec::new();
            let is_last = (self.read)(&mut bytes)? == 0;
            let decoded = self.decoder.decode(&mut bytes.as_slice(), is_last, &mut self.text);
            decoded.map_err(|why| TextError::NotText(NotText { line: why.line + self.count, ..why }))?;
            if is_last && self.count == 0 {
                (self.text, searched) = (with_line_ends(std::mem::take(&mut self.text)), 0);
            }
        }
        let Some(line) = self.text[self.at..].split_inclusive('\n').next() else { return Ok(false) };
        // Concatenated files may have a byte-order mark each.
        text.push_str(line.strip_prefix('\u{feff}').unwrap_or(line));
        self.at += line.len();
        self.count += 1;
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use std::io::BufRead as _;

    use super::*;

    fn lines(mut file: &[u8]) -> Result<Vec<String>, String> {
        let mut lines = Lines::new(|bytes: &mut Vec<u8>| file.read_until(b'\n', bytes));
        let mut all = Vec::new();
        loop {
            let mut line = String::new();
            match lines.next(&mut line) {
                Ok(true) => all.push(line),
                Ok(false) => return Ok(all),
                Err(error) => return Err(error.error_for("f").to_string()),
            }
        }
    }

    #[test]
    fn lines_come_one_by_one_and_a_bad_one_is_named() {
        assert_eq!(lines(b"\xef\xbb\xbfa\r\nb"), Ok(vec!["a\r\n".into(), "b".into()]));
        assert_eq!(lines(b"\xff\xfea\0\n\0b\0"), Ok(vec!["a\n".into(), "b".into()]));
        assert_eq!(lines(b"\xfe\xff\x4e\n\0a\0\n"), Ok(vec!["上a\n".into()]));
        assert_eq!(lines(b"a\rb\r"), Ok(vec!["a\n".into(), "b\n".into()]));
        assert_eq!(lines(b"a\nJos\xe9\n"), Err("f: line 2, column 4: it is not UTF-8; save the file as UTF-8".into()));
    }
}
