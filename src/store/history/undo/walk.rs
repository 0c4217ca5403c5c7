//! Reads the selected changes one at a time, and finds them again by their positions.

use std::ops::Range;
use std::sync::Arc;

use crate::StoreError;
use crate::engine::Snapshot;
use crate::history::changes::Records;
use crate::tables::{Head, Logged, LoggedRow};

/// The place of a change in the log of one view.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    pub(super) revision: u64,
    /// The place of its record, or of its part of one.
    record: u64,
    offset: usize,
}

/// How far a walk has come.
#[derive(Clone, Copy)]
pub(super) struct WalkMark {
    /// The number of segments that were not begun; the last of them is next.
    pub(super) segments_left: usize,
    /// The next change of the current segment, if there is such a segment.
    next: Option<Position>,
}

/// A cursor over segments of the log.
pub(super) struct Walk {
    snapshot: Arc<Snapshot>,
    segments: Vec<Range<u64>>,
    /// The records from the one that `mark` points into.
    records: Option<Records>,
    mark: WalkMark,
}

impl Walk {
    /// Reads the last segment first. Each has the revisions after its `start`, up to its `end`.
    pub(super) fn new(snapshot: &Arc<Snapshot>, segments: Vec<Range<u64>>) -> Walk {
        let mark = WalkMark { segments_left: segments.len(), next: None };
        Walk { snapshot: snapshot.clone(), segments, records: None, mark }
    }

    pub(super) fn mark(&self) -> WalkMark {
        self.mark
    }

    pub(super) fn reset(&mut self, mark: WalkMark) -> Result<(), StoreError> {
        if let Some(position) = mark.next {
            self.seek(position)?;
        }
        self.mark = mark;
        Ok(())
    }

    /// Moves to a change for `row_at`. That is cheap if it follows the last one in its revision.
    pub(super) fn seek(&mut self, position: Position) -> Result<(), StoreError> {
        let is_ahead =
            self.mark.next.is_some_and(|next| next.revision == position.revision && next.record <= position.record);
        let mut records = match self.records.take().filter(|_| is_ahead) {
            Some(records) => records,
            None => Records::new(&self.snapshot, position.revision - 1)?,
        };
        while records.place() != position.record && records.next()?.is_some() {}
        self.records = Some(records);
        self.mark.next = Some(position);
        Ok(())
    }

    /// Moves to the next change of a row that is selected by the head of its record and the id of its table.
    pub(super) fn advance(&mut self, selects: impl Fn(Head<'_>, u32) -> bool) -> Result<Option<Position>, StoreError> {
        loop {
            if let (Some(records), Some(next)) = (&self.records, &mut self.mark.next)
                && let Some(record) = records.current()?
            {
                let mut position = *next;
                while let Some(change) = record.change_at(self.snapshot.file(), &mut next.offset)? {
                    if matches!(change, Logged::Row(row) if selects(record.head, row.table)) {
                        return Ok(Some(position));
                    }
                    position = *next;
                }
            }
            if !self.next_record()? {
                return Ok(None);
            }
        }
    }

    /// Moves to the next record, or to the end of the segment; returns false after the last segment.
    fn next_record(&mut self) -> Result<bool, StoreError> {
        let mut records = match self.records.take().filter(|_| self.mark.next.is_some()) {
            Some(records) => records,
            None if self.mark.segments_left == 0 => return Ok(false),
            None => {
                self.mark.segments_left -= 1;
                Records::new(&self.snapshot, self.segments[self.mark.segments_left].start)?
            }
        };
        let end = self.segments[self.mark.segments_left].end;
        let revision = records.next()?.map(|record| record.head.revision).filter(|revision| *revision <= end);
        self.mark.next = revision.map(|revision| Position { revision, record: records.place(), offset: 0 });
        self.records = Some(records);
        Ok(true)
    }

    /// The change to which `advance` or `seek` has moved.
    pub(super) fn row_at(&self, mut position: Position) -> Result<LoggedRow<'_>, StoreError> {
        let file = self.snapshot.file();
        let record = self.records.as_ref().map_or(Ok(None), Records::current)?;
        match record.map_or(Ok(None), |record| record.change_at(file, &mut position.offset))? {
            Some(Logged::Row(row)) => Ok(row),
            _ => Err(StoreError::damaged(file, "a change of the history cannot be read again")),
        }
    }
}
