//! Runs a query on an SQLite connection.
//!
//! `run` runs it in a `session`, on a `connection` from the `pool`. `shortcut` answers without a scan, and
//! `foreign_key_check` that PRAGMA. `named_tables` and `views` add what a statement names. `scans` records what was read, for
//! the log. `notes` is what a request shares with its virtual tables, and `clock` gives SQLite its time.

mod clock;
mod connection;
mod describe;
mod foreign_key_check;
mod integrity_check;
mod named_tables;
mod notes;
mod past_tables;
mod pool;
pub(crate) mod run;
mod scans;
mod session;
mod shortcut;
mod vector_search;
mod views;

#[cfg(test)]
mod many_tests;
#[cfg(test)]
mod tests;

pub use describe::describe;
pub use integrity_check::{IntegrityChecks, IntegrityProblems, check_shard_integrity};
pub use run::{Answered, Sink, run};
pub use scans::Scan;

pub(crate) use clock::clock_vfs;
pub(crate) use connection::{Request, Shared, SqlConnection, estimate};
pub(crate) use foreign_key_check::KeyCheck;
pub(crate) use integrity_check::check_integrity;
pub(crate) use notes::Notes;
pub(crate) use past_tables::{PastSource, PastTables};
pub(crate) use pool::{PoolKey, Purpose, close_idle};
pub(crate) use run::run_with;
pub(crate) use scans::Scans;
pub(crate) use session::{Query, Session};
pub(crate) use views::create_view;

#[cfg(test)]
pub(crate) use session::columns;
#[cfg(test)]
pub(crate) use tests::{
    Collected, LONG, NOW_MS, QUERIES, Spec, TABLES, ask, ask_within, oracle, same, same_as, tables_of,
};
