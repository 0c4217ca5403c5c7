//! The memory budget of a node under a cgroup's limit. Without such a limit, everything is admitted.
//!
//! The budget goes by what the kernel reports (`usage`), so it also covers what no request counts: the store, old
//! memtables that readers keep, the log, stacks, sockets, and other processes in the container. Code that is about to
//! allocate much asks the budget of the `process` first. `budget` has the thresholds.

mod allocator;
mod budget;
mod guarded;
mod process;
mod usage;

pub use allocator::{reclaim_remote_frees, release_free_memory};
pub use budget::{Budget, Pressure, Priority, Reservation};
pub use guarded::with_guard;
pub use process::{MIN_LIMIT, admit, budget, charge, check_exhausted, reserve, scaled, set_limit};
