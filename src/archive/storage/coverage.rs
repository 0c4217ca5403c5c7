//! Which full copies and which ranges of the logs exist. Its size does not grow with the number of log objects.

use std::collections::BTreeMap;

use super::name::{Content, CopyId, Object, Point, Timeline};

#[derive(Clone, Copy, Default)]
pub(crate) struct CopyState {
    pub(crate) found_parts: u64,
    /// `None` if its archiver has not finished it.
    pub(crate) parts: Option<u64>,
    pub(crate) bytes: u64,
    pub(crate) time_ms: u64,
    pub(crate) version: u64,
}

#[derive(Default)]
pub(crate) struct Coverage {
    pub(crate) copies: BTreeMap<CopyId, CopyState>,
    /// The last entry of each unbroken range, by the entry before its first.
    ranges: BTreeMap<(Timeline, u64), u64>,
}

impl Coverage {
    /// Objects may come in any order.
    pub(crate) fn add(&mut self, object: &Object) {
        match object.content {
            Content::Point(_) | Content::Owner { .. } => {}
            Content::CopyEnd { copy, parts, time_ms, version } => {
                let state = self.copies.entry(copy).or_default();
                *state = CopyState { parts: Some(parts), time_ms, version, ..*state };
            }
            Content::CopyPart { copy, .. } => {
                let state = self.copies.entry(copy).or_default();
                (state.found_parts, state.bytes) = (state.found_parts + 1, state.bytes + object.bytes);
            }
            Content::Log { timeline, mut after, mut last, .. } => {
                while let Some((start, end)) = self.range_before(timeline, last).filter(|(_, end)| *end >= after) {
                    self.ranges.remove(&(timeline, start));
                    (after, last) = (after.min(start), last.max(end));
                }
                self.ranges.insert((timeline, after), last);
            }
        }
    }

    fn range_before(&self, timeline: Timeline, index: u64) -> Option<(u64, u64)> {
        self.ranges.range((timeline, 0)..=(timeline, index)).next_back().map(|((_, after), last)| (*after, *last))
    }

    /// How far the log continues after an entry.
    pub(crate) fn reach(&self, timeline: Timeline, index: u64) -> u64 {
        self.range_before(timeline, index).map_or(index, |(_, last)| last.max(index))
    }

    /// The newest complete copy up to an entry.
    pub(crate) fn base(&self, timeline: Timeline, index: u64) -> Option<CopyId> {
        let mut earlier = self
            .copies
            .range(CopyId { timeline, index: 0, attempt: 0 }..=CopyId { timeline, index, attempt: u64::MAX });
        earlier.rfind(|(_, state)| state.parts == Some(state.found_parts)).map(|(copy, _)| *copy)
    }

    fn missing_log(&self, timeline: Timeline, after: u64, last: u64) -> Option<String> {
        let reach = self.reach(timeline, after);
        (reach < last).then(|| format!("object log/{timeline:08x}-{reach:08x}-* is missing"))
    }

    /// What is missing to restore a point.
    pub(crate) fn missing_for(&self, point: &Point) -> Option<String> {
        point.positions.iter().find_map(|&(timeline, index)| match self.base(timeline, index) {
            Some(copy) => self.missing_log(timeline, copy.index, index),
            None => Some(format!("a complete copy full/{timeline:08x}-* is missing")),
        })
    }

    /// What is missing to get from one point to the next.
    pub(crate) fn missing_between(&self, from: &Point, to: &Point) -> Option<String> {
        from.positions.iter().find_map(|&(timeline, index)| self.missing_log(timeline, index, to.index(timeline)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_ranges_merge_in_any_order() {
        let mut coverage = Coverage::default();
        for (timeline, after, last) in [(1, 5, 8), (1, 9, 12), (1, 1, 3), (2, 8, 9), (1, 2, 5), (1, 6, 7)] {
            coverage.add(&Object::new(Content::Log { timeline, after, last, proof: [0; 2] }, false, b""));
        }
        assert_eq!([0, 1, 4, 8, 9, 13].map(|index| coverage.reach(1, index)), [0, 8, 8, 8, 12, 13]);
    }
}
