//! Writes the change log: the changes of a write become one record, unless the write is refused.

use bytes::Bytes;
use std::collections::BTreeSet;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::change_record::{Head, LoggedRow, TableChange, finish, put_head, put_key_change, put_row, put_table};
use super::record_layout::{PartSize, merge_changes, split_into_parts};
use ddb_model::{Edition, HistoryLimits, Thresholds};

/// The size limit of a record in edition 2, which has to fit into a frame of a snapshot. After a larger write the history
/// starts over.
const MAX_RECORD: usize = 12 << 20;

/// In editions 3 to 6, a record is divided into parts of about this size.
const PART_BYTES: usize = 4 << 20;

/// The most bytes of a chunk in the file, unless a single part has more: with its key it fills 16 pages. Since edition
/// 7 it also bounds the parts of a record, so it must not change.
pub(crate) const CHUNK_BYTES: usize = 65_000;

/// The size limit of all parts together, even if the history may be larger.
const MAX_PARTS_BYTES: u64 = 2 << 30;

/// The most bytes of one write that the history keeps.
pub(crate) fn max_record_bytes(edition: Edition, limits: HistoryLimits) -> u64 {
    if !edition.splits_records() {
        return MAX_RECORD.min(Thresholds::current().record_bytes) as u64;
    }
    limits.max_bytes.min(MAX_PARTS_BYTES)
}

/// How an edition divides a record, if it does. The digest covers the parts.
fn part_size(edition: Edition) -> Option<PartSize> {
    let threshold = Thresholds::current().record_bytes;
    if edition.fits_parts_into_chunks() {
        Some(PartSize::AtMost(CHUNK_BYTES.min(threshold)))
    } else {
        edition.splits_records().then_some(PartSize::Above(PART_BYTES.min(threshold)))
    }
}

/// The records of a batch.
#[derive(Default)]
pub(crate) struct Recorder {
    records: Vec<u8>,
    /// The revision of the first record.
    first: Option<u64>,
    /// The current record.
    now: Option<Now>,
    /// The ids of the tables whose rows the batch may have changed.
    pub(crate) changed_tables: BTreeSet<u32>,
    /// Set when the record of an undo is completed.
    pub(crate) has_recorded_undo: bool,
}

/// The current record.
struct Now {
    revision: u64,
    at_ms: u64,
    command: u64,
    /// The user; empty without logins.
    by: String,
    /// Its beginning; `None` before the first change.
    start: Option<usize>,
    /// The number of changed rows.
    changes: usize,
    /// Whether deleted rows are recorded as expired.
    expires: bool,
    is_undo: bool,
}

/// A position within a record, to return to.
#[derive(Clone, Copy)]
pub(crate) struct Mark(usize);

impl Recorder {
    /// Begins the record for the write of this revision; `command` is the first revision of its command.
    pub(crate) fn begin(&mut self, revision: u64, at_ms: u64, command: u64) {
        let by = String::new();
        self.now = Some(Now { revision, at_ms, command, by, start: None, changes: 0, expires: false, is_undo: false });
    }

    /// Whether changes are recorded.
    pub(crate) fn is_on(&self) -> bool {
        self.now.is_some()
    }

    /// The first revision of the command of the current write.
    pub(crate) fn command(&self) -> Option<u64> {
        self.now.as_ref().map(|now| now.command)
    }

    /// The record for the next change.
    fn open(&mut self) -> Option<&mut Now> {
        let now = self.now.as_mut()?;
        if now.start.is_none() {
            now.start = Some(self.records.len());
            let Now { revision, at_ms, command, ref by, is_undo, .. } = *now;
            put_head(&mut self.records, Head { revision, at_ms, command, by, is_continuation: false, is_undo });
        }
        Some(now)
    }

    /// Sets the user of the write.
    pub(crate) fn by(&mut self, user: &str) {
        if let Some(now) = &mut self.now {
            now.by = user.into();
        }
    }

    /// Sets whether the next rows of the write are recorded as expired. Returns what it was before.
    pub(crate) fn set_expiring(&mut self, expires: bool) -> bool {
        self.now.as_mut().is_some_and(|now| std::mem::replace(&mut now.expires, expires))
    }

    /// Marks the write as a part of an undo.
    pub(crate) fn mark_as_undo(&mut self) {
        if let Some(now) = &mut self.now {
            now.is_undo = true;
        }
    }

    /// Records the write even if it changes nothing, so that its revision leads to its command.
    pub(crate) fn keep_if_empty(&mut self) {
        self.open();
    }

    /// Records a change of a row.
    pub(crate) fn row(&mut self, row: LoggedRow<'_>) {
        if let Some(now) = self.open() {
            now.changes += 1;
            let expired = now.expires;
            self.changed_tables.insert(row.table);
            put_row(&mut self.records, LoggedRow { expired, ..row });
        }
    }

    /// Records that a deleted and an inserted row are the same.
    pub(crate) fn key_change(&mut self, table: u32, from: &[u8], to: &[u8]) {
        if self.open().is_some() {
            put_key_change(&mut self.records, table, from, to);
        }
    }

    /// Records a change of a schema.
    pub(crate) fn table(&mut self, table: u32, change: TableChange, schema: &[u8]) {
        if self.open().is_some() {
            put_table(&mut self.records, table, change, schema);
        }
    }

    /// The size of the current record in bytes.
    pub(crate) fn written(&self) -> usize {
        let start = self.now.as_ref().and_then(|now| now.start);
        start.map_or(0, |start| self.records.len() - start)
    }

    pub(crate) fn mark(&self) -> Mark {
        Mark(self.records.len())
    }

    /// Drops the changes since the mark.
    pub(crate) fn go_back(&mut self, mark: Mark) {
        self.records.truncate(mark.0);
        if let Some(now) = &mut self.now
            && now.start.is_some_and(|start| start >= mark.0)
        {
            now.start = None;
        }
    }

    /// Drops the current record.
    pub(crate) fn refuse(&mut self) {
        if let Some(start) = self.now.take().and_then(|now| now.start) {
            self.records.truncate(start);
        }
    }

    /// Completes the current record and adds it to `checksum`; returns false if it is too long and was dropped.
    #[must_use]
    pub(crate) fn end(&mut self, checksum: &mut Option<u64>, edition: Edition, limits: HistoryLimits) -> bool {
        let Some(Now { revision, start: Some(start), changes, is_undo, .. }) = self.now.take() else { return true };
        self.has_recorded_undo |= is_undo;
        finish(&mut self.records, start);
        // Beyond that size, its length field is wrong.
        if changes > 1 && u32::try_from(self.records.len() - start).is_ok() {
            merge_changes(&mut self.records, start);
        }
        add_to_checksum(checksum, &self.records[start..]);
        let bytes = self.records.len() - start;
        if bytes as u64 > max_record_bytes(edition, limits) {
            self.records.truncate(start);
            return false;
        }
        if let Some(size) = part_size(edition) {
            split_into_parts(&mut self.records, start, size);
        }
        self.first.get_or_insert(revision);
        true
    }

    /// Merges the changes of its only record, and returns that; it is empty without changes.
    pub(crate) fn take_merged(&mut self) -> Option<Vec<u8>> {
        u32::try_from(self.records.len()).ok()?;
        if !self.records.is_empty() {
            finish(&mut self.records, 0);
            merge_changes(&mut self.records, 0);
        }
        Some(std::mem::take(&mut self.records))
    }

    /// Gives the current record, which has no changes yet, those that follow the head of a merged one.
    pub(crate) fn adopt(&mut self, mut record: Vec<u8>, head_bytes: usize) {
        if !record.is_empty() && self.open().is_some() {
            record.splice(..head_bytes, self.records.drain(..));
            self.records = record;
        }
    }

    /// Reserves address space, so that large records are not copied as they grow. Without it, they still can.
    pub(crate) fn reserve(&mut self, bytes: u64) {
        let _ = self.records.try_reserve_exact(bytes as usize);
    }

    /// Adds a record, or a part of one, that another store has written.
    pub(crate) fn append_copy(&mut self, revision: u64, record: &[u8]) {
        self.first.get_or_insert(revision);
        self.records.extend_from_slice(record);
    }

    /// The records, and the revision of the first.
    pub(crate) fn records(&self) -> Option<(u64, &[u8])> {
        self.first.map(|first| (first, self.records.as_slice()))
    }

    /// As `records`, and empties it. Large records are not copied.
    pub(crate) fn take(&mut self) -> Option<(u64, Bytes)> {
        let records = match self.records.len() {
            ..=PART_BYTES => Bytes::copy_from_slice(&self.records),
            _ => std::mem::take(&mut self.records).into(),
        };
        self.records.clear();
        // A refused write may have needed more, and brings no checkpoint nearer that would free it.
        self.records.shrink_to(2 * records.len().clamp(CHUNK_BYTES, PART_BYTES));
        self.first.take().map(|first| (first, records))
    }

    /// Frees the room that it keeps for the next batch.
    pub(crate) fn release_buffer(&mut self) {
        self.records.shrink_to_fit();
    }
}

/// Adds bytes to the running checksum, if there is one. The function is part of edition 3, and must not change.
pub(crate) fn add_to_checksum(checksum: &mut Option<u64>, bytes: &[u8]) {
    *checksum = checksum.map(|seed| xxh3_64_with_seed(bytes, seed));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tables::change_log::change_record::{Logged, take};

    /// The key of a row, and its records before and after a write.
    type ChangedRow = (Vec<u8>, Option<Vec<u8>>, Option<Vec<u8>>);

    /// The rows of the only record.
    fn rows(recorder: &Recorder) -> Vec<ChangedRow> {
        let mut records = recorder.records().unwrap().1;
        let record = take("log", &mut records).unwrap().unwrap();
        assert!(records.is_empty());
        let mut rows = Vec::new();
        let own = |image: Option<&[u8]>| image.map(<[u8]>::to_vec);
        let row = |change: Logged<'_>| match change {
            Logged::Row(row) => {
                rows.push((row.key.to_vec(), own(row.before), own(row.after)));
                Ok(())
            }
            Logged::KeyChange { .. } | Logged::Table { .. } => Ok(()),
        };
        record.for_each("log", row).unwrap();
        rows
    }

    fn change(recorder: &mut Recorder, key: &[u8], before: &[u8], after: &[u8]) {
        let image = |image: &'_ [u8]| (!image.is_empty()).then(|| image.to_vec());
        let (before, after) = (image(before), image(after));
        let (before, after) = (before.as_deref(), after.as_deref());
        recorder.row(LoggedRow { table: 1, key, before, after, tombstone: None, expired: false });
    }

    #[test]
    fn a_row_stands_in_a_record_once_as_the_write_found_and_left_it() {
        let mut recorder = Recorder::default();
        recorder.begin(5, 0, 5);
        change(&mut recorder, b"b", b"1", b"2");
        change(&mut recorder, b"a", b"", b"1");
        change(&mut recorder, b"b", b"2", b"3");
        change(&mut recorder, b"b", b"3", b"");
        assert!(recorder.end(&mut None, Edition::NEWEST, HistoryLimits::default()));
        let told = [(b"b".to_vec(), Some(b"1".to_vec()), None), (b"a".to_vec(), None, Some(b"1".to_vec()))];
        assert_eq!(rows(&recorder), told);
    }

    #[test]
    fn parts_fit_a_chunk_from_edition_7() {
        let part_lengths = |edition| {
            let mut recorder = Recorder::default();
            recorder.begin(5, 0, 5);
            (0..5_u8).for_each(|key| change(&mut recorder, &[key], b"", &[7; 30_000]));
            assert!(recorder.end(&mut None, edition, HistoryLimits::default()));
            let mut records = recorder.records().unwrap().1;
            Vec::from_iter(
                std::iter::from_fn(|| take("log", &mut records).unwrap()).map(|part| part.bytes.len() / 1_000),
            )
        };
        assert_eq!(part_lengths(Edition(6)), [150]);
        assert_eq!(part_lengths(Edition(7)), [60, 60, 30]);
    }

    #[test]
    fn what_is_refused_or_taken_back_is_not_told() {
        let mut recorder = Recorder::default();
        recorder.begin(5, 0, 5);
        change(&mut recorder, b"a", b"1", b"2");
        recorder.refuse();
        assert!(recorder.records().is_none() && !recorder.is_on());
        recorder.begin(5, 0, 5);
        let mark = recorder.mark();
        change(&mut recorder, b"a", b"1", b"2");
        recorder.go_back(mark);
        change(&mut recorder, b"b", b"1", b"2");
        assert!(recorder.end(&mut None, Edition::NEWEST, HistoryLimits::default()));
        assert_eq!(rows(&recorder).len(), 1);
        assert_eq!(recorder.records().unwrap().0, 5);
    }
}
