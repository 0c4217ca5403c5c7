//! Holds back other writers on all nodes. Each node has a `write_gate`, which `hold_writes` closes for one attempt, and
//! the `write_lock` for an open transaction. They only give progress: apply still checks every commit.

mod dead_holders;
mod hold_writes;
mod lease_cache;
mod write_gate;
mod write_lock;

pub use write_gate::HoldScope;
pub use write_lock::{CommitGuard, WriteLock};

pub(crate) use hold_writes::{HoldStep, is_holder, is_lock_holder};
pub(crate) use write_gate::{LockRequest, LockState, WriteGate, busy_deadline};
pub(crate) use write_lock::LockClient;

#[cfg(test)]
pub(crate) use write_gate::LockOwner;
