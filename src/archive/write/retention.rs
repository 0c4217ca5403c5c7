//! Deletes what no moment since a cutoff needs. Points go first, so that those which remain can always be restored.

use std::collections::{BTreeMap, BTreeSet};

use super::archiver::Event;
use crate::error::{ArchiveError, Result};
use crate::storage::{Archive, Content, CopyId, Coverage, FULL, LOG, Object, POINTS, Timeline};
use ddb_model::utc_ms;

/// The most objects that are deleted after one listing.
const BATCH_OBJECTS: usize = 50_000;

pub(super) async fn prune(
    archive: &Archive,
    mut coverage: Coverage,
    cutoff_ms: u64,
    events: &mut Vec<Event>,
) -> Result<()> {
    let (mut last_expired, mut first_kept, mut last_uses) = (None, None::<Object>, BTreeMap::new());
    let visit = |object: Object| {
        let Some(point) = object.point() else { return };
        for (timeline, _) in &point.positions {
            let last_use = last_uses.entry(*timeline).or_insert(0);
            *last_use = point.positions[0].1.max(*last_use);
        }
        if point.time_ms <= cutoff_ms {
            last_expired = last_expired.take().max(Some(object));
        } else {
            first_kept = first_kept.take().into_iter().chain([object]).min();
        }
    };
    archive.list(POINTS, visit).await?;
    // The cutoff itself is replayed from the point before it. After a clock has stepped back, a kept one may be earlier.
    let anchor = last_expired.and_then(|last| first_kept.into_iter().chain([last]).min());
    let Some(anchor) = anchor.as_ref().and_then(Object::point) else { return Ok(()) };
    let last_uses: BTreeMap<Timeline, u64> =
        last_uses.into_iter().filter(|(_, last)| *last < anchor.positions[0].1).collect();
    let mut bases = BTreeMap::new();
    for &(timeline, index) in &anchor.positions {
        if let Some(base) = intact_base(archive, &mut coverage, timeline, index, events).await? {
            bases.insert(timeline, base);
        }
    }
    // An idle cluster has several copies of one entry. An unfinished one may be another archiver's.
    let is_replaced = |copy: &CopyId| {
        bases.get(&copy.timeline).is_some_and(|base| copy < base)
            && coverage.copies.get(copy).is_some_and(|state| state.parts.is_some())
    };
    let floor = |timeline: Timeline| match bases.get(&timeline) {
        Some(base) => base.index,
        // Its shard was removed.
        None if last_uses.contains_key(&timeline) => u64::MAX,
        None => 0,
    };
    let is_expired = |object: &Object| match &object.content {
        Content::Point(point) => {
            point.positions.iter().any(|(timeline, index)| *index < floor(*timeline))
                || anchor.positions.iter().any(|(timeline, _)| point < anchor && point.index(*timeline).is_none())
                || Some(&point.positions[0].1) <= last_uses.values().max()
        }
        Content::CopyEnd { copy, .. } | Content::CopyPart { copy, .. } => {
            copy.index < floor(copy.timeline) || is_replaced(copy)
        }
        Content::Log { timeline, last, .. } => *last <= floor(*timeline),
        Content::Owner { .. } => false,
    };
    for folder in [POINTS, FULL, LOG] {
        if let Some(first_ms) = delete_expired(archive, folder, &is_expired).await? {
            events.push(Event::Note(format!("deleted the expired moments before {}", utc_ms(first_ms))));
        }
    }
    Ok(())
}

/// The newest copy up to an entry that can replace the older ones. Damaged copies are removed from `coverage`.
async fn intact_base(
    archive: &Archive,
    coverage: &mut Coverage,
    timeline: Timeline,
    index: u64,
    events: &mut Vec<Event>,
) -> Result<Option<CopyId>> {
    while let Some(base) = coverage.base(timeline, index) {
        let mut older = coverage.copies.range(CopyId { timeline, index: 0, attempt: 0 }..base);
        if !older.any(|(_, state)| state.parts.is_some()) {
            return Ok(Some(base));
        }
        match verify_copy(archive, base).await {
            Err(error @ ArchiveError::Damaged(..)) => {
                events.push(Event::Warning(format!("{error}; the copy before it is kept, see ddb archive check")));
                coverage.copies.remove(&base);
            }
            result => return result.map(|()| Some(base)),
        }
    }
    Ok(None)
}

async fn verify_copy(archive: &Archive, wanted: CopyId) -> Result<()> {
    let mut objects = Vec::new();
    let visit = |object: Object| {
        if matches!(object.content, Content::CopyEnd { copy, .. } | Content::CopyPart { copy, .. } if copy == wanted) {
            objects.push(object);
        }
    };
    archive.list(FULL, visit).await?;
    for object in &objects {
        archive.get_stored(object).await?;
    }
    Ok(())
}

/// Deletes the oldest first. If those were points, returns the time of the first that remains.
async fn delete_expired(
    archive: &Archive,
    folder: &str,
    is_expired: &(dyn Fn(&Object) -> bool + Sync),
) -> Result<Option<u64>> {
    let mut has_deleted = false;
    loop {
        let mut oldest = BTreeSet::new();
        let mut first_ms = None;
        let visit = |object: Object| {
            if is_expired(&object) {
                if oldest.insert(object) && oldest.len() > BATCH_OBJECTS {
                    oldest.pop_last();
                }
            } else if let Some(point) = object.point() {
                first_ms = Some(point.time_ms.min(first_ms.unwrap_or(u64::MAX)));
            }
        };
        archive.list(folder, visit).await?;
        let count = oldest.len();
        archive.delete(oldest.into_iter().collect()).await?;
        has_deleted |= count > 0;
        if count < BATCH_OBJECTS {
            return Ok(first_ms.filter(|_| has_deleted));
        }
    }
}
