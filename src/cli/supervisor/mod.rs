//! Runs the command of `ddb lock`, `ddb txn` or `ddb proxy`, which must not outlive `ddb`.
//!
//! `process_group` runs the command so that it can be stopped with all its children, which `process_tree` finds.
//! `terminal` lets it use the terminal, and `job` passes the `signals` on to it. The proxy needs only a `watchdog`.

mod job;
mod process_group;
mod process_tree;
mod signals;
mod terminal;
mod watchdog;

pub(crate) use job::Job;
pub(crate) use signals::Signals;
pub(crate) use watchdog::Watchdog;
