//! What an archiver needs of a listing, in memory that does not grow with the number of restore points.

use std::collections::{BTreeMap, BTreeSet};

use crate::error::Result;
use crate::storage::{Archive, Content, CopyState, Coverage, FULL, LOG, Object, POINTS, Timeline};
use ddb_model::{LogPosition, RestorePoint};
use ddb_replication::ArchivePoint;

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
    pub(super) fn advanced(&self, mut point: ArchivePoint, unbroken: bool) -> ArchivePoint {
        for shard in &mut point.base.shards {
            let reach = if unbroken { self.coverage.reach(shard.timeline, shard.position.index) } else { u64::MAX };
            let end =
                self.log_ends.get(&shard.timeline).filter(|end| end.index > shard.position.index && end.index <= reach);
            shard.position = *end.unwrap_or(&shard.position);
        }
        point
    }

    /// Whether the newest complete copy of each shard is known to be encrypted to the archiver's recipients.
    pub(super) async fn has_copies_for_keys(&self, archive: &Archive, point: &RestorePoint) -> Result<bool> {
        if !archive.encrypts() {
            return Ok(true);
        }
        let copies = point.shards.iter().filter_map(|shard| self.coverage.base(shard.timeline, u64::MAX));
        let times: BTreeSet<u64> = copies.map(|copy| self.coverage.copies[&copy].time_ms).collect();
        for time_ms in times {
            // The recipients of a copy are in the point at which it was taken.
            let Some(object) = self.point_at(archive, time_ms).await? else { return Ok(false) };
            let manifest = archive.find_manifest(&object).await?;
            if manifest.is_none_or(|manifest| manifest.recipients != archive.keys.recipients) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn point_at(&self, archive: &Archive, time_ms: u64) -> Result<Option<Object>> {
        let is_wanted = |object: &Object| object.point().is_some_and(|point| point.time_ms == time_ms);
        let mut found = self.newest_points.iter().find(|object| is_wanted(object)).cloned();
        if found.is_none() {
            let visit = |object| {
                if is_wanted(&object) {
                    found = Some(object);
                }
            };
            archive.list(POINTS, visit).await?;
        }
        Ok(found)
    }

    /// The copies that a point is restored from, with the time and version of the oldest; or what it lacks.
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
