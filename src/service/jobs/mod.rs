//! The background jobs of the leader. Each finds work in the local store, and proposes it through the log.

mod abandoned_restores;
mod expire_rows;
mod purge_tables;
mod resume_keys;
mod scheduler;
mod trim_history;

pub(crate) use scheduler::run_jobs;
pub(crate) use trim_history::trim_to_room;
