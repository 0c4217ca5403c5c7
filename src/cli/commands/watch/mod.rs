//! `ddb watch`: shows changes as they happen, or runs a command for each of them.

mod appears;
mod cursor;
mod exec;
mod follow;
mod run;
mod show;
mod spool;

pub(crate) use appears::{wait_for_change, wait_for_row};
pub(crate) use run::{Args, run};
