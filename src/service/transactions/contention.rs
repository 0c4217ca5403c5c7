//! Remembers for a while in which tables this node's transactions have had conflicts.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

/// How long a table counts as contended. Then a conflict has to show it again.
const CONTENDED_MS: u64 = 2_000;

/// Tables that share a slot are confused, which only costs time.
const SLOTS: usize = 256;

pub(crate) struct Contention {
    start: Instant,
    /// Until when each slot is contended, in milliseconds since `start`.
    until_ms: [AtomicU64; SLOTS],
}

impl Contention {
    pub(crate) fn new() -> Contention {
        Contention { start: Instant::now(), until_ms: [const { AtomicU64::new(0) }; SLOTS] }
    }

    fn slot(&self, table: &str) -> &AtomicU64 {
        &self.until_ms[xxh3_64(table.as_bytes()) as usize % SLOTS]
    }

    fn now_ms(&self) -> u64 {
        self.start.elapsed().as_millis() as u64
    }

    pub(super) fn record_conflict(&self, tables: &[String]) {
        tables.iter().for_each(|table| self.slot(table).store(self.now_ms() + CONTENDED_MS, Relaxed));
    }

    pub(super) fn is_any_contended(&self, tables: &[String]) -> bool {
        tables.iter().any(|table| self.slot(table).load(Relaxed) > self.now_ms())
    }
}
