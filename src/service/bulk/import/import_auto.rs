//! Imports whose format is detected: a file in any supported format is converted to clean lines while it arrives.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures::{Stream, StreamExt as _};
use tokio::time::timeout;

use crate::bulk::upload::{Disconnected, Upload, UploadLimits, stalled, truncated};
use ddb_ingest::{Reader, explain, worded};
use ddb_model::{Detail, Failure};
use ddb_protocol::{BadLine, LineFormat};

/// A file that is read as clean lines.
pub(super) struct CleanLines<'a> {
    upload: &'a mut Upload<'a>,
    reader: Reader,
    /// The number of the next line.
    line: u64,
    /// The errors of lines that the store will refuse.
    refused: Vec<(u64, Failure)>,
    ended: bool,
}

impl<'a> CleanLines<'a> {
    /// Reads the beginning of a file, until its format is known.
    ///
    /// # Errors
    /// It does not contain rows for the reader's table, or does not arrive.
    pub(super) async fn detect(
        upload: &'a mut Upload<'a>,
        reader: Reader,
        limits: UploadLimits,
    ) -> Result<Self, Failure> {
        let mut clean = CleanLines { upload, reader, line: 1, refused: Vec::new(), ended: false };
        while clean.reader.format().is_none() {
            let next = timeout(limits.idle_timeout, clean.upload.next()).await.map_err(|_| stalled())?;
            clean.push(next)?;
        }
        Ok(clean)
    }

    /// The format of the clean lines.
    pub(super) fn format(&self) -> LineFormat {
        self.reader.format().unwrap_or(LineFormat::Jsonl)
    }

    fn push(&mut self, next: Option<Result<Bytes, Disconnected>>) -> Result<(), Failure> {
        match next {
            // For the reader an empty chunk is the end.
            Some(Ok(chunk)) if chunk.is_empty() => Ok(()),
            Some(Ok(chunk)) => self.reader.push(&chunk),
            Some(Err(Disconnected)) => Err(truncated()),
            None => {
                self.ended = true;
                self.reader.push(&[])
            }
        }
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

    /// What was detected about the file.
    pub(super) fn remarks(&mut self) -> Vec<String> {
        [self.reader.remarks(), self.reader.warnings()].concat()
    }

    /// Replaces the message about a rejected line by the reader's.
    pub(super) fn explain(&self, bad: &mut BadLine) {
        explain(bad, &self.refused);
    }

    /// Replaces the cause of the error that ended the import by the reader's.
    pub(super) fn map_error(&self, failure: Failure) -> Failure {
        match (self.reader.stopped(), failure.detail()) {
            (Some(cause), Some(Detail::TruncatedUpload)) => {
                Failure { message: failure.with_cause(&cause.message).message, ..cause.clone() }
            }
            _ => worded(failure, &self.refused, self.reader.unit()),
        }
    }
}

impl Stream for CleanLines<'_> {
    type Item = Result<Bytes, Disconnected>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            if self.reader.ready() > 0 {
                return Poll::Ready(Some(Ok(self.lines())));
            }
            if self.reader.is_stopped() {
                return Poll::Ready(Some(Err(Disconnected)));
            }
            if self.ended {
                return Poll::Ready(None);
            }
            let next = ready!(self.upload.poll_next_unpin(context));
            if self.push(next).is_err() {
                return Poll::Ready(Some(Err(Disconnected)));
            }
        }
    }
}
