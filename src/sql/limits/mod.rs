//! What a statement may use.
//!
//! It runs in a `sandbox`, whose `clock` has the time of its request. `memory` limits what it may hold, and `cancellation`
//! ends it. The `watchdog` enforces both inside SQLite, through its `allocator`; `value_limit` bounds what it cannot stop.
//! `scans` records what it has read, for the log.

mod allocator;
mod cancellation;
mod clock;
mod heap_charge;
mod memory;
pub(crate) mod sandbox;
mod scans;
pub(crate) mod value_limit;
mod watchdog;

#[cfg(test)]
mod limit_tests;

pub use cancellation::{QueryCancellation, thread_cpu_time};
pub use memory::{Reservation, transaction_too_large};
pub use scans::Scan;
pub use watchdog::is_expected_panic;

pub(crate) use allocator::install;
pub(crate) use cancellation::Ended;
pub(crate) use clock::with_time;
pub(crate) use heap_charge::HeapCharge;
pub(crate) use memory::{Budget, set_idle_heap};
pub(crate) use sandbox::{LENGTH, LONG_VALUE, PATTERN};
pub(crate) use scans::{AccessPath, FilteredColumns};
pub(crate) use watchdog::{may_continue, spare_next_allocation, supervise, unsupervised, with_background_limit};
