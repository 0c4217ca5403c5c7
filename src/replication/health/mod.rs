//! The status of the cluster (`report`), its `alarms`, and why a node that answers may still not count;
//! `NodeStatus::problem` is the verdict that everything else uses.
//!
//! `monitor` runs the checks: `progress` of replication, `lost_files`, and `split_brain`. `fence` takes a node out of
//! Raft, and `readiness` is `/readyz`.

mod alarms;
pub(crate) mod catch_up;
mod clock_skew;
mod disk_alarms;
mod external_alarms;
mod fence;
mod lost_files;
pub(crate) mod monitor;
mod progress;
mod readiness;
mod report;
mod split_brain;

pub use external_alarms::{AlarmCode, AlarmReport};

pub(crate) use alarms::{Alarms, Cause, NODE_COPIED};
pub(crate) use clock_skew::Clocks;
