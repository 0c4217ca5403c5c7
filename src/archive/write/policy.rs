//! Decides how long an archive keeps its moments. Each point records `--keep`, so that a run without it deletes no more.

use std::collections::BTreeSet;
use std::time::Duration;

use super::survey::Survey;
use crate::error::Result;
use crate::storage::{Archive, Retention};

const DEFAULT_KEEP: Duration = Duration::from_secs(14 * 86_400);
/// The most points that each search for the recorded retention reads.
const MAX_READS: usize = 16;

/// The retention of one run.
#[derive(Clone, Copy)]
pub(super) struct Policy {
    explicit: Option<Duration>,
    is_once: bool,
    /// The newest that was found in the archive.
    recorded: Option<Retention>,
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

impl Policy {
    pub(super) fn new(explicit: Option<Duration>, is_once: bool) -> Policy {
        Policy { explicit, is_once, recorded: None }
    }

    /// The retention that an archive records; `None` if it is empty, or release 0.5 has written it.
    pub(super) async fn recorded_in(archive: &Archive) -> Result<Option<Duration>> {
        let survey = Survey::take(archive).await?;
        if survey.newest_points.is_empty() {
            return Ok(None);
        }
        let mut policy = Policy::new(None, true);
        policy.refresh(archive, &survey).await?;
        Ok(policy.recorded.map(|recorded| Duration::from_millis(recorded.keep_ms)))
    }

    /// Reads the retention that the archive records.
    pub(super) async fn refresh(&mut self, archive: &Archive, survey: &Survey) -> Result<()> {
        let points = &survey.newest_points;
        if points.is_empty() {
            self.adopt(Some(Retention { set_ms: 0, keep_ms: millis(DEFAULT_KEEP) }));
        }
        for object in points.iter().rev().take(MAX_READS) {
            let recorded = archive.find_manifest(object).await?.and_then(|manifest| manifest.retention);
            if recorded.is_some() {
                self.adopt(recorded);
                break;
            }
        }
        // A run beside another archiver ends in a point that the newer ones do not continue.
        let continued: BTreeSet<u64> = points.iter().filter_map(|object| Some(object.point()?.previous_ms)).collect();
        let older = points.iter().rev().skip(1);
        let ends = older.filter(|object| object.point().is_some_and(|point| !continued.contains(&point.time_ms)));
        for object in ends.take(MAX_READS).collect::<Vec<_>>() {
            self.adopt(archive.find_manifest(object).await?.and_then(|manifest| manifest.retention));
        }
        Ok(())
    }

    /// Takes over what a copy of this policy has read.
    pub(super) fn merge(&mut self, other: Policy) {
        self.adopt(other.recorded);
    }

    fn adopt(&mut self, recorded: Option<Retention>) {
        self.recorded = self.recorded.max(recorded);
    }

    /// What a point of this time records.
    pub(super) fn record(&self, time_ms: u64) -> Option<Retention> {
        let Some(keep) = self.explicit else { return self.recorded };
        // The new value must win even if the clock has stepped back.
        let set_ms = self.recorded.map_or(time_ms, |recorded| time_ms.max(recorded.set_ms + 1));
        Some(Retention { set_ms, keep_ms: millis(keep) })
    }

    /// How far back moments must stay; `None` if this run cannot know.
    pub(super) fn keep(&self) -> Option<Duration> {
        match (self.explicit, self.recorded) {
            (Some(keep), _) => Some(keep),
            (None, Some(recorded)) => Some(Duration::from_millis(recorded.keep_ms).max(DEFAULT_KEEP)),
            (None, None) if self.is_once => None,
            (None, None) => Some(DEFAULT_KEEP),
        }
    }
}
