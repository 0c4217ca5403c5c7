//! Finds revisions by their time, also if clocks were wrong.
//!
//! The times of records only go back at *breaks*, which apply notes; so each run of records between two breaks can be
//! searched by bisection. A break does not say which side had the wrong clock: the closest time decides.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::changes::Records;
use crate::StoreError;
use crate::engine::Snapshot;
use crate::read::View;
use crate::tables::{decode, keys};

/// What the history knows about its times, in milliseconds since 1970. Stored since edition 3.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Timeline {
    /// The history has all changes after this time.
    pub(crate) since_ms: Option<u64>,
    /// The time of the last change before the history, or that of the write which began it.
    pub(crate) stamp_ms: Option<u64>,
    /// The revisions after which the time went back, in order.
    pub(crate) breaks: Vec<u64>,
}

/// The revision and the time of a record.
#[derive(Clone, Copy)]
pub(crate) struct Stamp {
    pub(crate) revision: u64,
    pub(crate) at_ms: u64,
}

/// The last record of a run up to a time, and the time of the run's next record.
type RunAt = (Option<Stamp>, Option<u64>);

/// The first record after `run.start`, up to `run.end`, and its position in the log.
fn first_record(snapshot: &Snapshot, run: Range<u64>) -> Result<Option<(Stamp, u64)>, StoreError> {
    let mut records = Records::new(snapshot, run.start)?;
    let first = records.next()?.map(|record| Stamp { revision: record.head.revision, at_ms: record.head.at_ms });
    Ok(first.filter(|first| first.revision <= run.end).map(|first| (first, records.place())))
}

/// The last record after `run.start`, up to `run.end`, for which `holds` returns true, given its time and its position
/// in the log. It must be true for all records up to one, and false for all later ones.
pub(crate) fn last_record(
    snapshot: &Snapshot,
    run: Range<u64>,
    holds: impl Fn(u64, u64) -> bool,
) -> Result<Option<Stamp>, StoreError> {
    // A binary search over revisions, because records are found by them.
    let (mut low, mut high, mut found) = (run.start, run.end, None);
    while low < high {
        let middle = low + (high - low) / 2;
        match first_record(snapshot, middle..run.end)?.filter(|(next, place)| holds(next.at_ms, *place)) {
            Some((next, _)) => (found, low) = (Some(next), next.revision),
            None => high = middle,
        }
    }
    Ok(found)
}

impl View {
    /// The revision after which the history begins; the current one if there is no history.
    pub fn oldest(&self) -> u64 {
        self.history().map_or(self.revision(), |history| history.oldest)
    }

    fn timeline(&self) -> Result<Timeline, StoreError> {
        let snapshot = self.snapshot();
        Ok(snapshot.look(&keys::timeline(), |record| decode(snapshot.file(), record))?.unwrap_or_default())
    }

    /// Where the time `at_ms` falls in each run.
    fn runs_at(&self, timeline: &Timeline, at_ms: u64) -> Result<Vec<RunAt>, StoreError> {
        let (mut start, mut runs) = (self.oldest(), Vec::new());
        for end in timeline.breaks.iter().copied().chain([self.revision()]) {
            let last = last_record(self.snapshot(), start..end, |time, _| time <= at_ms)?;
            let next = first_record(self.snapshot(), last.map_or(start, |last| last.revision)..end)?;
            runs.push((last, next.map(|(next, _)| next.at_ms)));
            start = start.max(end);
        }
        Ok(runs)
    }

    /// The last revision written up to the time `at_ms`; `None` if that is before the history. `now_ms` is the present.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn revision_at(&self, at_ms: u64, now_ms: u64) -> Result<Option<u64>, StoreError> {
        let Some(history) = self.history() else { return Ok(None) };
        let timeline = self.timeline()?;
        let since_ms = timeline.since_ms.filter(|since_ms| *since_ms <= now_ms);
        let is_before_beginning = since_ms.is_some_and(|since_ms| at_ms < since_ms);
        let mut best = since_ms.filter(|_| !is_before_beginning).map(|at_ms| Stamp { revision: history.oldest, at_ms });
        // Whether no record lies between `best` and the next run, whose first records then follow it in any case.
        let mut is_adjacent = true;
        for (last, next_ms) in self.runs_at(&timeline, at_ms)? {
            let best_ms = best.map_or(0, |best| best.at_ms);
            if let Some(last) = last {
                is_adjacent |= last.at_ms >= best_ms;
                if is_adjacent {
                    best = Some(Stamp { at_ms: last.at_ms.max(best_ms), ..last });
                }
            }
            is_adjacent &= next_ms.is_none();
            // Later runs only have such a time if their clock was behind.
            if is_before_beginning {
                break;
            }
        }
        Ok(best.map(|best| best.revision).or((history.oldest == 0).then_some(0)))
    }

    /// The last revision up to which all changes are older than `until_ms`, apart from those whose time is in the future.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn revision_aged_by(&self, until_ms: u64, now_ms: u64) -> Result<Option<u64>, StoreError> {
        let mut through = None;
        for (last, next_ms) in self.runs_at(&self.timeline()?, until_ms)? {
            through = last.map(|last| last.revision).or(through);
            if next_ms.is_some_and(|next_ms| next_ms <= now_ms) {
                break;
            }
        }
        Ok(through)
    }

    /// The last revision whose records are followed by more than `bytes` bytes of history; `None` if there is none.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn revision_before_last(&self, bytes: u64) -> Result<Option<u64>, StoreError> {
        let (end, all) = (self.snapshot().log.end(), self.oldest()..self.revision());
        let last = last_record(self.snapshot(), all, |_, place| end.saturating_sub(place) > bytes)?;
        Ok(last.map(|last| last.revision))
    }

    /// When a revision was written, in milliseconds since 1970; `None` if the history does not have it.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn time_of(&self, revision: u64) -> Result<Option<u64>, StoreError> {
        let Some(before) = revision.checked_sub(1).filter(|before| *before >= self.oldest()) else { return Ok(None) };
        Ok(first_record(self.snapshot(), before..revision)?.map(|(found, _)| found.at_ms))
    }

    /// The known revisions before and after one that a restore has jumped over. The history does not record such a
    /// jump, so this only detects revisions far from its start, such as a Unix time.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn gap_around(&self, revision: u64) -> Result<Option<(u64, u64)>, StoreError> {
        // A whole restore continues at the microseconds since 1970, even if it fails.
        const MIN_AFTER_RESTORE: u64 = 1_000_000_000_000_000;
        // More consecutive writes without a record, such as logins, than a history can span.
        const MAX_UNRECORDED: u64 = 100_000_000;
        if self.revision() < MIN_AFTER_RESTORE || !(self.oldest()..MIN_AFTER_RESTORE).contains(&revision) {
            return Ok(None);
        }
        let before = last_record(self.snapshot(), self.oldest()..revision, |_, _| true)?;
        let before = before.map_or(self.oldest(), |stamp| stamp.revision);
        let after = first_record(self.snapshot(), revision..self.revision())?;
        let after = after.map_or(self.revision(), |(stamp, _)| stamp.revision);
        Ok((revision - before > MAX_UNRECORDED && after >= MIN_AFTER_RESTORE).then_some((before, after)))
    }

    /// The time of the last change up to a revision, which tells this history from another one with the same revisions;
    /// `None` if it is not known.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn last_change_time(&self, revision: u64) -> Result<Option<u64>, StoreError> {
        if revision < self.oldest() {
            return Ok(None);
        }
        match last_record(self.snapshot(), self.oldest()..revision, |_, _| true)? {
            Some(last) => Ok(Some(last.at_ms)),
            None => Ok(self.timeline()?.stamp_ms),
        }
    }
}
