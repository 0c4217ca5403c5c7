//! `format=auto` of imports: a body in any supported format is converted to clean lines while it arrives.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use futures::{Stream, StreamExt as _};
use tokio::time::timeout;

use crate::ingest::{Options, Reader, Target, explain, worded};
use crate::model::{Code, Failure, Table};
use crate::protocol::{BadLine, LineFormat};
use crate::server::Limits;
use crate::server::params::Params;

/// The message if a body is incomplete.
pub(super) const BROKEN: &str = "the body ended early";

/// The options of `ddb import` that the reader's hints name, and the parameters that do the same.
const PARAMETERS: [(&str, &str); 5] = [
    ("--map '", "map='"),
    ("--ignore-extra", "map='NAME='"),
    ("--id COLUMN", "id=COLUMN"),
    ("--generate-ids", "generate_ids=PREFIX"),
    ("--max-errors N", "max_errors=N"),
];

/// The options that have no parameter.
const COMMAND_OPTIONS: [&str; 9] =
    ["--columns", "--dates", "--decimal", "--delimiter", "--encoding", "--escape", "--from", "--null", "--skip-lines"];

/// Advice of the reader with parameters in place of options; it names the command where only that helps.
fn for_http(advice: &str) -> String {
    let advice =
        PARAMETERS.iter().fold(advice.to_string(), |text, (option, parameter)| text.replace(option, parameter));
    match COMMAND_OPTIONS.iter().filter_map(|option| advice.find(option)).min() {
        Some(at) => format!("{}ddb import {}", &advice[..at], &advice[at..]),
        None => advice,
    }
}

fn with_http_hint(failure: Failure) -> Failure {
    Failure { hint: failure.hint.as_deref().map(for_http), ..failure }
}

/// A body that is read as clean lines.
pub(super) struct Cleaned<'a, S> {
    body: &'a mut S,
    reader: Reader,
    /// The number of the next line; 0 before the first was returned.
    line: u64,
    /// The errors of lines that the store will refuse.
    refused: Vec<(u64, Failure)>,
    ended: bool,
}

impl<'a, S, B, E> Cleaned<'a, S>
where
    S: Stream<Item = Result<B, E>> + Unpin,
    B: Buf,
{
    /// Reads the beginning of a body of rows for `table`, with the limits for the time of each piece and the size of
    /// each row.
    ///
    /// # Errors
    /// It does not contain rows for this table, or does not arrive.
    pub(super) async fn begin(
        body: &'a mut S,
        table: &Table,
        params: &Params,
        limits: Limits,
    ) -> Result<Cleaned<'a, S>, Failure> {
        let columns = table.columns.iter().map(|column| (column.name.clone(), column.kind)).collect();
        let map = params.all("map").map(|pair| {
            let (name, column) = pair
                .rsplit_once('=')
                .ok_or_else(|| Failure::new(Code::BadRequest, "parameter \"map\" must be NAME=COLUMN"))?;
            Ok((name.to_string(), column.to_string()))
        });
        let (map, numbered) = (map.collect::<Result<_, Failure>>()?, params.get("generate_ids").is_some());
        let options = Options { map, numbered, longest: limits.body, ..Options::default() };
        let reader = Reader::new(Target::new(&table.name, columns, params.get("id")), options);
        let mut own = Cleaned { body, reader, line: 1, refused: Vec::new(), ended: false };
        while own.reader.format().is_none() {
            let late = || Failure::new(Code::Timeout, "the body did not arrive in time");
            match timeout(limits.progress, own.body.next()).await.map_err(|_| late())? {
                Some(Ok(piece)) => own.push(piece).map_err(with_http_hint)?,
                Some(Err(_)) => return Err(Failure::new(Code::BadRequest, BROKEN)),
                None => own.end().map_err(with_http_hint)?,
            }
        }
        Ok(own)
    }

    /// The format of the clean lines.
    pub(super) fn format(&self) -> LineFormat {
        self.reader.format().unwrap_or(LineFormat::Jsonl)
    }

    fn push(&mut self, mut piece: B) -> Result<(), Failure> {
        // An empty piece would mean the end.
        if piece.has_remaining() { self.reader.push(&piece.copy_to_bytes(piece.remaining())) } else { Ok(()) }
    }

    fn end(&mut self) -> Result<(), Failure> {
        self.ended = true;
        self.reader.push(&[])
    }

    /// The available lines, each at its original line number: lines that were left out become empty ones.
    fn lines(&mut self) -> Bytes {
        let clean = self.reader.take();
        let mut out = Vec::new();
        if self.line == 1 && !self.reader.head().is_empty() {
            out.extend_from_slice(self.reader.head());
            self.line += 1;
        }
        let missing = clean.first_line.saturating_sub(self.line);
        out.extend(std::iter::repeat_n(b'\n', missing as usize));
        out.extend_from_slice(&clean.bytes);
        self.line += missing + clean.bytes.iter().filter(|byte| **byte == b'\n').count() as u64;
        self.refused.extend(clean.refused);
        out.into()
    }

    /// What was detected about the body.
    pub(super) fn remarks(&mut self) -> Vec<String> {
        self.reader.remarks().iter().map(|remark| for_http(remark)).collect()
    }

    /// Replaces the message about a rejected line by the reader's.
    pub(super) fn explain(&self, bad: &mut BadLine) {
        explain(bad, &self.refused);
        bad.message = for_http(&bad.message);
    }

    /// Replaces the message of the error that ended the import by the reader's.
    pub(super) fn worded(&self, failure: Failure) -> Failure {
        with_http_hint(match (self.reader.stopped(), failure.message.strip_prefix(BROKEN)) {
            (Some(own), Some(rest)) => Failure { message: format!("{}{rest}", own.message), ..own.clone() },
            _ => worded(failure, &self.refused, self.reader.unit()),
        })
    }
}

/// The body is incomplete.
pub(super) struct Broken;

impl<S, B, E> Stream for Cleaned<'_, S>
where
    S: Stream<Item = Result<B, E>> + Unpin,
    B: Buf,
{
    type Item = Result<Bytes, Broken>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let own = self.get_mut();
        loop {
            if own.reader.ready() > 0 {
                return Poll::Ready(Some(Ok(own.lines())));
            }
            if own.reader.is_stopped() {
                return Poll::Ready(Some(Err(Broken)));
            }
            if own.ended {
                return Poll::Ready(None);
            }
            let pushed = match ready!(own.body.poll_next_unpin(context)) {
                Some(Ok(piece)) => own.push(piece),
                Some(Err(_)) => Err(Failure::new(Code::BadRequest, BROKEN)),
                None => own.end(),
            };
            if pushed.is_err() {
                return Poll::Ready(Some(Err(Broken)));
            }
        }
    }
}
