//! The output of reading a file: clean lines with their line numbers, and the errors of the others.

use ddb_model::Failure;
use ddb_protocol::{BadLine, LineFormat};

/// Clean lines for a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Clean {
    /// The lines; for CSV without the header.
    pub bytes: Vec<u8>,
    /// The line number of the first of them in the file.
    pub first_line: u64,
    /// The errors of unreadable lines, by line number.
    pub refused: Vec<(u64, Failure)>,
}

/// Collects clean lines.
pub(super) struct Output {
    format: LineFormat,
    pub(super) bytes: Vec<u8>,
    /// The number of the first line, and of the next.
    first: u64,
    next: u64,
    refused: Vec<(u64, Failure)>,
    /// The total number of unreadable lines.
    pub(super) bad: usize,
}

/// An import ends when there are more bad lines than this.
pub(super) const MOST_BAD: usize = 1_000;

impl Output {
    pub(super) fn new(format: LineFormat) -> Output {
        Output { format, bytes: Vec::new(), first: 1, next: 1, refused: Vec::new(), bad: 0 }
    }

    /// Prepares the next row to have this line number, by adding empty lines for those left out. Returns its actual
    /// number, which is higher if earlier values contain line breaks that are not line ends in the file.
    pub(super) fn begin(&mut self, line: u64) -> u64 {
        if self.bytes.is_empty() {
            (self.first, self.next) = (line, line);
        }
        let missing = line.saturating_sub(self.next);
        self.bytes.extend(std::iter::repeat_n(b'\n', missing as usize));
        self.next += missing;
        self.next
    }

    /// Counts appended lines.
    pub(super) fn wrote(&mut self, lines: u64) {
        self.next += lines;
    }

    /// Appends a line that every node refuses, in place of an unreadable one.
    pub(super) fn refuse(&mut self, line: u64, failure: Failure) {
        let line = self.begin(line);
        // Text after a closing quote, and invalid JSON.
        self.bytes.extend_from_slice(if self.format == LineFormat::Csv { b"\"\"!\n" } else { b"!\n" });
        self.next += 1;
        self.note(line, failure);
    }

    /// Records an error of a line that was appended.
    pub(super) fn note(&mut self, line: u64, failure: Failure) {
        self.bad += 1;
        self.refused.push((line, failure));
    }

    /// Returns everything collected.
    pub(super) fn take(&mut self) -> Clean {
        let (bytes, refused) = (std::mem::take(&mut self.bytes), std::mem::take(&mut self.refused));
        Clean { bytes, first_line: self.first, refused }
    }
}

/// Replaces a node's message about a rejected line by the reader's, with its hint.
pub fn explain(bad: &mut BadLine, refused: &[(u64, Failure)]) {
    if let Some((_, own)) = refused.iter().find(|(line, _)| *line == bad.line) {
        bad.code = own.code.as_str().into();
        bad.message = own.hint.as_ref().map_or(own.message.clone(), |hint| format!("{} ({hint})", own.message));
    }
}

/// Replaces a node's message about a clean line by the reader's; `unit` is the name of a row in messages.
pub fn worded(mut failure: Failure, refused: &[(u64, Failure)], unit: &str) -> Failure {
    if let Some((line, _)) = failure.line()
        && let Some((_, own)) = refused.iter().find(|(number, _)| *number == line)
    {
        failure = failure.with_cause(&format!("line {line}: {}", own.message));
        (failure.code, failure.detail) = (own.code, own.detail.clone());
        failure.hint = own.hint.clone().or(failure.hint);
    }
    failure.with_unit(unit)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_model::Code;

    #[test]
    fn lines_keep_their_numbers_and_reasons() {
        let mut out = Output::new(LineFormat::Csv);
        out.begin(3);
        out.bytes.extend_from_slice(b"1,a\n");
        out.wrote(1);
        out.refuse(6, Failure::new(Code::BadLine, "a quote is not closed").hint("close it"));
        let clean = out.take();
        assert_eq!((clean.first_line, clean.bytes.as_slice()), (3, &b"1,a\n\n\n\"\"!\n"[..]));
        let said = Failure::new(Code::BadLine, "text follows").at_line(6).not_imported_from(3);
        let said = worded(said, &clean.refused, "line");
        assert_eq!(said.message, "line 6: a quote is not closed; lines from 3 on were not imported");
        assert_eq!(said.hint.as_deref(), Some("close it"));
        let other = Failure::new(Code::RowExists, "row \"1\" already exists").at_line(3).not_imported_from(3);
        let other = worded(other, &clean.refused, "object");
        assert_eq!(other.message, "object 3: row \"1\" already exists; objects from 3 on were not imported");
    }
}
