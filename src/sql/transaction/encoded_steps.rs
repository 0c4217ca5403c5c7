//! The steps of a large transaction, which take less memory while they are encoded.
//!
//! They are encoded as in the log, each after a header with its length and its `Kind`. So most go into the pieces of the
//! transaction as they are.

use std::fmt::Display;

use std::collections::BTreeMap;
use std::ops::Range;

use ddb_model::{Failure, OnConflict, Precondition, PutMode, TableRight, Write};

const CHUNK_BYTES: usize = 256 << 10;

/// How a step gets into the log.
#[derive(Clone, Copy)]
enum Kind {
    /// Not at all, as its table is temporary.
    Temporary,
    /// It may change a schema, or be combined with others.
    Decoded,
    /// As it is. It begins with the name of its table, on which it needs the right to insert, or to write.
    Inserts,
    Writes,
}

impl Kind {
    /// By their numbers.
    const ALL: [Kind; 4] = [Kind::Temporary, Kind::Decoded, Kind::Inserts, Kind::Writes];

    fn of(step: &Write) -> Kind {
        match step {
            Write::PutRows { on_conflict: OnConflict::Error, .. } => Kind::Inserts,
            Write::Put { mode: PutMode::Update | PutMode::Replace, when: Precondition::Always, .. }
            | Write::Delete { .. } => Kind::Writes,
            _ => Kind::Decoded,
        }
    }
}

/// A step on its way into the log.
pub(super) enum LogStep<'c> {
    Decoded(Write),
    Encoded { right: TableRight, table: &'c str, bytes: &'c [u8] },
}

/// Consecutive steps.
pub(super) struct Chunk(Vec<u8>);

/// Steps in order. Their positions are offsets in bytes.
#[derive(Default)]
pub(super) struct EncodedSteps {
    /// By their offsets.
    chunks: BTreeMap<usize, Vec<u8>>,
    /// For each table, an offset after which it has no steps.
    pub(super) ends: BTreeMap<String, usize>,
    /// The memory in which the next step is encoded.
    buffer: Vec<u8>,
}

fn broken(error: impl Display) -> Failure {
    Failure::internal(format!("a step of the transaction is invalid: {error}"))
}

fn decode(step: &[u8]) -> Result<Write, Failure> {
    postcard::from_bytes(step).map_err(broken)
}

/// Removes the first step from `bytes`.
fn take_step<'c>(bytes: &mut &'c [u8]) -> Result<(Kind, &'c [u8]), Failure> {
    let (header, rest) = postcard::take_from_bytes::<usize>(std::mem::take(bytes)).map_err(broken)?;
    let (step, rest) = rest.split_at_checked(header / Kind::ALL.len()).ok_or_else(|| broken("it is truncated"))?;
    *bytes = rest;
    Ok((Kind::ALL[header % Kind::ALL.len()], step))
}

fn steps(mut bytes: &[u8]) -> impl Iterator<Item = Result<(Kind, &[u8]), Failure>> {
    std::iter::from_fn(move || (!bytes.is_empty()).then(|| take_step(&mut bytes)))
}

/// `None` if the step is not for the log.
fn log_step((kind, bytes): (Kind, &[u8])) -> Result<Option<LogStep<'_>>, Failure> {
    let right = match kind {
        Kind::Temporary => return Ok(None),
        Kind::Decoded => return decode(bytes).map(|step| Some(LogStep::Decoded(step))),
        Kind::Inserts => TableRight::Insert,
        Kind::Writes => TableRight::Write,
    };
    let (_variant, table): (u32, &str) = postcard::from_bytes(bytes).map_err(broken)?;
    if cfg!(debug_assertions) {
        decode(bytes)?.each_table(|needed, name| debug_assert_eq!((needed, name), (right, table)));
    }
    Ok(Some(LogStep::Encoded { right, table, bytes }))
}

impl Chunk {
    pub(super) fn for_log(&self) -> impl Iterator<Item = Result<LogStep<'_>, Failure>> {
        steps(&self.0).filter_map(|step| step.and_then(log_step).transpose())
    }
}

impl EncodedSteps {
    pub(super) fn len(&self) -> usize {
        self.chunks.last_key_value().map_or(0, |(offset, chunk)| offset + chunk.len())
    }

    /// Appends a step, and returns its size.
    pub(super) fn push(&mut self, table: &str, step: &Write, is_temporary: bool) -> Result<usize, Failure> {
        let mut encoded = postcard::serialize_with_flavor(step, std::mem::take(&mut self.buffer)).map_err(broken)?;
        let kind = if is_temporary { Kind::Temporary } else { Kind::of(step) };
        let mut header = [0; 10];
        let header =
            postcard::to_slice(&(encoded.len() * Kind::ALL.len() + kind as usize), &mut header).map_err(broken)?;
        let offset = self.len();
        let size = header.len() + encoded.len();
        let chunk = match self.chunks.last_entry().filter(|last| last.get().len() + size <= CHUNK_BYTES) {
            Some(last) => last.into_mut(),
            None => self.chunks.entry(offset).or_insert(Vec::with_capacity(CHUNK_BYTES.max(size))),
        };
        chunk.extend_from_slice(header);
        chunk.extend_from_slice(&encoded);
        encoded.clear();
        self.buffer = encoded;
        match self.ends.get_mut(table) {
            Some(end) => *end = offset + size,
            None => _ = self.ends.insert(table.into(), offset + size),
        }
        Ok(size)
    }

    pub(super) fn truncate(&mut self, length: usize) {
        self.chunks.split_off(&length);
        self.chunks.iter_mut().next_back().into_iter().for_each(|(offset, chunk)| chunk.truncate(length - offset));
    }

    pub(super) fn range(&self, Range { start, end }: Range<usize>) -> impl Iterator<Item = Result<Write, Failure>> {
        let inside = self.chunks.range(..end).flat_map(move |(offset, chunk)| {
            steps(chunk.get(start.saturating_sub(*offset)..chunk.len().min(end - offset)).unwrap_or_default())
        });
        inside.map(|step| step.and_then(|(_, bytes)| decode(bytes)))
    }

    /// Each chunk is freed once it is read.
    pub(super) fn into_chunks(self) -> impl Iterator<Item = Chunk> {
        self.chunks.into_values().map(Chunk)
    }
}
