//! The verified pages of one commit that lookups have read. Behind it is the system's cache, which is nearly as fast.

use std::io;

use bytes::Bytes;
use parking_lot::Mutex;
use quick_cache::sync::Cache;
use quick_cache::{OptionsBuilder, Weighter};

/// The capacity for a commit that is not the current one of a node.
pub(crate) const SMALL_CACHE_BYTES: usize = 1 << 20;

/// Larger pages, which hold a single long value, stay out of the main cache.
const MAX_PAGE_BYTES: usize = 16 << 10;

/// How many of them are kept. Each lookup of a missing key next to a long value ends in that value's page: the keys of
/// the newest index, for instance, in a chunk of the change log. The second place is for the rows that are read meanwhile.
const LARGE_PAGES: usize = 2;

#[derive(Clone)]
struct ByLength;

impl Weighter<u64, Bytes> for ByLength {
    fn weight(&self, _: &u64, page: &Bytes) -> u64 {
        page.len() as u64
    }
}

/// Pages by their numbers.
pub(crate) struct PageCache {
    small: Option<Cache<u64, Bytes, ByLength>>,
    /// The most recently used first.
    large: Mutex<Vec<(u64, Bytes)>>,
}

impl PageCache {
    pub(crate) fn new() -> PageCache {
        let mut options = OptionsBuilder::new();
        let options =
            options.shards(4).estimated_items_capacity(4_096).weight_capacity(SMALL_CACHE_BYTES as u64).build();
        let small = options.ok().map(|options| Cache::with_options(options, ByLength, <_>::default(), <_>::default()));
        PageCache { small, large: Mutex::default() }
    }

    pub(crate) fn resize(&self, bytes: usize) {
        self.large.lock().clear();
        self.small.iter().for_each(|cache| cache.set_capacity(bytes as u64));
    }

    /// The page with this number. Nobody waits for another thread's `read`.
    pub(crate) fn get_or_read(&self, number: u64, read: impl FnOnce() -> io::Result<Bytes>) -> io::Result<Bytes> {
        let Some(cache) = &self.small else { return read() };
        if let Some(page) = cache.get(&number).or_else(|| self.get_large(number)) {
            return Ok(page);
        }
        let page = read()?;
        if page.len() <= MAX_PAGE_BYTES {
            cache.insert(number, page.clone());
        } else if page.len() as u64 <= cache.capacity() {
            // A node may have a hundred caches, each with a small share of its memory.
            let mut large = self.large.lock();
            large.truncate(LARGE_PAGES - 1);
            large.insert(0, (number, page.clone()));
        }
        Ok(page)
    }

    fn get_large(&self, number: u64) -> Option<Bytes> {
        let mut large = self.large.lock();
        let position = large.iter().position(|(own, _)| *own == number)?;
        large[..=position].rotate_right(1);
        Some(large[0].1.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_page_in_steady_use_is_read_once() {
        let (cache, mut reads) = (PageCache::new(), Vec::new());
        for number in [1_u8, 2, 1, 3, 1, 2] {
            let read = || {
                reads.push(number);
                Ok(vec![number; 2 * MAX_PAGE_BYTES].into())
            };
            assert_eq!(cache.get_or_read(number.into(), read).unwrap()[0], number);
        }
        assert_eq!(reads, [1_u8, 2, 3, 2]);
    }

    #[test]
    fn a_page_larger_than_the_capacity_is_not_kept() {
        let cache = PageCache::new();
        cache.resize(2 * MAX_PAGE_BYTES);
        cache.get_or_read(1, || Ok(vec![0; 3 * MAX_PAGE_BYTES].into())).unwrap();
        assert_eq!(cache.get_large(1), None);
    }
}
