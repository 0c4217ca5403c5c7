//! What an archiver needs of a listing, in memory that does not grow with the number of restore points.

use std::collections::{BTreeMap, BTreeSet};

use crate::error::Result;
use crate::storage::{Archive, Content, CopyState, Coverage, FULL, LOG, Object, POINTS, Timeline};
use ddb_model::{LogPosition, RestorePoint};

/// More than the points between two hourly surveys, at an interval of one second.
const NEWEST_POINTS: usize = 4_096;

#[derive(Default)]
pub(super) struct Survey {
    pub(super) coverage: Coverage,
    pub(super) newest_points: BTreeSet<Object>,
    /// The size of the log since the newest copies.
    pub(super) log_bytes: u64,
    /// The newest stored entry of each log.
    log_ends: BTreeMap<Timeline, LogPosition>,
}

impl Survey {
    /// Points are listed first, because they are written last.
    pub(super) async fn take(archive: &Archive) -> Result<Survey> {
        let mut survey = Survey::default();
        let add_point = |object: Object| {
            if survey.newest_points.insert(object) && survey.newest_points.len() > NEWEST_POINTS {
                survey.newest_points.pop_first();
            }
        };
        archive.list(POINTS, add_point).await?;
        archive.list(FULL, |object| survey.coverage.add(&object)).await?;
        let add_log = |object: Object| {
            survey.coverage.add(&object);
            let Content::Log { timeline, after, last, proof } = object.content else { return };
            let ([crc, checksum], end) =
                (proof.map(|value| (value != 0).then_some(value)), survey.log_ends.entry(timeline).or_default());
            if last > end.index {
                *end = LogPosition { index: last, entry_crc: crc.map(|crc| crc as u32), checksum };
            }
            if survey.coverage.base(timeline, u64::MAX).is_some_and(|copy| copy.index <= after)
                && survey.newest_points.last().and_then(|newest| newest.point()?.index(timeline)).is_some()
            {
                survey.log_bytes += object.bytes;
            }
        };
        archive.list(LOG, add_log).await?;
        Ok(survey)
    }

    /// Moves a point to the ends of the stored logs, which a killed archiver leaves later. With `unbroken`, only without a gap.
    pub(super) fn advanced(&self, mut point: RestorePoint, unbroken: bool) -> RestorePoint {
        for shard in &mut point.shards {
            let reach = if unbroken { self.coverage.reach(shard.timeline, shard.position.index) } else { u64::MAX };
            let end =
                self.log_ends.get(&shard.timeline).filter(|end| end.index > shard.position.index && end.index <= reach);
            shard.position = *end.unwrap_or(&shard.position);
        }
        point
    }

    /// The copies that a point is restored from, with the time and revision of the oldest; or what it lacks.
    pub(super) fn base_of(&self, object: &Object) -> std::result::Result<CopyState, String> {
        let point = object.point().filter(|_| self.newest_points.last() >= Some(object));
        let point = point.ok_or_else(|| format!("object {} is missing", object.name()))?;
        let copies = point
            .positions
            .iter()
            .filter_map(|&(timeline, index)| self.coverage.base(timeline, index))
            .map(|copy| self.coverage.copies[&copy]);
        let oldest = copies.clone().min_by_key(|copy| copy.time_ms).unwrap_or_default();
        self.coverage
            .missing_for(point)
            .map_or(Ok(CopyState { bytes: copies.map(|copy| copy.bytes).sum(), ..oldest }), Err)
    }
}
