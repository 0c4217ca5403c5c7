//! Time slices for reads: each runs for a limited time when it is its turn, on threads that may block.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::blocking::blocking;
use ddb_model::Failure;

/// The length of a time slice; then others have their turn, and the deadline is checked.
const SLICE: Duration = Duration::from_millis(20);

/// The number of results between two looks at the clock; a result may stand for a few rows.
const RESULTS_PER_CLOCK_CHECK: u32 = 32;

/// The same on a thread that must not block: a few of the largest rows take some milliseconds.
const INLINE_RESULTS_PER_CLOCK_CHECK: u32 = 1;

/// The most results, and the most time, for which a search runs inline before it moves to another thread: a short search
/// costs less than the move.
pub(crate) const INLINE_LIMIT: (u32, Duration) = (16, Duration::from_millis(1));

/// The limits of a time slice.
pub(crate) struct TimeSlice {
    until: Instant,
    /// The number of results between two looks at the clock.
    clock_interval: u32,
    /// The most results.
    max_results: u32,
}

impl TimeSlice {
    pub(crate) fn new() -> TimeSlice {
        TimeSlice { until: Instant::now() + SLICE, clock_interval: RESULTS_PER_CLOCK_CHECK, max_results: u32::MAX }
    }

    pub(crate) fn inline() -> TimeSlice {
        let (max_results, time) = INLINE_LIMIT;
        TimeSlice { until: Instant::now() + time, clock_interval: INLINE_RESULTS_PER_CLOCK_CHECK, max_results }
    }

    /// One item for each result that there is time for.
    pub(crate) fn steps(self) -> impl Iterator<Item = u32> {
        (1..).take_while(move |result| !self.is_over(*result))
    }

    /// Whether the slice is over before the result with this number; the clock is checked only now and then.
    pub(crate) fn is_over(&self, result: u32) -> bool {
        result > self.max_results || (result.is_multiple_of(self.clock_interval) && Instant::now() >= self.until)
    }
}

/// What a scan may hold after a slice, while it waits for the next: a page with the largest rows.
const SLICE_BYTES: usize = 2 << 20;

/// Runs a slice of work when it is its turn.
pub(crate) async fn run_slice<T: Send + 'static>(
    permits: &Arc<Semaphore>,
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    // The semaphore is never closed; without a permit the work would only run earlier.
    let permit = permits.clone().acquire_owned().await.ok();
    blocking(move || {
        ddb_memory::charge(SLICE_BYTES)?;
        let result = work()?;
        drop(permit);
        Ok(result)
    })
    .await
}
