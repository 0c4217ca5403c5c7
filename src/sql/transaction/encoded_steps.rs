//! The steps of a large transaction, which take less memory while they are encoded.

use std::collections::BTreeMap;
use std::ops::Range;

use ddb_model::{Failure, Write};

const CHUNK_BYTES: usize = 256 << 10;
/// Enough for most steps, whose buffer then need not grow.
const STEP_BYTES: usize = 512;

/// A step, and whether its table is temporary.
type Entry = (Write, bool);

/// Steps in order. Their positions are offsets in bytes.
#[derive(Default)]
pub(super) struct EncodedSteps {
    /// By their offsets.
    chunks: BTreeMap<usize, Vec<u8>>,
    /// For each table, an offset after which it has no steps.
    pub(super) ends: BTreeMap<String, usize>,
}

fn broken(error: postcard::Error) -> Failure {
    Failure::internal(format!("a step of the transaction is invalid: {error}"))
}

fn decode(mut bytes: &[u8]) -> impl Iterator<Item = Result<Entry, Failure>> {
    std::iter::from_fn(move || {
        let next = Some(std::mem::take(&mut bytes)).filter(|rest| !rest.is_empty()).map(postcard::take_from_bytes)?;
        Some(next.inspect(|(_, rest)| bytes = rest).map(|(entry, _)| entry).map_err(broken))
    })
}

impl EncodedSteps {
    pub(super) fn len(&self) -> usize {
        self.chunks.last_key_value().map_or(0, |(offset, chunk)| offset + chunk.len())
    }

    /// Appends a step, and returns its size.
    pub(super) fn push(&mut self, table: &str, entry: &Entry) -> Result<usize, Failure> {
        let (encoded, offset) =
            (postcard::to_extend(entry, Vec::with_capacity(STEP_BYTES)).map_err(broken)?, self.len());
        let chunk = match self.chunks.last_entry().filter(|last| last.get().len() + encoded.len() <= CHUNK_BYTES) {
            Some(last) => last.into_mut(),
            None => self.chunks.entry(offset).or_insert(Vec::with_capacity(CHUNK_BYTES)),
        };
        chunk.extend_from_slice(&encoded);
        self.ends.insert(table.into(), self.len());
        Ok(encoded.len())
    }

    pub(super) fn truncate(&mut self, length: usize) {
        self.chunks.split_off(&length);
        self.chunks.iter_mut().next_back().into_iter().for_each(|(offset, chunk)| chunk.truncate(length - offset));
    }

    pub(super) fn range(&self, Range { start, end }: Range<usize>) -> impl Iterator<Item = Result<Entry, Failure>> {
        self.chunks.range(..end).flat_map(move |(offset, chunk)| {
            decode(chunk.get(start.saturating_sub(*offset)..chunk.len().min(end - offset)).unwrap_or_default())
        })
    }

    /// The steps for the log. Each chunk is freed once it is read.
    pub(super) fn into_chunks(self) -> impl Iterator<Item = Result<Vec<Write>, Failure>> {
        self.chunks.into_values().map(|chunk| {
            decode(&chunk)
                .filter(|entry| !matches!(entry, Ok((_, true))))
                .map(|entry| entry.map(|(step, _)| step))
                .collect()
        })
    }
}
