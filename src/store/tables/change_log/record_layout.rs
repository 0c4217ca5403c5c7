//! Gives a finished change record its stored form. It works in place, as a record can take a good part of the memory.

use std::ops::Range;

use super::change_record::{
    Head, Logged, LoggedRow, finish, put_bytes, put_head, put_number, put_row_head, take, take_change,
};

/// A range of a record, and the bytes that replace it.
type Edit = (Range<usize>, Vec<u8>);

/// Merges the changes of each row in the last record, which begins at `start`, into the first of them.
pub(super) fn merge_changes(records: &mut Vec<u8>, start: usize) {
    let Ok(Some(record)) = take("", &mut &records[start..]) else { return };
    let locate =
        |(span, change): (Range<usize>, _)| as_row(change).map(|row| ((row.table, row.key), (span.start, span.end)));
    let mut rows: Vec<_> = record.spans().filter_map(locate).collect();
    rows.sort_unstable();
    let mut edits: Vec<Edit> = Vec::new();
    for repeated in rows.chunk_by(|a, b| a.0 == b.0).filter(|changes| changes.len() > 1) {
        let mut spans = repeated.iter().map(|(_, (start, end))| *start..*end);
        let mut changes = spans.clone().filter_map(|span| as_row(take_change(&mut &record.bytes[span])?));
        let (Some(span), Some(first)) = (spans.next(), changes.next()) else { continue };
        let merged = changes.fold(first, |earlier, later| LoggedRow {
            before: earlier.before,
            tombstone: earlier.tombstone.or(later.tombstone),
            ..later
        });
        // The old row stays where it is, between the head and the new row.
        let (head_end, mut after) = (span.start + up_to_old_row(first).len(), Vec::new());
        merged.after.inspect(|image| put_bytes(&mut after, image));
        edits.push((span.start..head_end, up_to_old_row(merged)));
        edits.push((head_end + first.before.map_or(0, <[u8]>::len)..span.end, after));
        edits.extend(spans.map(|span| (span, Vec::new())));
    }
    edits.sort_unstable_by_key(|(range, _)| (range.start, range.end));
    splice(records, start, &edits);
    finish(records, start);
}

fn as_row(change: Logged<'_>) -> Option<LoggedRow<'_>> {
    if let Logged::Row(row) = change { Some(row) } else { None }
}

/// The encoding of a change before the bytes of its old row.
fn up_to_old_row(row: LoggedRow<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    put_row_head(&mut bytes, row);
    row.before.inspect(|image| put_number(&mut bytes, image.len() as u64));
    bytes
}

/// Where a part of a record ends.
#[derive(Clone, Copy, Debug)]
pub(super) enum PartSize {
    /// With the change that makes it longer than this.
    Above(usize),
    /// Before the change that would make it longer than this, unless that is its first.
    AtMost(usize),
}

/// Divides the last record, which begins at `start`, into parts.
pub(super) fn split_into_parts(records: &mut Vec<u8>, start: usize, size: PartSize) {
    let (PartSize::Above(limit) | PartSize::AtMost(limit)) = size;
    if records.len() - start <= limit {
        return;
    }
    let Ok(Some(record)) = take("", &mut &records[start..]) else { return };
    let (mut head, mut edits, mut starts) = (Vec::new(), Vec::<Edit>::new(), vec![start]);
    put_head(&mut head, Head { is_continuation: true, ..record.head });
    for (index, (span, _)) in record.spans().enumerate() {
        let position = start + span.start + edits.len() * head.len();
        let length = position - starts[edits.len()];
        let is_full = match size {
            PartSize::Above(_) => length > limit,
            PartSize::AtMost(_) => index > 0 && length + span.len() > limit,
        };
        if is_full {
            starts.push(position);
            edits.push((span.start..span.start, head.clone()));
        }
    }
    splice(records, start, &edits);
    starts.push(records.len());
    starts.windows(2).for_each(|part| finish(&mut records[..part[1]], part[0]));
}

/// Applies sorted edits that do not overlap. Their ranges count from `start`.
fn splice(buffer: &mut Vec<u8>, start: usize, edits: &[Edit]) {
    let Some((first, _)) = edits.first() else { return };
    // For each edit, the bytes that follow it and their new position.
    let (mut moves, mut length) = (Vec::with_capacity(edits.len()), start + first.start);
    for (index, (range, bytes)) in edits.iter().enumerate() {
        let kept = start + range.end..edits.get(index + 1).map_or(buffer.len(), |(next, _)| start + next.start);
        moves.push((kept.clone(), length + bytes.len()));
        length += bytes.len() + kept.len();
    }
    buffer.resize(length.max(buffer.len()), 0);
    // In this order, no move overwrites the source of a later one.
    let left = moves.iter().filter(|(kept, to)| *to < kept.start);
    for (kept, to) in left.chain(moves.iter().rev().filter(|(kept, to)| *to > kept.start)) {
        buffer.copy_within(kept.clone(), *to);
    }
    for ((_, bytes), (_, end)) in edits.iter().zip(moves) {
        buffer[end - bytes.len()..end].copy_from_slice(bytes);
    }
    buffer.truncate(length);
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::option::of;
    use proptest::prelude::*;

    use super::*;
    use crate::tables::change_log::change_record::put_row;

    /// Encodes rows as a record in parts, after one byte of other data.
    fn encode(rows: &[LoggedRow<'_>], size: PartSize) -> Vec<u8> {
        let (mut out, mut start) = (vec![7], 1);
        put_head(&mut out, Head::default());
        for (index, row) in rows.iter().enumerate() {
            let mut longer = out[start..].to_vec();
            put_row(&mut longer, *row);
            let is_full = match size {
                PartSize::Above(limit) => out.len() - start > limit,
                PartSize::AtMost(limit) => index > 0 && longer.len() > limit,
            };
            if is_full {
                finish(&mut out, start);
                start = out.len();
                put_head(&mut out, Head { is_continuation: true, ..Head::default() });
            }
            put_row(&mut out, *row);
        }
        finish(&mut out, start);
        out
    }

    proptest! {
        #[test]
        fn editing_in_place_equals_encoding_anew(
            changes in vec((0..6_u32, of(vec(any::<u8>(), 0..200)), of(vec(any::<u8>(), 0..200)), of(0..300_u64)), 0..12),
            size in prop_oneof![(0..600_usize).prop_map(PartSize::Above), (0..600_usize).prop_map(PartSize::AtMost)],
        ) {
            let rows = Vec::from_iter(changes.iter().map(|(table, before, after, tombstone)| {
                let (before, after) = (before.as_deref(), after.as_deref());
                LoggedRow { table: *table, key: b"k", before, after, tombstone: *tombstone, expired: after.is_none() }
            }));
            let mut merged: Vec<LoggedRow<'_>> = Vec::new();
            for row in &rows {
                match merged.iter_mut().find(|first| first.table == row.table) {
                    Some(first) => {
                        *first = LoggedRow { before: first.before, tombstone: first.tombstone.or(row.tombstone), ..*row }
                    }
                    None => merged.push(*row),
                }
            }
            let mut records = encode(&rows, PartSize::Above(usize::MAX));
            merge_changes(&mut records, 1);
            prop_assert_eq!(&records, &encode(&merged, PartSize::Above(usize::MAX)));
            split_into_parts(&mut records, 1, size);
            prop_assert_eq!(records, encode(&merged, size));
        }
    }
}
