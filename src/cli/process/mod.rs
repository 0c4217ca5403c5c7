//! The process itself: its threads, signals and log, and the exit codes of its children.

mod child_process;
pub(crate) mod ctrl_c;
pub(crate) mod log;
pub(crate) mod runtime;
pub(crate) mod signals;

pub(crate) use child_process::{code_of, not_run, wait_passing_signals};
