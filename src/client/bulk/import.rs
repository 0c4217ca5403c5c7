//! Imports: a file is sent in pieces. Each piece is one request with its own idempotency key, so it can be sent again
//! to any node and takes effect once.

use std::io::{self, ErrorKind, Read};
use std::time::Duration;

use bytes::Bytes;
use reqwest::Method;

use crate::Client;
use crate::error::ClientError;
use crate::methods::read;
use crate::transport::Request;
use ddb_ingest::{Reader, explain, plain_word, worded};
use ddb_model::{Code, ColumnProfile, ColumnType, Detail, Failure, OnConflict};
use ddb_protocol::{Imported, LineFormat, encode_segment, table_path};

/// The approximate size of a piece.
const PIECE_BYTES: usize = 4 << 20;

/// How much of the file is read at a time.
const READ_BYTES: usize = 256 << 10;

/// Proxies refuse long headers. Without this one, each piece takes its own sample.
const MAX_FORMATS_BYTES: usize = 4 << 10;

/// The hint if numbers or booleans are in quotes.
const QUOTED: &str =
    "in JSON \"7\" is text, and in CSV it becomes a number: ddb export TABLE -o csv | ddb import TABLE -";

/// The hint if another value does not fit, such as an integer with more digits than a float has.
const ROUNDED: &str = "--type COLUMN:any, when the table is created, takes values of every type with all digits";

/// How long a node may be silent about a piece before another is tried in parallel: longer than for one write, as a
/// piece has thousands of rows.
const HEDGE_AFTER: Duration = Duration::from_secs(10);

/// The target and the options of an import.
#[derive(Clone, Debug)]
pub struct Import {
    /// The table.
    pub table: String,
    /// How existing rows are treated.
    pub on_conflict: OnConflict,
    /// The column with the row id, if it is not `id` or `row_id`.
    pub id: Option<String>,
    /// The prefix of generated ids, for rows without an id; `None` refuses such rows.
    pub generate_ids: Option<String>,
    /// Whether rows without an id get a new one from the cluster.
    pub append: bool,
    /// How many bad lines may be left out.
    pub max_errors: usize,
    /// Whether to only check the rows.
    pub dry_run: bool,
    /// The replacement that receives the rows instead of the table.
    pub replacement: Option<String>,
}

impl Client {
    /// Imports one piece of a file.
    ///
    /// # Errors
    /// As every call; the error of a bad line includes its number. Earlier lines may have been imported.
    pub async fn import(&self, import: &Import, piece: Piece) -> Result<Imported, ClientError> {
        self.import_with_profiles(import, piece, &[]).await
    }

    /// As `import`, in the formats of these columns, so that all pieces get the same spelling.
    ///
    /// # Errors
    /// As `import`.
    #[doc(hidden)]
    pub async fn import_with_profiles(
        &self,
        import: &Import,
        piece: Piece,
        profiles: &[ColumnProfile],
    ) -> Result<Imported, ClientError> {
        let path = format!("{}/import", table_path(&import.table)?);
        let mut request = Request::write(Method::POST, path, Vec::new())
            .param("format", piece.format.as_str())
            .param("on_conflict", import.on_conflict.as_str())
            .param("first_line", &piece.first_line.to_string());
        if let Some(id) = &import.id {
            request = request.param("id", id);
        }
        if let Some(prefix) = &import.generate_ids {
            request = request.param("generate_ids", prefix);
        }
        if import.append {
            request = request.param("append", "true");
        }
        if import.max_errors > 0 {
            request = request.param("max_errors", &import.max_errors.to_string());
        }
        if let Some(replacement) = &import.replacement {
            request = request.param("replacement", replacement);
        }
        if import.dry_run {
            request = request.param("dry_run", "true");
        }
        if let Some(formats) = formats_header(profiles) {
            request = request.header("ddb-formats", formats);
        }
        let kind = match piece.format {
            LineFormat::Csv => "text/csv",
            LineFormat::Jsonl => "application/x-ndjson",
        };
        request = request.header("content-type", kind.into());
        request.body = piece.body.clone();
        let answer = self.patient(HEDGE_AFTER).call(&request).await;
        match answer {
            Ok(answer) => {
                let mut imported: Imported = read(&request, &answer)?;
                imported.command = answer.command;
                for bad in &mut imported.rejected {
                    explain(bad, &piece.refused);
                }
                Ok(imported)
            }
            Err(ClientError::Failed { failure, write, tried }) => {
                let mut failure = worded(failure, &piece.refused, piece.unit);
                // For a workbook, whose values were converted, the hint does not apply.
                if failure.code == Code::TypeMismatch && piece.format == LineFormat::Jsonl && piece.unit != "row" {
                    failure.hint = failure.hint.take().or_else(|| json_hint(&failure));
                }
                Err(ClientError::Failed { failure, write, tried })
            }
            Err(other) => Err(other),
        }
    }
}

fn formats_header(profiles: &[ColumnProfile]) -> Option<String> {
    let pair = |profile: &ColumnProfile| Some(format!("{}={}", encode_segment(&profile.name), profile.format?));
    let header = profiles.iter().filter_map(pair).collect::<Vec<_>>().join(";") + ";";
    (!profiles.is_empty() && header.len() <= MAX_FORMATS_BYTES).then_some(header)
}

/// The hint for a value in JSON that does not fit its column.
fn json_hint(failure: &Failure) -> Option<String> {
    match failure.detail() {
        Some(Detail::TypeMismatch { column_type: time @ (ColumnType::Timestamp | ColumnType::Date), .. }) => {
            Some(format!("the column holds {}; --dates gives the format of others", time.about()))
        }
        Some(Detail::TypeMismatch { column_type, text: Some(text) }) => {
            (!text.is_empty() && plain_word(text, *column_type).is_ok()).then(|| QUOTED.into())
        }
        _ => Some(ROUNDED.into()),
    }
}

/// Complete lines of a file that every node accepts, without the header of CSV.
#[derive(Debug, PartialEq, Eq)]
pub struct Piece {
    /// The lines.
    pub body: Bytes,
    /// Their format.
    pub format: LineFormat,
    /// The line number of the first line, not counting the header.
    pub first_line: u64,
    /// The errors of lines among them that no node will accept.
    pub refused: Vec<(u64, Failure)>,
    /// The name of a row in messages.
    pub unit: &'static str,
}

/// Why there is no next piece.
#[derive(Debug, thiserror::Error)]
pub enum PieceError {
    /// The file cannot be read.
    #[error(transparent)]
    Unreadable(#[from] io::Error),
    /// Its contents cannot be parsed.
    #[error(transparent)]
    Refused(#[from] Failure),
}

/// Splits a file into pieces.
pub struct Pieces<R> {
    source: R,
    reader: Reader,
    buffer: Vec<u8>,
    size: usize,
    ended: bool,
    begun: bool,
    follows: bool,
}

impl<R: Read> Pieces<R> {
    /// The pieces of `source`, as parsed by `reader`. There is always at least one, which may be empty.
    pub fn new(source: R, reader: Reader) -> Pieces<R> {
        Pieces {
            source,
            reader,
            buffer: vec![0; READ_BYTES],
            size: PIECE_BYTES,
            ended: false,
            begun: false,
            follows: false,
        }
    }

    /// If it `follows`, a read that times out ends a piece after its last whole record.
    #[doc(hidden)]
    #[must_use]
    pub fn following(self, follows: bool) -> Pieces<R> {
        Pieces { follows, ..self }
    }

    /// The next piece; `None` after the last.
    ///
    /// # Errors
    /// The source cannot be read, or does not contain rows.
    pub fn next_piece(&mut self) -> Result<Option<Piece>, PieceError> {
        while !self.ended && self.reader.ready() < self.size {
            let got = match self.source.read(&mut self.buffer) {
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(error) if error.kind() == ErrorKind::TimedOut && self.follows => {
                    self.reader.flush()?;
                    self.ended = self.reader.is_stopped();
                    if self.reader.ready() > 0 {
                        break;
                    }
                    continue;
                }
                other => other?,
            };
            self.reader.push(&self.buffer[..got])?;
            self.ended = got == 0 || self.reader.is_stopped();
        }
        if let Some(failure) = self.reader.stopped() {
            return Err(failure.clone().into());
        }
        if self.reader.ready() == 0 && self.begun {
            return Ok(None);
        }
        self.begun = true;
        let clean = self.reader.take();
        let head = self.reader.head();
        let body = if head.is_empty() { clean.bytes.into() } else { [head, &clean.bytes].concat().into() };
        Ok(Some(Piece {
            body,
            format: self.reader.format().unwrap_or(LineFormat::Jsonl),
            first_line: clean.first_line,
            refused: clean.refused,
            unit: self.reader.unit(),
        }))
    }

    /// Whether the file has no column for the row id; known once its beginning was read.
    pub fn lacks_id(&self) -> bool {
        self.reader.lacks_id()
    }

    /// Whether the file has neither a header nor JSON.
    pub fn is_blank(&self) -> bool {
        self.reader.is_blank()
    }

    /// What was detected about the file since the last call, for people.
    pub fn remarks(&mut self) -> Vec<String> {
        self.reader.remarks()
    }

    /// What may have been misread since the last call, for people.
    pub fn warnings(&mut self) -> Vec<String> {
        self.reader.warnings()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_ingest::{Options, Target};

    fn pieces(text: &str, size: usize) -> Vec<(u64, String)> {
        let target = Target::new("t", vec![("a".into(), ColumnType::Text), ("b".into(), ColumnType::Any)], Some("a"));
        let reader = Reader::new(target, Options::default());
        // One byte at a time, so that there are several pieces.
        let mut pieces = Pieces { size, buffer: vec![0; 1], ..Pieces::new(text.as_bytes(), reader) };
        let mut found = Vec::new();
        while let Some(piece) = pieces.next_piece().unwrap() {
            found.push((piece.first_line, String::from_utf8(piece.body.to_vec()).unwrap()));
        }
        found
    }

    #[test]
    fn a_file_is_cut_at_the_ends_of_lines_and_csv_keeps_its_header() {
        assert_eq!(pieces("", 10), [(1, String::new())]);
        assert_eq!(pieces("a,b\n", 10), [(1, "a,b\n".to_string())]);
        let rows: Vec<String> = (0..20_000).map(|n| format!("{n},\"x\n{n}\"\n")).collect();
        let found = pieces(&format!("a,b\n{}", rows.concat()), 1 << 16);
        assert!(found.len() > 1, "{}", found.len());
        let (mut line, mut text) = (2, String::new());
        for (first, body) in found {
            let body = body.strip_prefix("a,b\n").expect("the header");
            assert_eq!(first, line);
            line += body.matches('\n').count() as u64;
            text += body;
        }
        assert_eq!(text, rows.concat());
    }

    #[test]
    #[ignore = "slow"]
    fn every_line_of_a_large_file_is_in_one_piece_under_its_number() {
        let text: String = (1..=50_000).map(|n| format!("{{\"a\":{n}}}\n")).collect();
        let found = pieces(&text, 1 << 16);
        assert!(found.len() > 1, "{}", found.len());
        for (first, body) in &found {
            assert!(body.starts_with(&format!("{{\"a\":{first}}}\n")), "{first}");
        }
        assert_eq!(found.into_iter().map(|(_, body)| body).collect::<String>(), text);
    }
}
