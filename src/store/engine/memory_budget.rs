//! How a store uses its memory: when a checkpoint is due, and how writes are slowed down while one is running.
//!
//! Each checkpoint rewrites every page with a changed row. In a large file few changes share a page, so it pays to
//! collect more of them. A small file gains nothing from that, and its node stays small.

use std::time::Duration;

/// The memory of a store whose owner has not set any.
pub(crate) const DEFAULT_BYTES: usize = 128 << 20;

/// The write buffer of a small file.
const SMALL_BUFFER_BYTES: usize = 64 << 20;

/// The largest write buffer. After a crash its changes are applied again, which must take only seconds.
const MAX_BUFFER_BYTES: usize = 128 << 20;

/// The rate of changes, in bytes per second, when the buffer is halfway between the start of throttling and full.
const HALFWAY_RATE: f64 = 8e6;

/// The memory of a store with a file of some size.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MemoryBudget {
    pub(crate) total_bytes: usize,
    pub(crate) file_bytes: u64,
}

impl MemoryBudget {
    /// The memory for changes that are not in the file yet.
    pub(crate) fn write_buffer(self) -> usize {
        let wanted = usize::try_from(self.file_bytes / 4).unwrap_or(usize::MAX);
        wanted.clamp(SMALL_BUFFER_BYTES, MAX_BUFFER_BYTES).min(self.total_bytes / 2)
    }

    /// The memory for pages of the file.
    pub(crate) fn page_cache(self) -> usize {
        self.total_bytes / 8
    }

    /// The memory for the pages that redb keeps between checkpoints, in all named databases together.
    pub(crate) fn redb_caches(self) -> usize {
        self.total_bytes / 8
    }

    /// The memory for flushed memtables. Less than two full ones, so that there are never three.
    pub(crate) fn flushed_memtables(self) -> usize {
        self.write_buffer().min(SMALL_BUFFER_BYTES) / 4
    }

    /// How near the next checkpoint is; it is due at 1. The change log, which is part of `all`, counts less than rows,
    /// because its cost does not depend on how often it is written.
    pub(crate) fn checkpoint_pressure(self, rows: usize, all: usize) -> f64 {
        let buffer = self.write_buffer() as f64;
        (rows as f64 / (buffer * 3.0 / 16.0)).max(all as f64 / (buffer / 2.0))
    }

    /// How long writers pause for `written` bytes while `pending` ones wait for a running checkpoint. From three quarters
    /// of the buffer on, the pause grows without bound, so that writes settle at the rate of the disk.
    pub(crate) fn write_delay(self, pending: usize, written: usize) -> Duration {
        let (start, full) = (self.write_buffer() / 4 * 3, self.write_buffer() / 4 * 5);
        let ratio = pending.saturating_sub(start) as f64 / full.saturating_sub(pending).max(1) as f64;
        Duration::try_from_secs_f64(written as f64 / HALFWAY_RATE * ratio).unwrap_or(Duration::MAX)
    }

    /// From this many pending bytes on, new writes are refused.
    pub(crate) fn max_pending(self) -> usize {
        self.write_buffer() + 3 * SMALL_BUFFER_BYTES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn write_buffer_grows_with_the_file_within_the_memory() {
        let buffer = |total_mib: usize, file_mib: u64| {
            MemoryBudget { total_bytes: total_mib << 20, file_bytes: file_mib << 20 }.write_buffer() >> 20
        };
        assert_eq!(
            [buffer(1_024, 1), buffer(1_024, 400), buffer(1_024, 90_000), buffer(64, 90_000)],
            [64, 100, 128, 32]
        );
    }

    #[test]
    fn write_delay_rises_smoothly_from_zero() {
        let budget = MemoryBudget { total_bytes: DEFAULT_BYTES, file_bytes: 0 };
        let delays: Vec<Duration> = (48..80).map(|mib| budget.write_delay(mib << 20, 8_000)).collect();
        assert_eq!((delays[0], delays[16]), (Duration::ZERO, Duration::from_millis(1)));
        assert!(delays[1..].windows(2).all(|pair| pair[0] < pair[1] && pair[1] < pair[0] * 3), "{delays:?}");
        assert!(budget.write_delay(90 << 20, 8_000) > Duration::from_secs(1));
    }
}
