//! The format of the change log's records, each with all changes of one revision.
//!
//! A record is its length (four bytes, little-endian) and its body: revision, time, command, user, and the changes.
//! Integers are encoded in groups of seven bits, lowest first; byte strings follow their length. Rows are the records
//! of the tables, undecoded.
//!
//! Since edition 3, marks may precede the changes, and a large record is stored in parts: records of the same revision,
//! of which all but the first are marked as continuations.

use std::ops::Range;

use crate::error::StoreError;

/// The size of the length field.
pub(crate) const LENGTH: usize = size_of::<u32>();

/// Flags that are combined to the kind of a row's change.
const HAS_BEFORE: u8 = 1;
const HAS_AFTER: u8 = 2;
/// The row was deleted, even if it was inserted again.
const HAS_TOMBSTONE: u8 = 4;
const EXPIRED: u8 = 8;

const CREATED: u8 = 16;
const ALTERED: u8 = 17;
const KEPT: u8 = 18;
const DROPPED: u8 = 19;
const REPLACED: u8 = 20;
const READERS: u8 = 21;
/// Since edition 7, like the next three.
const VIEW_CREATED: u8 = 22;
const VIEW_DROPPED: u8 = 23;
const BUILD_STEP: u8 = 24;
const UNDO_OF_MIGRATION: u8 = 25;
/// Since edition 8.
const KEY_CHANGE: u8 = 26;
/// The first kind that is no change.
const UNKNOWN: u8 = 27;

/// The marks of a record, in this order.
const CONTINUATION: u8 = 64;
const UNDO: u8 = 65;

/// The header of a record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Head<'r> {
    pub(crate) revision: u64,
    /// The time of the write, in milliseconds since 1970.
    pub(crate) at_ms: u64,
    /// The first revision of the command that wrote it.
    pub(crate) command: u64,
    /// The user who wrote it; empty without logins.
    pub(crate) by: &'r str,
    /// Whether it is a later part of its revision's record.
    pub(crate) is_continuation: bool,
    /// Whether an undo wrote it.
    pub(crate) is_undo: bool,
}

/// A change of a row. `before` and `after` are the row's records in its table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LoggedRow<'r> {
    pub(crate) table: u32,
    pub(crate) key: &'r [u8],
    pub(crate) before: Option<&'r [u8]>,
    pub(crate) after: Option<&'r [u8]>,
    /// If the row was deleted, even if it was inserted again: the revision of the previous deletion under this key, or
    /// 0.
    pub(crate) tombstone: Option<u64>,
    /// Whether it was deleted because it had expired.
    pub(crate) expired: bool,
}

/// How a table changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TableChange {
    Created,
    Altered,
    /// The names and types of its columns are unchanged.
    Kept,
    Dropped,
    /// All its rows were replaced, and are not listed.
    Replaced,
    /// It is being dropped. In place of a schema it has the users who may read it, one per line.
    Readers,
    /// It is a view. Only the undo of a migration and the list of commands know of these two.
    ViewCreated,
    ViewDropped,
    /// More of its rows were added to an index, or checked. In place of a schema it has the name of that index, if any.
    BuildStep,
    /// The write reverts a migration. It has no table, and in place of a schema the revision before that, and its last one.
    Undo,
}

impl TableChange {
    /// Whether it comes with the schema of a table.
    pub(crate) fn has_table(self) -> bool {
        use TableChange::{Altered, Created, Dropped, Kept, Replaced};
        matches!(self, Created | Altered | Kept | Dropped | Replaced)
    }
}

/// A change in a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Logged<'r> {
    Row(LoggedRow<'r>),
    /// Follows the deletion and the insertion by which an update has changed the id of a row.
    KeyChange {
        table: u32,
        from: &'r [u8],
        to: &'r [u8],
    },
    /// A table's schema: the new one, or the last one of a dropped table.
    Table {
        table: u32,
        change: TableChange,
        schema: &'r [u8],
    },
}

pub(crate) fn put_number(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

pub(super) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_number(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

/// Begins a record; `finish` fills in its length.
pub(crate) fn put_head(out: &mut Vec<u8>, head: Head<'_>) {
    out.extend_from_slice(&[0; LENGTH]);
    put_number(out, head.revision);
    put_number(out, head.at_ms);
    // Most commands are a single write.
    put_number(out, head.revision - head.command.min(head.revision));
    put_bytes(out, head.by.as_bytes());
    out.extend(head.is_continuation.then_some(CONTINUATION));
    out.extend(head.is_undo.then_some(UNDO));
}

/// Completes the record that begins at `start`.
pub(crate) fn finish(out: &mut [u8], start: usize) {
    let length = (out.len() - start - LENGTH) as u32;
    out[start..start + LENGTH].copy_from_slice(&length.to_le_bytes());
}

/// Writes the part of a row's change that precedes its images.
pub(super) fn put_row_head(out: &mut Vec<u8>, row: LoggedRow<'_>) {
    let flag = |there: bool, flag: u8| if there { flag } else { 0 };
    let images = flag(row.before.is_some(), HAS_BEFORE) | flag(row.after.is_some(), HAS_AFTER);
    out.push(images | flag(row.tombstone.is_some(), HAS_TOMBSTONE) | flag(row.expired, EXPIRED));
    put_number(out, row.table.into());
    put_bytes(out, row.key);
    if let Some(tombstone) = row.tombstone {
        put_number(out, tombstone);
    }
}

pub(crate) fn put_row(out: &mut Vec<u8>, row: LoggedRow<'_>) {
    put_row_head(out, row);
    for image in [row.before, row.after].into_iter().flatten() {
        put_bytes(out, image);
    }
}

pub(super) fn put_key_change(out: &mut Vec<u8>, table: u32, from: &[u8], to: &[u8]) {
    out.push(KEY_CHANGE);
    put_number(out, table.into());
    put_bytes(out, from);
    put_bytes(out, to);
}

pub(crate) fn put_table(out: &mut Vec<u8>, table: u32, change: TableChange, schema: &[u8]) {
    out.push(match change {
        TableChange::Created => CREATED,
        TableChange::Altered => ALTERED,
        TableChange::Kept => KEPT,
        TableChange::Dropped => DROPPED,
        TableChange::Replaced => REPLACED,
        TableChange::Readers => READERS,
        TableChange::ViewCreated => VIEW_CREATED,
        TableChange::ViewDropped => VIEW_DROPPED,
        TableChange::BuildStep => BUILD_STEP,
        TableChange::Undo => UNDO_OF_MIGRATION,
    });
    put_number(out, table.into());
    put_bytes(out, schema);
}

#[cfg(test)]
pub(crate) fn put_change(out: &mut Vec<u8>, change: Logged<'_>) {
    match change {
        Logged::Row(row) => put_row(out, row),
        Logged::Table { table, change, schema } => put_table(out, table, change, schema),
        Logged::KeyChange { table, from, to } => put_key_change(out, table, from, to),
    }
}

/// A record whose changes are not decoded yet.
#[derive(Clone, Copy)]
pub(crate) struct Record<'r> {
    pub(crate) head: Head<'r>,
    /// The whole record.
    pub(crate) bytes: &'r [u8],
    changes: &'r [u8],
}

/// Removes the first record from `bytes`; `None` if they are empty.
pub(crate) fn take<'r>(file: &str, bytes: &mut &'r [u8]) -> Result<Option<Record<'r>>, StoreError> {
    if bytes.is_empty() {
        return Ok(None);
    }
    take_record(bytes).map(Some).ok_or_else(|| bad(file))
}

fn bad(file: &str) -> StoreError {
    StoreError::damaged(file, "a record of the change log is invalid")
}

fn take_record<'r>(bytes: &mut &'r [u8]) -> Option<Record<'r>> {
    let whole = *bytes;
    let (length, rest) = whole.split_first_chunk::<LENGTH>()?;
    let (mut body, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
    let revision = take_number(&mut body)?;
    let at_ms = take_number(&mut body)?;
    let command = revision.checked_sub(take_number(&mut body)?)?;
    let by = std::str::from_utf8(take_bytes(&mut body)?).ok()?;
    *bytes = rest;
    let mut take_mark = |mark: u8| body.strip_prefix(&[mark]).map(|rest| body = rest).is_some();
    let head =
        Head { revision, at_ms, command, by, is_continuation: take_mark(CONTINUATION), is_undo: take_mark(UNDO) };
    Some(Record { head, bytes: &whole[..whole.len() - rest.len()], changes: body })
}

impl<'r> Record<'r> {
    /// Its changes, in order.
    pub(crate) fn changes(&self, file: &str) -> Result<Vec<Logged<'r>>, StoreError> {
        self.iter(file).collect()
    }

    /// Decodes its changes one by one. A list of them can be several times as large as the record.
    pub(crate) fn iter(self, file: &str) -> impl Iterator<Item = Result<Logged<'r>, StoreError>> {
        let mut offset = 0;
        std::iter::from_fn(move || self.change_at(file, &mut offset).transpose())
    }

    /// Decodes the change at an offset, which is 0 for the first, and advances the offset to the next one.
    pub(crate) fn change_at(&self, file: &str, offset: &mut usize) -> Result<Option<Logged<'r>>, StoreError> {
        let Some(mut rest) = self.changes.get(*offset..).filter(|rest| !rest.is_empty()) else { return Ok(None) };
        let change = take_change(&mut rest).ok_or_else(|| bad(file))?;
        *offset = self.changes.len() - rest.len();
        Ok(Some(change))
    }

    /// Its changes with their positions in `bytes`, up to the first invalid one.
    pub(crate) fn spans(&self) -> impl Iterator<Item = (Range<usize>, Logged<'r>)> + use<'r> {
        let (length, mut rest) = (self.bytes.len(), self.changes);
        std::iter::from_fn(move || {
            let start = length - rest.len();
            take_change(&mut rest).map(|change| (start..length - rest.len(), change))
        })
    }

    /// Calls `each` for its changes, in order.
    pub(crate) fn for_each(
        &self,
        file: &str,
        mut each: impl FnMut(Logged<'r>) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut rest = self.changes;
        while !rest.is_empty() {
            each(take_change(&mut rest).ok_or_else(|| bad(file))?)?;
        }
        Ok(())
    }
}

pub(super) fn take_change<'r>(bytes: &mut &'r [u8]) -> Option<Logged<'r>> {
    let (kind, rest) = bytes.split_first()?;
    *bytes = rest;
    let table = take_number(bytes)?.try_into().ok()?;
    let change = match *kind {
        CREATED => TableChange::Created,
        ALTERED => TableChange::Altered,
        KEPT => TableChange::Kept,
        DROPPED => TableChange::Dropped,
        REPLACED => TableChange::Replaced,
        READERS => TableChange::Readers,
        VIEW_CREATED => TableChange::ViewCreated,
        VIEW_DROPPED => TableChange::ViewDropped,
        BUILD_STEP => TableChange::BuildStep,
        UNDO_OF_MIGRATION => TableChange::Undo,
        KEY_CHANGE => return Some(Logged::KeyChange { table, from: take_bytes(bytes)?, to: take_bytes(bytes)? }),
        UNKNOWN.. => return None,
        kind => {
            let has = |flag: u8| kind & flag != 0;
            let key = take_bytes(bytes)?;
            let tombstone = if has(HAS_TOMBSTONE) { Some(take_number(bytes)?) } else { None };
            let before = if has(HAS_BEFORE) { Some(take_bytes(bytes)?) } else { None };
            let after = if has(HAS_AFTER) { Some(take_bytes(bytes)?) } else { None };
            return Some(Logged::Row(LoggedRow { table, key, before, after, tombstone, expired: has(EXPIRED) }));
        }
    };
    Some(Logged::Table { table, change, schema: take_bytes(bytes)? })
}

fn take_number(bytes: &mut &[u8]) -> Option<u64> {
    let (mut number, mut shift) = (0, 0);
    loop {
        let (byte, rest) = bytes.split_first()?;
        *bytes = rest;
        number |= u64::from(byte & 0x7f).checked_shl(shift)?;
        if *byte < 0x80 {
            return Some(number);
        }
        shift += 7;
    }
}

fn take_bytes<'r>(bytes: &mut &'r [u8]) -> Option<&'r [u8]> {
    let length = take_number(bytes)?.try_into().ok()?;
    let (taken, rest) = bytes.split_at_checked(length)?;
    *bytes = rest;
    Some(taken)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_come_back_and_none_that_is_cut_short_does() {
        let row =
            LoggedRow { table: 300, key: b"k", before: Some(b"old"), after: None, tombstone: Some(7), expired: true };
        let changes = [
            Logged::Row(row),
            Logged::Row(LoggedRow { before: None, after: Some(&[7; 200]), tombstone: None, expired: false, ..row }),
            Logged::Table { table: 1, change: TableChange::Altered, schema: b"schema" },
            Logged::KeyChange { table: 2, from: b"old", to: b"new" },
        ];
        let heads = [
            Head { revision: 9, at_ms: 1 << 41, command: 9, ..Head::default() },
            Head { revision: u64::MAX, at_ms: 0, command: 3, by: "sara", is_continuation: true, is_undo: true },
        ];
        let mut log = Vec::new();
        for head in heads {
            let start = log.len();
            put_head(&mut log, head);
            for change in changes {
                put_change(&mut log, change);
            }
            finish(&mut log, start);
        }
        let mut rest = log.as_slice();
        for head in heads {
            let record = take("log", &mut rest).unwrap().unwrap();
            assert_eq!(record.head, head);
            let mut found = Vec::new();
            record
                .for_each("log", |change| {
                    found.push(change);
                    Ok(())
                })
                .unwrap();
            assert_eq!(found, changes);
        }
        assert!(take("log", &mut rest).unwrap().is_none());
        let first = take("log", &mut log.as_slice()).unwrap().unwrap().bytes.len();
        assert!((1..first).all(|length| take("log", &mut &log[..length]).is_err()));
    }
}
