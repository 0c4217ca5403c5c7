//! The lines of an import's body, as they arrive.

use bytes::{Buf, Bytes, BytesMut};
use futures::{Stream, StreamExt as _};
use tokio::time::timeout;

use super::import_auto::BROKEN;
use crate::model::{Code, Failure};
use crate::protocol::{LineFormat, RecordEnds};
use crate::server::app::App;
use crate::server::request::bad;

/// How much of the body is read in advance while two batches are waiting.
const READ_AHEAD_BYTES: usize = 512 << 10;

/// The lines of a body, as they arrive.
pub(super) struct Lines<'a, S> {
    body: &'a mut S,
    pub(super) format: LineFormat,
    ends: RecordEnds,
    buffer: BytesMut,
    /// How much of the buffer was searched for the end of a record.
    searched: usize,
    ended: bool,
    /// Whether the body ended early.
    broken: bool,
    /// The line number of the next record.
    pub(super) line: u64,
    /// The line number of the first row, if a CSV header was sent separately.
    pub(super) first_line: Option<u64>,
    longest: usize,
    patience: std::time::Duration,
}

impl<'a, S, B, E> Lines<'a, S>
where
    S: Stream<Item = Result<B, E>> + Unpin,
    B: Buf,
{
    pub(super) fn new(body: &'a mut S, format: LineFormat, app: &App, first_line: Option<u64>) -> Lines<'a, S> {
        let (line, first_line) = match format {
            LineFormat::Jsonl => (first_line.unwrap_or(1), None),
            LineFormat::Csv => (1, first_line),
        };
        Lines {
            body,
            format,
            ends: RecordEnds::new(format),
            buffer: BytesMut::new(),
            searched: 0,
            ended: false,
            broken: false,
            line,
            first_line,
            longest: app.limits.body,
            patience: app.limits.progress,
        }
    }

    /// The next record and its line number.
    pub(super) async fn next(&mut self) -> Result<Option<(u64, Bytes)>, Failure> {
        loop {
            if let Some(more) = self.ends.next(&self.buffer[self.searched..]) {
                let record = self.buffer.split_to(self.searched + more).freeze();
                self.searched = 0;
                return Ok(Some(self.count(record)));
            }
            self.searched = self.buffer.len();
            if self.searched > self.longest {
                let failure = Failure::new(Code::TooLarge, format!("it is longer than {} bytes", self.longest));
                return Err(failure.at_line(self.line));
            }
            if self.ended {
                let record = self.buffer.split().freeze();
                self.searched = 0;
                return Ok((!record.is_empty()).then(|| self.count(record)));
            }
            if self.broken {
                return Err(bad(BROKEN));
            }
            if timeout(self.patience, self.read()).await.is_err() {
                return Err(Failure::new(Code::Timeout, "the body did not arrive in time"));
            }
        }
    }

    /// Reads the next piece of the body.
    async fn read(&mut self) {
        match self.body.next().await {
            Some(Ok(piece)) => self.buffer.extend_from_slice(&take(piece)),
            Some(Err(_)) => self.broken = true,
            None => self.ended = true,
        }
    }

    /// Reads in advance while no record is needed, as far as there is space: many small unread pieces would end an
    /// HTTP/2 connection.
    pub(super) async fn read_on(&mut self) {
        while !self.ended && !self.broken && self.buffer.len() < READ_AHEAD_BYTES {
            self.read().await;
        }
    }

    fn count(&mut self, record: Bytes) -> (u64, Bytes) {
        let line = self.line;
        self.line = match self.first_line.take() {
            Some(first) => first,
            None => line + record.iter().filter(|byte| **byte == b'\n').count() as u64,
        };
        (line, record)
    }
}

fn take(mut piece: impl Buf) -> Bytes {
    piece.copy_to_bytes(piece.remaining())
}
