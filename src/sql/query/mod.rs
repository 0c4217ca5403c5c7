//! Runs a query on an SQLite connection.
//!
//! `run` runs it in a `session`, on a `connection` from the `pool`, whose `authorizer` lets it only read. `shortcut` answers
//! without a scan, and `foreign_key_check` that PRAGMA. `named_tables` and `views` add what a statement names.
//!
//! A request gives its statements an `environment`, and they leave their warnings and failures in its `report`. For a
//! write, the environment includes its `read_set`, `last_write` and `computed_rows`.

mod authorizer;
mod computed_rows;
mod connection;
mod environment;
mod error_context;
mod foreign_key_check;
mod integrity_check;
mod last_write;
mod named_tables;
mod past_tables;
mod pool;
mod read_ranges;
mod read_set;
mod report;
pub(crate) mod run;
mod schema_memo;
mod session;
mod shortcut;
mod statement;
mod used_tables;
mod vector_search;
mod views;

#[cfg(test)]
mod many_tests;
#[cfg(test)]
mod tests;

pub use integrity_check::{IntegrityChecks, IntegrityProblems, check_shard_integrity};
pub use run::{Answered, Sink, run};

pub(crate) use computed_rows::{CELL, ComputedRows, ROW_COUNT, Run};
pub(crate) use connection::{Prepared, Request, Shared, SqlConnection, estimate};
pub(crate) use environment::Environment;
pub(crate) use foreign_key_check::KeyCheck;
pub(crate) use integrity_check::check_integrity;
pub(crate) use last_write::LastWrite;
pub(crate) use past_tables::{PastSource, PastTables};
pub(crate) use pool::{PoolKey, Purpose, close_idle};
pub use read_set::ReadMark;
pub(crate) use read_set::ReadSet;
pub(crate) use run::run_with;
pub(crate) use schema_memo::SchemaMemo;
pub(crate) use session::Session;
pub(crate) use statement::Query;
pub(crate) use used_tables::used_tables;
pub(crate) use views::create_view;

#[cfg(test)]
pub(crate) use session::columns;
#[cfg(test)]
pub(crate) use tests::{
    Collected, LONG, NOW_MS, QUERIES, Spec, TABLES, ask, ask_within, oracle, same, same_as, tables_of,
};
