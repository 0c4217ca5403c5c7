//! Makes the allocator do its housekeeping.
//!
//! By itself, mimalloc does that after a number of allocations, whatever their size. So a thread that makes large chunks for
//! others keeps many dead ones, and a node that refuses requests hardly allocates, and would go on refusing them.

use super::process::budget;

/// Under a limit, lets this thread reuse its blocks that other threads have freed.
pub fn reclaim_remote_frees() {
    if budget().is_some() {
        mimalloc::collect(false);
    }
}

/// Returns the free memory of this thread, and of those that have ended, to the system.
pub fn release_free_memory() {
    mimalloc::collect(true);
}
