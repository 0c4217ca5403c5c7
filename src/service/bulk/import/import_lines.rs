//! The lines of an imported file, as they arrive.

use bytes::{Bytes, BytesMut};
use futures::StreamExt as _;
use tokio::time::timeout;

use crate::bulk::upload::{Upload, UploadLimits, stalled, truncated};
use ddb_model::{Code, Failure};
use ddb_protocol::{LineFormat, RecordEnds};

/// How much of the file is read in advance while two batches are waiting.
const READ_AHEAD_BYTES: usize = 512 << 10;

/// The lines of a file, as they arrive.
pub(super) struct Lines<'a> {
    upload: &'a mut Upload<'a>,
    pub(super) format: LineFormat,
    ends: RecordEnds,
    buffer: BytesMut,
    /// How much of the buffer was searched for the end of a record.
    searched: usize,
    ended: bool,
    /// Whether the file ended early.
    is_truncated: bool,
    /// The line number of the next record.
    pub(super) line: u64,
    /// The line number of the first row, if a CSV header was sent separately.
    pub(super) first_line: Option<u64>,
    limits: UploadLimits,
}

impl<'a> Lines<'a> {
    pub(super) fn new(
        upload: &'a mut Upload<'a>,
        format: LineFormat,
        limits: UploadLimits,
        first_line: Option<u64>,
    ) -> Lines<'a> {
        let (line, first_line) = match format {
            LineFormat::Jsonl => (first_line.unwrap_or(1), None),
            LineFormat::Csv => (1, first_line),
        };
        Lines {
            upload,
            format,
            ends: RecordEnds::new(format),
            buffer: BytesMut::new(),
            searched: 0,
            ended: false,
            is_truncated: false,
            line,
            first_line,
            limits,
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
            if self.searched > self.limits.row_bytes {
                let failure =
                    Failure::new(Code::TooLarge, format!("it is longer than {} bytes", self.limits.row_bytes));
                return Err(failure.at_line(self.line));
            }
            if self.ended {
                let record = self.buffer.split().freeze();
                self.searched = 0;
                return Ok((!record.is_empty()).then(|| self.count(record)));
            }
            if self.is_truncated {
                return Err(truncated());
            }
            if timeout(self.limits.idle_timeout, self.read()).await.is_err() {
                return Err(stalled());
            }
        }
    }

    /// Reads the next piece of the file.
    async fn read(&mut self) {
        match self.upload.next().await {
            Some(Ok(chunk)) => self.buffer.extend_from_slice(&chunk),
            Some(Err(_)) => self.is_truncated = true,
            None => self.ended = true,
        }
    }

    /// Reads in advance while no record is needed, as far as there is space: many small unread pieces would end an
    /// HTTP/2 connection.
    pub(super) async fn read_ahead(&mut self) {
        while !self.ended && !self.is_truncated && self.buffer.len() < READ_AHEAD_BYTES {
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
