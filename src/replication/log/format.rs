//! The log's file format: batches of records, and how to tell a torn batch from a damaged one.
//!
//! A segment `log/00000001.seg` is a sequence of batches, each at a multiple of 32 bytes, followed by zeros. The file
//! grows by whole chunks of zeros, which are synced before a batch is written into them. So syncing a batch changes no
//! metadata, and no batch extends past the durable length.
//!
//! ```text
//! batch    header (32 bytes), records, one byte 0xE5
//! header   "ddbL", length of what follows, segment, mask, position / 32, checksum of the batch before,
//!          checksum of what follows, checksum of this header          (eight little-endian u32)
//! record   length u32, kind u8, group u64, body
//! ```
//!
//! **A batch is one write and one sync, and the next batch is written only after that sync.** So only the last batch
//! can be unsynced, and nothing in it was acknowledged. After a power failure each of its sectors (512 bytes, which a
//! disk writes completely or not at all) has either its new bytes or the zeros from before. This determines what a
//! batch that fails a check means (`read_batch`):
//!
//! - The header of another batch follows, or another segment: the batch was synced. **Damage.**
//! - Its header is all zeros: the end of the log. The sector was lost, or nothing was written.
//! - Its header is not zeros and fails its checksum: a header is within one sector, so it cannot be torn. **Damage.**
//! - The header is valid, and some sector of the batch is all zeros: torn, **the end of the log**.
//! - The header is valid, and no sector is all zeros: every sector was written. **Damage.** This requires that no
//!   sector of a valid batch is all zeros. The header and the last byte ensure it for the outer sectors. For the
//!   others, all bytes of the records are XORed with a mask if necessary.
//! - The batch extends past the end of the file: the file was truncated. **Damage.**
//!
//! Each segment begins with a record of the end and the checksum of the previous segment, and of all marks, so that
//! older segments can be removed. A segment gets its final name once that record is durable.

use std::io;

use serde::{Deserialize, Serialize};

use crate::raft::is_newer;
use ddb_store::StoreError;

/// The length of a header, and the alignment of batches.
pub(super) const HEADER: usize = 32;
const MAGIC: u32 = u32::from_le_bytes(*b"ddbL");
/// The last byte of a batch, so that its last sector is never all zeros.
const END: u8 = 0xE5;
const SECTOR: usize = 512;
const RECORD: usize = 13;

/// The kind of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// An index (u64) and an entry with CRC.
    Entry = 1,
    /// A vote with CRC.
    Vote = 2,
    /// The log id up to which entries are known to be committed, with CRC.
    Committed = 3,
    /// The log id of the last purged entry, with CRC.
    Purged = 4,
    /// The index (u64) of the first truncated entry.
    Truncate = 5,
    /// The beginning of a segment: a `Head` with CRC.
    Head = 6,
}

/// The first record of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Head {
    /// The number of bytes by which the file grows.
    pub(super) chunk: u32,
    /// The end of the previous segment, and the checksum of its last batch.
    pub(super) before: (u64, u32),
}

/// A record that was read.
pub(super) struct Record<'a> {
    pub(super) kind: u8,
    pub(super) group: u64,
    pub(super) body: &'a [u8],
    /// The position of `body` in the batch.
    pub(super) at: usize,
}

/// Rounds `at` up to a multiple of the header's length.
pub(super) fn align(at: u64) -> u64 {
    at.next_multiple_of(HEADER as u64)
}

/// A batch under construction.
pub(super) struct Batch {
    bytes: Vec<u8>,
    mask: u8,
    crc: u32,
    sealed: bool,
}

impl Batch {
    pub(super) fn new() -> Batch {
        Batch { bytes: vec![0; HEADER], mask: 0, crc: 0, sealed: false }
    }

    /// Reserves memory for about this many bytes.
    pub(super) fn reserve(&mut self, bytes: u64) {
        self.bytes.reserve(bytes as usize);
    }

    /// Adds a record and returns the position of its body in the batch.
    pub(super) fn push(&mut self, group: u64, kind: Kind, body: &[&[u8]]) -> usize {
        let length = body.iter().map(|part| part.len()).sum::<usize>() as u32;
        self.bytes.extend_from_slice(&length.to_le_bytes());
        self.bytes.push(kind as u8);
        self.bytes.extend_from_slice(&group.to_le_bytes());
        let at = self.bytes.len();
        body.iter().for_each(|part| self.bytes.extend_from_slice(part));
        at
    }

    /// The length on disk.
    pub(super) fn len(&self) -> u64 {
        self.bytes.len() as u64 + u64::from(!self.sealed)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.bytes.len() == HEADER
    }

    /// Completes the batch for its position; to be called once.
    pub(super) fn seal(&mut self, segment: u32, at: u64, before: u32) {
        if self.sealed {
            return;
        }
        self.sealed = true;
        self.bytes.push(END);
        self.mask = mask(&self.bytes, at);
        let last = self.bytes.len() - 1;
        self.bytes[HEADER..last].iter_mut().for_each(|byte| *byte ^= self.mask);
        let (header, body) = self.bytes.split_at_mut(HEADER);
        self.crc = crc32fast::hash(body);
        let words =
            [MAGIC, body.len() as u32, segment, u32::from(self.mask), (at / HEADER as u64) as u32, before, self.crc];
        for (place, word) in header.as_chunks_mut().0.iter_mut().zip(words) {
            *place = word.to_le_bytes();
        }
        let crc = crc32fast::hash(&header[..28]);
        header[28..].copy_from_slice(&crc.to_le_bytes());
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub(super) fn mask(&self) -> u8 {
        self.mask
    }

    pub(super) fn crc(&self) -> u32 {
        self.crc
    }
}

/// The parts of a batch at `at`, split at sector boundaries.
fn pieces(batch: &[u8], at: u64) -> impl Iterator<Item = &[u8]> {
    let first = (SECTOR - at as usize % SECTOR).min(batch.len());
    let (first, rest) = batch.split_at(first);
    std::iter::once(first).chain(rest.chunks(SECTOR))
}

/// A mask with which every whole sector differs from all zeros by more than one bit.
fn mask(batch: &[u8], at: u64) -> u8 {
    let differs = |sector: &[u8], mask: u8| sector.iter().filter(|byte| **byte != mask).take(2).count() == 2;
    let sectors = || pieces(batch, at).skip(1).filter(|piece| piece.len() == SECTOR);
    (0..=u8::MAX).find(|mask| sectors().all(|sector| differs(sector, *mask))).unwrap_or(0)
}

/// A valid batch.
pub(super) struct ParsedBatch {
    /// Its length on disk.
    pub(super) len: usize,
    pub(super) mask: u8,
    pub(super) before: u32,
    pub(super) crc: u32,
    /// The batch without the mask.
    bytes: Vec<u8>,
}

impl ParsedBatch {
    /// The records; `None` for one that is invalid.
    pub(super) fn records(&self) -> impl Iterator<Item = Option<Record<'_>>> {
        let mut at = HEADER;
        let end = self.bytes.len() - 1;
        std::iter::from_fn(move || {
            let head = self.bytes.get(at..(at + RECORD).min(end)).filter(|head| !head.is_empty())?;
            let record = (head.len() == RECORD).then(|| {
                let length = word(head, 0) as usize;
                let group = u64::from_le_bytes(head[5..13].try_into().unwrap_or_default());
                let body = self.bytes[..end].get(at + RECORD..at + RECORD + length)?;
                Some(Record { kind: head[4], group, body, at: at + RECORD })
            });
            let record = record.flatten();
            at = record.as_ref().map_or(end, |record| record.at + record.body.len());
            Some(record)
        })
    }
}

/// What a segment has at a position.
pub(super) enum BatchStatus {
    Whole(ParsedBatch),
    /// Nothing, or the rest of an unsynced batch after a power failure.
    End,
    Damaged(&'static str),
}

fn word(bytes: &[u8], at: usize) -> u32 {
    bytes.get(at..at + 4).and_then(|word| word.try_into().ok()).map_or(0, u32::from_le_bytes)
}

fn header(file: &[u8], at: usize, segment: u32) -> Option<&[u8]> {
    let header = file.get(at..at + HEADER)?;
    let fits = word(header, 0) == MAGIC && word(header, 8) == segment && word(header, 16) as usize == at / HEADER;
    (fits && word(header, 28) == crc32fast::hash(&header[..28])).then_some(header)
}

/// Determines what is at `at` in the bytes of a segment, by the rules above.
pub(super) fn read_batch(file: &[u8], at: usize, segment: u32) -> BatchStatus {
    let Some(first) = file.get(at..at + HEADER) else { return BatchStatus::End };
    let mut behind = at + HEADER;
    let judgement = match header(file, at, segment) {
        None if first.iter().all(|byte| *byte == 0) => BatchStatus::End,
        None => BatchStatus::Damaged("the header of a batch fails its checksum"),
        Some(header) => {
            let len = HEADER + word(header, 4) as usize;
            let Some(batch) = file.get(at..at + len) else {
                return BatchStatus::Damaged("the file ends within a batch");
            };
            behind = align((at + len) as u64) as usize;
            let (mask, crc) = (word(header, 12) as u8, word(header, 24));
            if crc32fast::hash(&batch[HEADER..]) == crc {
                let mut bytes = batch.to_vec();
                bytes[HEADER..len - 1].iter_mut().for_each(|byte| *byte ^= mask);
                return BatchStatus::Whole(ParsedBatch { len, mask, before: word(header, 20), crc, bytes });
            }
            if pieces(batch, at as u64).any(|piece| piece.iter().all(|byte| *byte == 0)) {
                BatchStatus::End
            } else {
                BatchStatus::Damaged("a batch that was written in full fails its checksum")
            }
        }
    };
    let later = (behind..file.len()).step_by(HEADER).any(|at| header(file, at, segment).is_some());
    match judgement {
        BatchStatus::End if later => BatchStatus::Damaged("a batch was synced and is not there in full"),
        other => other,
    }
}

pub(crate) fn io_error(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::other(error)
}

/// An error that reports a damaged log.
pub(super) fn damaged(what: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the log is damaged: {what}"))
}

/// An error that reports a log written by a newer release.
pub(super) fn newer(what: impl std::fmt::Display) -> io::Error {
    io_error(StoreError::newer("the log", what.to_string()))
}

/// Adds the position in the log to an error.
pub(super) fn met_at(place: &str, error: &io::Error) -> io::Error {
    match error.get_ref().and_then(|error| error.downcast_ref()) {
        Some(StoreError::Newer { what, .. }) => newer(format!("{place}: {what}")),
        _ => damaged(format!("{place}: {error}")),
    }
}

/// Encodes a value, preceded by the CRC-32 of its bytes.
pub(super) fn encode_with_crc<T: Serialize>(value: &T) -> io::Result<Vec<u8>> {
    seal_of(value, 0)
}

/// As `encode_with_crc`, for a value of about `size` bytes.
pub(super) fn seal_of<T: Serialize>(value: &T, size: usize) -> io::Result<Vec<u8>> {
    let mut room = Vec::with_capacity(4 + size);
    room.extend_from_slice(&[0; 4]);
    let mut bytes = postcard::serialize_with_flavor(value, room).map_err(io_error)?;
    let crc = crc32fast::hash(&bytes[4..]);
    bytes[..4].copy_from_slice(&crc.to_le_bytes());
    Ok(bytes)
}

/// Decodes the output of `encode_with_crc`.
pub(super) fn decode_with_crc<T: for<'a> Deserialize<'a>>(bytes: &[u8], what: &str) -> io::Result<T> {
    let (crc, body) = bytes.split_at_checked(4).ok_or_else(|| damaged(format!("{what} is truncated")))?;
    if crc != crc32fast::hash(body).to_le_bytes() {
        return Err(damaged(format!("{what} fails its checksum")));
    }
    postcard::from_bytes(body).map_err(|e| match e {
        e if is_newer(&e) => newer(format!("{what} is of an unknown kind")),
        e => damaged(format!("{what} {e}")),
    })
}
