//! Why a node that answers may still not count; `NodeStatus::problem` is the verdict that everything else uses.
//!
//! `monitor` runs the checks: `progress` of replication, `lost_files`, and `split_brain`. `fence` takes a node out of
//! Raft, and `readiness` is `/readyz`.

pub(crate) mod catch_up;
mod fence;
mod lost_files;
pub(super) mod monitor;
pub(super) mod progress;
mod readiness;
mod split_brain;
