//! What a statement may do and use.
//!
//! `authorizer` limits what it may do, `memory` what it may hold, and `cancellation` ends it. The `watchdog` enforces
//! the last two inside SQLite, through its `allocator`; `value_limit` bounds what it cannot stop.

mod allocator;
pub(crate) mod authorizer;
mod cancellation;
mod heap_charge;
mod memory;
pub(crate) mod value_limit;
mod watchdog;

#[cfg(test)]
mod limit_tests;

pub use cancellation::{QueryCancellation, thread_cpu_time};
pub use memory::{Reservation, transaction_too_large};
pub use watchdog::is_expected_panic;

pub(crate) use allocator::install;
pub(crate) use cancellation::Ended;
pub(crate) use heap_charge::HeapCharge;
pub(crate) use memory::{Budget, set_idle_heap};
pub(crate) use watchdog::{may_continue, spare_next_allocation, supervise, unsupervised, with_background_limit};
