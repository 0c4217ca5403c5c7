//! A replicated group. This is the only module that uses openraft.
//!
//! A write passes `group` (propose it, here or through the leader), `batcher` (one log entry for all waiting writes),
//! `group_state` (openraft), `log` (one sync for all) and `peer/network` (the peers do the same), and `applier` (the
//! store, then the answer). A read passes `group`, `barrier` (one round for all waiting reads) and `read_index`, and
//! gets a view of the store.
//!
//! Not here: the meaning of writes (`store`), and how they are requested (`service`). A node has one group so far, but
//! everything here belongs to one group, so that it could have several.

mod alarms;
mod applier;
mod apply_memory;
mod ask_nodes;
mod barrier;
mod batcher;
pub mod blocking;
mod capacity;
mod checkpoint_timer;
mod checksummed_json;
mod clock_skew;
mod consistency;
mod delegation;
mod deprecated;
mod directory;
mod disk_space;
mod disk_stats;
mod encoding;
mod external_alarms;
#[cfg(test)]
mod formats;
mod forward_to_leader;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzz;
mod group;
mod group_state;
mod health;
mod hold_writes;
mod large_commit;
mod leadership;
mod lease_cache;
mod log;
mod log_compaction;
mod members;
#[cfg(test)]
mod openraft_suite;
mod peer;
mod propose;
mod read_index;
mod recovery;
mod replay;
mod report;
mod runtime;
mod scratch;
mod shard_identity;
mod snapshot;
mod start;
mod timer;
mod types;
mod upgrade;
mod write_gate;
mod write_lock;

// A boxed async function is compiled here, not in each crate that awaits it (docs/developing.md).
use async_recursion::async_recursion as boxed;

pub use ask_nodes::Responder;
pub use batcher::Batcher;
pub use deprecated::PEER_HEADER;
pub use directory::{DirectoryError, Inspected, inspect};
pub use disk_space::{LEAST_FREE, least_free};
pub use external_alarms::{AlarmCode, AlarmReport};
pub use group::{Check, Group, ReadWant};
pub use large_commit::enter_large_stage;
pub use members::request::{ChangeOrder, Led};
pub use peer::dial::Greeted;
pub use peer::wire::{DetailedFailure, Refusal as BatchRefusal};
pub use recovery::Recovery;
pub use replay::Replay;
pub use scratch::Scratch;
pub use start::StartError;
pub use types::{Answers, Batch};
pub use upgrade::upgrade_obstacle;
pub use write_gate::HoldScope;
pub use write_lock::WriteLock;
