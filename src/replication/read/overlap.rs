//! Decides which reads start a round of their own, instead of waiting for the one in flight and then for the next.
//! That saves half a round trip and costs messages, so it is for few readers and distant nodes.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

const MAX_ROUNDS: usize = 8;
/// A shorter round is mostly CPU time.
const MIN_ROUND_MICROS: u64 = 400;

#[derive(Default)]
pub(super) struct Overlap {
    pending_reads: AtomicUsize,
    /// About the shortest recent round. It rises slowly, and begins again at 0 when many reads are waiting.
    round_micros: AtomicU64,
}

/// A waiting read, until it is dropped.
pub(super) struct PendingRead<'a> {
    overlap: &'a Overlap,
    pub(super) has_own_round: bool,
}

impl Overlap {
    pub(super) fn enter(&self) -> PendingRead<'_> {
        let others = self.pending_reads.fetch_add(1, Relaxed);
        if others >= MAX_ROUNDS {
            self.round_micros.store(0, Relaxed);
        }
        PendingRead { overlap: self, has_own_round: others > 0 && self.round_micros.load(Relaxed) >= MIN_ROUND_MICROS }
    }

    pub(super) fn record_round(&self, duration: Duration) {
        let ceiling = self.round_micros.load(Relaxed) + MIN_ROUND_MICROS / 32;
        self.round_micros.store(ceiling.min(duration.as_micros() as u64), Relaxed);
    }
}

impl Drop for PendingRead<'_> {
    fn drop(&mut self) {
        self.overlap.pending_reads.fetch_sub(1, Relaxed);
    }
}
