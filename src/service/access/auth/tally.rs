//! Counts requests by who sent them, for `ddb auth status`.

use std::collections::BTreeMap;

use parking_lot::Mutex;

/// The most entries.
const MAX_ENTRIES: usize = 1_000;

/// How often something happened, and when it last did, in milliseconds since 1970.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Count {
    pub(crate) times: u64,
    pub(crate) last_ms: u64,
}

/// The counts of one node since its start.
pub(crate) struct Tally<K>(Mutex<BTreeMap<K, Count>>);

impl<K> Default for Tally<K> {
    fn default() -> Tally<K> {
        Tally(Mutex::default())
    }
}

impl<K: Ord + Clone> Tally<K> {
    /// Counts a request. If there are too many keys, the one that was seen longest ago is forgotten.
    pub(crate) fn record(&self, key: K, now_ms: u64) {
        let mut all = self.0.lock();
        if all.len() >= MAX_ENTRIES && !all.contains_key(&key) {
            let oldest = all.iter().min_by_key(|(_, count)| count.last_ms).map(|(key, _)| key.clone());
            oldest.and_then(|oldest| all.remove(&oldest));
        }
        let count = all.entry(key).or_default();
        *count = Count { times: count.times + 1, last_ms: now_ms };
    }

    /// Counts a request that is still under way, unless there is a count for its key.
    pub(crate) fn record_once(&self, key: K, now_ms: u64) {
        if !self.0.lock().contains_key(&key) {
            self.record(key, now_ms);
        }
    }

    /// Forgets everything.
    pub(crate) fn clear(&self) {
        self.0.lock().clear();
    }

    /// All counts, in the order of their keys.
    pub(crate) fn all(&self) -> Vec<(K, Count)> {
        let all = self.0.lock();
        all.iter().map(|(key, count)| (key.clone(), *count)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_counted_and_the_oldest_entry_goes_first() {
        let tally = Tally::default();
        (0..MAX_ENTRIES as u64).for_each(|key| tally.record(key, key));
        tally.record(0, 5_000);
        tally.record(7_777, 6_000);
        let all: BTreeMap<u64, Count> = tally.all().into_iter().collect();
        assert_eq!(all.len(), MAX_ENTRIES);
        assert_eq!(all[&0], Count { times: 2, last_ms: 5_000 });
        assert_eq!(all[&7_777], Count { times: 1, last_ms: 6_000 });
        assert!(!all.contains_key(&1));
        tally.clear();
        assert!(tally.all().is_empty());
    }
}
