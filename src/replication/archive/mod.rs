//! The log as continuous archives get it and replay it, and the alarm about late ones.

mod alarm;
mod point;
mod read_log;
mod replay_log;

pub use point::{ArchivePoint, DatabaseRevision};
pub use read_log::LogPage;
pub use replay_log::{LogReplayer, ReplayTarget};

pub(crate) use alarm::run_alarm;
