//! Fuzzing rules for the log: whatever is read as valid was written, and a log always opens to the same state, or is
//! refused.
//!
//! The tests here run each rule on mutations of its seeds; `fuzz/` runs them on inputs found by coverage.

#![expect(clippy::unwrap_used, reason = "a violated property must panic")]

use openraft::entry::RaftEntry;

use super::append_and_sync::Sizes;
use super::format::{Batch, BatchStatus, Head, Kind, encode_with_crc, read_batch};
use super::recover;
use super::recover::Recovered;
use crate::raft::encoding::Encoded;
use crate::raft::{Entry, LogId, Vote};
use ddb_disk::{Disk as _, SimDisk};

const KINDS: [Kind; 6] = [Kind::Entry, Kind::Vote, Kind::Committed, Kind::Purged, Kind::Truncate, Kind::Head];
const CHUNK: u32 = 1024;

/// Segments with one batch each, followed by zeros.
pub fn segments() -> Vec<Vec<u8>> {
    let segment = |size| {
        let mut batch = Batch::new();
        batch.push(0, Kind::Vote, &[&vec![0xAB; size]]);
        batch.push(0, Kind::Entry, &[&7u64.to_le_bytes(), &vec![0; size]]);
        batch.seal(1, 0, 0);
        let mut segment = batch.bytes().to_vec();
        segment.resize(4096 * 2, 0);
        segment
    };
    [3, 500, 3000].map(segment).to_vec()
}

/// No bytes in a segment are read as a batch that was never written.
pub fn segment(bytes: &[u8]) {
    let whole = segments();
    for at in [0, 32, 512] {
        let BatchStatus::Whole(found) = read_batch(bytes, at, 1) else { continue };
        let written = |seed: &Vec<u8>| seed.get(at..at + found.len) == bytes.get(at..at + found.len);
        assert!(whole.iter().any(written), "a batch of {} bytes at {at}", found.len);
        assert!(found.records().all(|record| record.is_some()));
    }
}

/// Input for `log`: for each record its kind, a length of 16 bits, and its body.
pub fn records() -> Vec<Vec<u8>> {
    let record = |kind: Kind, body: &[u8]| {
        let place = KINDS.iter().position(|other| *other == kind).unwrap() as u8;
        [&[place][..], &(body.len() as u16).to_le_bytes(), body].concat()
    };
    let sealed = |value: Result<Vec<u8>, _>| value.unwrap()[4..].to_vec();
    let id = |index| LogId::new_term_index(1, index);
    let entry = |index: u64| {
        let payload = openraft::EntryPayload::Normal(vec![7; 20].into());
        let entry = sealed(encode_with_crc(&Encoded(&Entry::new(id(index), payload))));
        record(Kind::Entry, &[&index.to_le_bytes()[..], &entry].concat())
    };
    let vote = record(Kind::Vote, &sealed(encode_with_crc(&Encoded(&Vote::new(1, 1)))));
    let mark = |kind, index| record(kind, &sealed(encode_with_crc(&Encoded(&id(index)))));
    let end = [LAST];
    vec![
        [&vote[..], &end, &entry(0), &entry(1), &end, &mark(Kind::Committed, 1), &entry(2)].concat(),
        [&entry(5)[..], &entry(6), &end, &record(Kind::Truncate, &6u64.to_le_bytes()), &entry(6)].concat(),
        [&entry(0)[..], &entry(1), &end, &mark(Kind::Purged, 0), &end, &vote].concat(),
    ]
}

/// Ends a batch in the input of `log`.
const LAST: u8 = 0xff;

/// A segment of valid batches with arbitrary records.
fn written(mut bytes: &[u8]) -> Vec<u8> {
    let mut segment = Vec::new();
    let head = encode_with_crc(&Head { chunk: CHUNK, before: (0, 0) }).unwrap();
    let mut batch = Batch::new();
    batch.push(0, Kind::Head, &[&head]);
    let mut before = 0;
    let mut close = |batch: &mut Batch| {
        batch.seal(1, segment.len() as u64, before);
        before = batch.crc();
        segment.extend_from_slice(batch.bytes());
        segment.resize(segment.len().next_multiple_of(32), 0);
        *batch = Batch::new();
    };
    while let Some((kind, rest)) = bytes.split_first() {
        bytes = rest;
        if *kind == LAST {
            if !batch.is_empty() {
                close(&mut batch);
            }
            continue;
        }
        let kind = KINDS[usize::from(*kind) % KINDS.len()];
        let Some((length, rest)) = bytes.split_first_chunk::<2>() else { break };
        let (body, rest) = rest.split_at(rest.len().min(usize::from(u16::from_le_bytes(*length))));
        bytes = rest;
        // The number precedes the CRC.
        let (number, body) = match kind {
            Kind::Entry => body.split_at(body.len().min(8)),
            Kind::Truncate => (body, &[][..]),
            _ => (&[][..], body),
        };
        let crc = crc32fast::hash(body).to_le_bytes();
        let parts: [&[u8]; 3] = [number, if kind == Kind::Truncate { &[] } else { &crc }, body];
        batch.push(0, kind, &parts);
    }
    if !batch.is_empty() {
        close(&mut batch);
    }
    segment.resize(segment.len().next_multiple_of(CHUNK as usize), 0);
    segment
}

/// A log of arbitrary records in valid batches always opens to the same state, or is refused.
pub fn log(bytes: &[u8]) {
    let disk = SimDisk::new();
    let file = disk.create("00000001.seg").unwrap();
    file.write_at(0, &written(bytes)).unwrap();
    file.sync_data().unwrap();
    disk.sync_dir().unwrap();
    let open = || recover::open(std::sync::Arc::new(disk.clone()), 0, Sizes { segment: 1 << 20, chunk: CHUNK });
    if let Ok(first) = open() {
        let again = open().unwrap();
        assert_eq!(state(&first), state(&again));
    }
}

/// Everything that can be read from a log.
fn state(found: &Recovered) -> String {
    let state = &found.state;
    let first = found.places.first().map(|(index, _)| index);
    format!(
        "{:?} {:?} {:?} {:?} {first:?} {:?}",
        state.vote,
        state.committed,
        state.purged,
        state.last,
        found.places.next()
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::format::decode_with_crc;
    use ddb_testing::fuzz::altered;

    #[test]
    fn no_bytes_in_a_segment_are_read_as_a_batch_that_was_never_written() {
        altered(&segments(), segment);
    }

    #[test]
    fn a_log_of_any_records_is_opened_to_the_same_state_each_time_or_refused() {
        altered(&records(), log);
        assert!(records().iter().all(|bytes| opens(bytes)), "the seeds are logs");
    }

    fn opens(bytes: &[u8]) -> bool {
        let disk = SimDisk::new();
        disk.open_or_create("00000001.seg").unwrap().write_at(0, &written(bytes)).unwrap();
        recover::open(std::sync::Arc::new(disk), 0, Sizes { segment: 1 << 20, chunk: CHUNK }).is_ok()
    }

    #[test]
    fn a_mark_at_an_index_that_nothing_can_follow_is_refused() {
        for (index, opened) in [(7, true), (u64::MAX, false)] {
            let body = encode_with_crc(&Encoded(&LogId::new_term_index(1, index))).unwrap()[4..].to_vec();
            for kind in [Kind::Purged, Kind::Committed] {
                let place = KINDS.iter().position(|other| *other == kind).unwrap() as u8;
                let bytes = [&[place][..], &(body.len() as u16).to_le_bytes(), &body].concat();
                assert_eq!(opens(&bytes), opened, "{kind:?} {index}");
            }
        }
    }

    #[test]
    fn no_altered_seal_is_opened() {
        let sealed = encode_with_crc(&(7u64, "text".to_string())).unwrap();
        altered(std::slice::from_ref(&sealed), |bytes| {
            if let Ok(value) = decode_with_crc::<(u64, String)>(bytes, "it") {
                assert_eq!(encode_with_crc(&value).unwrap()[4..], bytes[4..][..sealed.len().min(bytes.len()) - 4]);
            }
        });
    }
}
