//! What follows from the text of a request alone, for texts that were used recently.

use std::sync::{Arc, LazyLock};

use quick_cache::Weighter;
use quick_cache::sync::Cache;

/// The memory for each kind of analysis.
const MAX_BYTES: usize = 8 << 20;

/// A longer text is taken for one with data in it, which does not come again.
pub(crate) const MAX_CACHED_TEXT_BYTES: usize = 64 << 10;

/// Estimates the memory of an analysis from the length of its text.
#[derive(Clone)]
struct ByLength;

impl<T> Weighter<String, T> for ByLength {
    fn weight(&self, text: &String, _: &T) -> u64 {
        2_048 + 16 * text.len() as u64
    }
}

/// Values by SQL text. They must not depend on tables, parameters or users.
pub(crate) struct TextCache<T>(LazyLock<Cache<String, Arc<T>, ByLength>>);

impl<T> TextCache<T> {
    pub(crate) const fn new() -> TextCache<T> {
        // So few expected entries give it few shards, each of which has room for long texts.
        TextCache(LazyLock::new(|| Cache::with_weighter(64, ddb_memory::scaled(MAX_BYTES) as u64, ByLength)))
    }

    pub(crate) fn get(&self, text: &str) -> Option<Arc<T>> {
        (text.len() <= MAX_CACHED_TEXT_BYTES).then(|| self.0.get(text)).flatten()
    }

    pub(crate) fn insert(&self, text: &str, value: T) -> Arc<T> {
        let value = Arc::new(value);
        if text.len() <= MAX_CACHED_TEXT_BYTES {
            self.0.insert(text.into(), value.clone());
        }
        value
    }
}
