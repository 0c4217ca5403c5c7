//! The ranges that a script has read of one table, in bounded memory. Where there are too many, neighbours are joined
//! and filters are left out, so they describe more rows than were read, but never fewer.

use std::collections::BTreeMap;

use crate::plan::apart;
use ddb_model::{Filter, KeyRange, RangeRead, Thresholds};

/// The size that the ranges are reduced to once they have twice as much.
const MAX_BYTES: usize = 512 << 10;

/// The size of a range besides its keys.
const RANGE_BYTES: usize = 16;

/// The most different lists of filters, and the longest value of a filter.
const MAX_FILTER_LISTS: usize = 16;
const MAX_FILTER_BYTES: usize = 256;

/// The ranges, grouped by index and filters.
#[derive(Clone, Default, PartialEq)]
pub(super) struct ReadRanges {
    groups: Vec<RangeRead>,
    pub(super) bytes: usize,
}

fn size(range: &KeyRange) -> usize {
    RANGE_BYTES + range.from.len() + range.to.as_ref().map_or(0, Vec::len)
}

impl ReadRanges {
    /// Adds ranges of the index with this id, or of the rows, of which only those mattered that pass the filters.
    pub(super) fn add(&mut self, index: Option<u32>, mut filters: Vec<Filter>, ranges: impl Iterator<Item = KeyRange>) {
        filters.retain(|filter| filter.text.len() <= MAX_FILTER_BYTES);
        let find = |filters: &[Filter]| self.groups.iter().position(|own| own.index == index && own.filters == filters);
        if self.groups.len() >= MAX_FILTER_LISTS && find(&filters).is_none() {
            filters.clear();
        }
        let at = find(&filters).unwrap_or_else(|| {
            self.groups.push(RangeRead { index, filters, ..RangeRead::default() });
            self.groups.len() - 1
        });
        // An empty range would hide the one before it from a binary search.
        for range in ranges.filter(|range| range.to.as_ref().is_none_or(|to| range.from < *to)) {
            self.bytes += size(&range);
            match self.groups[at].ranges.last_mut() {
                // A join by ascending ids reads adjacent ranges.
                Some(last) if last.to.as_ref() == Some(&range.from) => {
                    self.bytes -= RANGE_BYTES + 2 * range.from.len();
                    last.to = range.to;
                }
                _ => self.groups[at].ranges.push(range),
            }
        }
        let most = MAX_BYTES.min(Thresholds::current().seen_rows.saturating_mul(2 * RANGE_BYTES));
        if self.bytes > 2 * most {
            self.reduce(most);
        }
    }

    fn reduce(&mut self, most: usize) {
        self.sort();
        loop {
            self.bytes = self.groups.iter().flat_map(|group| &group.ranges).map(size).sum();
            let largest = self.groups.iter_mut().map(|group| &mut group.ranges).max_by_key(|ranges| ranges.len());
            let Some(ranges) = largest.filter(|ranges| self.bytes > most && ranges.len() > 1) else { return };
            let join = |pair: &mut [KeyRange]| KeyRange {
                from: std::mem::take(&mut pair[0].from),
                to: pair.last_mut().and_then(|last| last.to.take()),
            };
            *ranges = ranges.chunks_mut(2).map(join).collect();
        }
    }

    fn sort(&mut self) {
        for group in &mut self.groups {
            // The ranges come in sorted runs, which only the stable sort merges in linear time.
            group.ranges.sort_by(|left, right| left.from.cmp(&right.from));
            group.ranges = apart(std::mem::take(&mut group.ranges));
        }
    }

    /// The reads, of the table with this name.
    pub(super) fn finish(mut self, table: &str) -> Vec<RangeRead> {
        self.sort();
        self.groups.into_iter().map(|group| RangeRead { table: table.into(), ..group }).collect()
    }

    /// All ranges, each with the id of its index; `None` if there are more than `most`.
    pub(super) fn without_filters(&mut self, most: usize) -> Option<Vec<(Option<u32>, KeyRange)>> {
        // The many lookups of a join are not worth a copy.
        self.sort();
        if matches!(&self.groups[..], [only] if only.ranges.len() > most) {
            return None;
        }
        let mut by_index = BTreeMap::<_, Vec<KeyRange>>::new();
        self.groups.iter().for_each(|group| by_index.entry(group.index).or_default().extend_from_slice(&group.ranges));
        let ranges: Vec<_> = by_index
            .into_iter()
            .flat_map(|(index, all)| apart(all).into_iter().map(move |range| (index, range)))
            .collect();
        (ranges.len() <= most).then_some(ranges)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ddb_model::{Op, RowKey};

    #[test]
    fn many_ranges_and_filters_are_merged_into_few_that_cover_them() {
        let (mut ranges, key) = (ReadRanges::default(), |n: i64| RowKey::int(n * 7_919 % 1_000_003).0);
        let filter = |n: i64| Filter { column: "a".into(), op: Op::Eq, text: (n % 100).to_string() };
        for n in 0..100_000 {
            let range = KeyRange { from: key(n), to: Some([key(n), vec![0]].concat()) };
            ranges.add(None, vec![filter(n)], std::iter::once(range));
        }
        let reads = ranges.finish("t");
        assert!(reads.len() <= MAX_FILTER_LISTS + 1);
        assert!(reads.iter().flat_map(|read| &read.ranges).map(size).sum::<usize>() <= 2 * MAX_BYTES);
        for n in 0..100_000 {
            let covers = |read: &RangeRead| read.filters.iter().all(|own| *own == filter(n)) && read.contains(&key(n));
            assert!(reads.iter().any(covers), "{n}");
        }
    }
}
