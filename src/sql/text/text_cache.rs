//! What follows from the text of a request alone, for short texts that were used recently.

use std::sync::{Arc, LazyLock};

use quick_cache::sync::Cache;

/// The most texts, and the longest one.
const MAX_TEXTS: usize = 256;
const MAX_TEXT_BYTES: usize = 1 << 10;

/// Values by SQL text. They must not depend on tables, parameters or users.
pub(crate) struct TextCache<T>(LazyLock<Cache<String, Arc<T>>>);

impl<T> TextCache<T> {
    pub(crate) const fn new() -> TextCache<T> {
        TextCache(LazyLock::new(|| Cache::new(MAX_TEXTS)))
    }

    pub(crate) fn get(&self, text: &str) -> Option<Arc<T>> {
        (text.len() <= MAX_TEXT_BYTES).then(|| self.0.get(text)).flatten()
    }

    pub(crate) fn insert(&self, text: &str, value: T) -> Arc<T> {
        let value = Arc::new(value);
        if text.len() <= MAX_TEXT_BYTES {
            self.0.insert(text.into(), value.clone());
        }
        value
    }
}
