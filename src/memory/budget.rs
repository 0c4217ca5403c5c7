//! Admission by measured usage.
//!
//! The top of the limit is headroom for what cannot be refused, such as applying the log, and for the page cache. As usage
//! enters it, in this order: queries and answers are refused, slow readers are aborted, large writes are refused, and
//! all requests are refused.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use super::usage::Usage;
use ddb_model::{Code, Failure};

/// The headroom is a quarter of the limit, up to this.
const MAX_HEADROOM: usize = 128 << 20;

/// The eighths of the headroom that are still free at each of those steps.
const REFUSES_LOW: usize = 8;
const SHEDS: usize = 7;
const REFUSES_HIGH: usize = 5;
const REFUSES_ALL: usize = 4;

/// Which work is refused first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    /// Work of any size: SQL, sorts, new answers, and the largest bodies.
    Low,
    /// Bounded work, which the former must not starve: writes, imports, logins, and answers that have begun.
    High,
}

/// How near the limit is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pressure {
    /// Much is free.
    Low,
    /// Usage has to be measured often.
    Moderate,
    /// Slow readers have to give up their memory.
    High,
}

/// The memory under one limit.
pub struct Budget {
    limit: usize,
    read_usage: Box<dyn Fn() -> Usage + Send + Sync>,
    /// The last measured total, and what was admitted since.
    estimate: AtomicUsize,
    /// The last measured usage of this process.
    process: AtomicUsize,
    reserved: AtomicUsize,
}

impl Budget {
    pub(crate) fn new(limit: usize, read_usage: impl Fn() -> Usage + Send + Sync + 'static) -> Budget {
        let [estimate, process, reserved] = [0; 3].map(AtomicUsize::new);
        let budget = Budget { limit, read_usage: Box::new(read_usage), estimate, process, reserved };
        budget.measure();
        budget
    }

    /// The cgroup's limit in bytes.
    pub fn limit(&self) -> usize {
        self.limit
    }

    fn threshold(&self, eighths: usize) -> usize {
        self.limit - (self.limit / 4).min(MAX_HEADROOM) / 8 * eighths
    }

    /// The usage up to which such work is admitted.
    pub fn ceiling(&self, priority: Priority) -> usize {
        self.threshold(if priority == Priority::Low { REFUSES_LOW } else { REFUSES_HIGH })
    }

    /// Measures the bytes in use.
    pub fn measure(&self) -> usize {
        let Usage { process, total } = (self.read_usage)();
        self.process.store(process, Relaxed);
        self.estimate.store(total, Relaxed);
        total
    }

    /// The pressure with this many bytes in use.
    pub fn pressure(&self, used: usize) -> Pressure {
        match used {
            _ if used > self.threshold(SHEDS) => Pressure::High,
            _ if used > self.threshold(5 * REFUSES_LOW / 2) => Pressure::Moderate,
            _ => Pressure::Low,
        }
    }

    /// Whether even small requests have to be refused. That would not help against other processes.
    pub fn is_exhausted(&self) -> bool {
        self.process.load(Relaxed) > self.threshold(REFUSES_ALL)
    }

    /// Counts `bytes` that may be allocated without admission, and measures if they could exhaust the memory.
    pub(crate) fn charge(&self, bytes: usize) {
        if self.estimate.fetch_add(bytes, Relaxed) + bytes > self.threshold(REFUSES_ALL) {
            self.measure();
        }
    }

    /// Whether `bytes` may be allocated now, and leave `margin` free. Nothing is given back: a refusal measures first.
    pub fn admits(&self, priority: Priority, bytes: usize, margin: usize) -> bool {
        let needed = bytes.saturating_add(margin).saturating_add(self.reserved.load(Relaxed));
        let Some(most) = self.ceiling(priority).checked_sub(needed) else { return false };
        let take = || self.estimate.try_update(Relaxed, Relaxed, |used| (used <= most).then(|| used + bytes)).is_ok();
        take() || self.measure() <= most && take()
    }

    /// Keeps `bytes` free for allocations that come later.
    pub(crate) fn reserve(&self, priority: Priority, bytes: usize) -> Option<Reservation<'_>> {
        let reservation = self.force_reserve(bytes);
        self.admits(priority, 0, 0).then_some(reservation)
    }

    /// As `reserve`, for work that cannot be refused. Other work is refused until that much is free.
    pub fn force_reserve(&self, bytes: usize) -> Reservation<'_> {
        self.reserved.fetch_add(bytes, Relaxed);
        Reservation { budget: Some(self), bytes }
    }

    /// Measures how much can be allocated before the memory is exhausted.
    pub fn available(&self) -> usize {
        self.threshold(REFUSES_ALL).saturating_sub(self.measure())
    }

    /// The error of a request that may succeed later.
    pub fn refusal(&self) -> Failure {
        let message = format!("this node is near its memory limit of {} MiB", self.limit >> 20);
        Failure::new(Code::Overloaded, message).hint("try again, ask another node, or give it more memory")
    }
}

/// Memory that is kept free until this is dropped. What its holder has allocated of it counts twice.
#[derive(Default)]
pub struct Reservation<'a> {
    budget: Option<&'a Budget>,
    bytes: usize,
}

impl std::fmt::Debug for Reservation<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Reservation({})", self.bytes)
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        if let Some(budget) = self.budget {
            budget.reserved.fetch_sub(self.bytes, Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn budget(process_mib: usize, total_mib: usize) -> Budget {
        Budget::new(256 << 20, move || Usage { process: process_mib << 20, total: total_mib << 20 })
    }

    #[test]
    fn a_lone_request_gets_all_that_is_free_and_can_get_it_again() {
        let budget = budget(10, 12);
        assert_eq!([181, 180, 180].map(|mib| budget.admits(Priority::Low, mib << 20, 0)), [false, true, true]);
        assert!(!budget.admits(Priority::Low, usize::MAX, 1));
    }

    #[test]
    fn reservations_count_until_they_are_dropped() {
        let budget = budget(12, 12);
        let first = budget.reserve(Priority::Low, 100 << 20).unwrap();
        assert!(budget.reserve(Priority::Low, 100 << 20).is_none() && !budget.admits(Priority::Low, 81 << 20, 0));
        drop(first);
        assert!(budget.reserve(Priority::Low, 180 << 20).is_some());
    }

    #[test]
    fn queries_give_way_first_and_small_requests_last() {
        for (process, total, steps) in [(190, 190, 0), (195, 195, 1), (205, 205, 2), (20, 250, 3), (230, 230, 4)] {
            let budget = budget(process, total);
            let [low, high] = [Priority::Low, Priority::High].map(|priority| !budget.admits(priority, 1, 0));
            let taken = [low, budget.pressure(budget.measure()) == Pressure::High, high, budget.is_exhausted()];
            assert_eq!(taken, [0, 1, 2, 3].map(|step| step < steps), "{total} MiB");
        }
    }
}
