//! The verified pages of one commit that lookups have read. Behind it is the system's cache, which is nearly as fast.

use std::io;

use bytes::Bytes;
use quick_cache::sync::Cache;
use quick_cache::{OptionsBuilder, Weighter};

/// The capacity for a commit that is not the current one of a node.
pub(crate) const SMALL_CACHE_BYTES: usize = 1 << 20;

/// Larger pages, which hold a single long value, are not cached.
const MAX_PAGE_BYTES: usize = 16 << 10;

#[derive(Clone)]
struct ByLength;

impl Weighter<u64, Bytes> for ByLength {
    fn weight(&self, _: &u64, page: &Bytes) -> u64 {
        page.len() as u64
    }
}

/// Pages by their numbers.
pub(crate) struct PageCache(Option<Cache<u64, Bytes, ByLength>>);

impl PageCache {
    pub(crate) fn new() -> PageCache {
        let mut options = OptionsBuilder::new();
        let options =
            options.shards(4).estimated_items_capacity(4_096).weight_capacity(SMALL_CACHE_BYTES as u64).build();
        PageCache(options.ok().map(|options| Cache::with_options(options, ByLength, <_>::default(), <_>::default())))
    }

    pub(crate) fn resize(&self, bytes: usize) {
        self.0.iter().for_each(|cache| cache.set_capacity(bytes as u64));
    }

    /// The page with this number. Nobody waits for another thread's `read`.
    pub(crate) fn get_or_read(&self, number: u64, read: impl FnOnce() -> io::Result<Bytes>) -> io::Result<Bytes> {
        let Some(cache) = &self.0 else { return read() };
        if let Some(page) = cache.get(&number) {
            return Ok(page);
        }
        let page = read()?;
        if page.len() <= MAX_PAGE_BYTES {
            cache.insert(number, page.clone());
        }
        Ok(page)
    }
}
