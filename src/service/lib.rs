//! The database as its front ends see it. A front end decodes a request, calls one method of a `Session`, and encodes
//! the result. This module knows neither HTTP nor sockets.
//!
//! `state` is what all sessions of a node share, and every read and write of their tables passes it.
//! `session` is one client: who it is, how fresh its reads must be, and its current `operation`. The other files add
//! methods to it, by subject. A deadline, an idempotency key and a dry run are arguments (`request_options`).
//!
//! SQL that writes passes `sql` (parse, wait for a thread), `transaction_retry` (run again after a conflict),
//! `transaction` (begin, execute) and `commit`. Transactions that span requests are `interactive`; a `driver` uses both.
//!
//! Invariants: no call waits without a deadline; every queue has a limit; no two files import each other, not even
//! through others (`tests/tidy.rs`).
//!
//! With shards, `routing` finds the one that has to answer, and `scatter` reads several.

mod accounts;
mod answer_limits;
mod audit_log;
mod auth;
mod backup;
mod blocking;
mod bulk;
#[cfg(test)]
mod call_formats;
mod change_feed;
mod cluster;
mod cluster_catalog;
mod cluster_id;
mod command_triggers;
mod commit;
mod computed_defaults;
mod contention;
mod driver;
mod drop_table;
mod fenced_commit;
mod history;
mod inline_sql;
mod interactive;
mod jobs;
mod key_warning;
mod large_transaction;
mod memory_backoff;
mod open_streams;
mod open_transactions;
mod operation;
mod output;
mod password_hashing;
mod pipelining;
mod remote_sql;
mod request_options;
mod revocation;
mod route;
mod routing;
mod rows;
mod scatter;
mod search;
mod session;
mod slow_log;
mod sql;
mod staging;
mod state;
mod table_locks;
mod table_sizes;
mod table_snapshot;
mod tables;
#[cfg(test)]
mod tests;
mod time_slice;
mod time_travel;
mod trace;
mod transaction;
mod transaction_retry;
mod trigger_expansion;
mod wait_for_constraints;
mod wait_for_index;
mod warnings;

pub use accounts::UserChange;
pub use audit_log::AuditLevel;
pub use auth::Credentials;
pub use bulk::{
    BulkChanged, BulkError, Disconnected, Import, ImportFormat, RestoreOptions, UndoOutcome, Upload, UploadLimits,
};
pub use commit::Committed;
pub use ddb_ingest::Options as FileOptions;
pub use ddb_shards::{Body, Exchange, HEADER as SHARD_HEADER, Head, no_shard};
pub use ddb_sql::{Control, Setting, Statements, each_statement};
pub use driver::connection::Connection;
pub use driver::execute::{DriverQuery, StatementOutput};
pub use history::PageRequest;
pub use interactive::messages::TransactionId;
pub use operation::{Access, Operation};
pub use output::{ByteStream, Payload, Revisioned};
pub use request_options::RequestOptions;
pub use revocation::RevocationCheck;
pub use route::Destination;
pub use routing::dispatch::{Dispatch, MAX_HOPS};
pub use routing::target::{TableUse, Target};
pub use search::{ExportFormat, Search, Take};
pub use session::{Outcome, Session};
pub use slow_log::SlowLog;
pub use sql::RowEncoder;
pub use state::Service;
pub use transaction::Transaction;
