//! SQL over a view of the store. This is the only module that uses rusqlite.
//!
//! Each query runs in its own empty SQLite in memory, whose tables are virtual: each reads the rows of one ddb table in
//! the query's view, so the query sees a single revision. SQLite parses, plans, joins and aggregates. ddb supplies the
//! rows, and uses row ids and indexes where the query's conditions allow it.
//!
//! A `query` is analysed as `text`, and reads each `vtab` by a `plan`. Other statements pass `parse`, and run in a
//! `transaction` as `ddl` or `dml`.
//!
//! **Types.** text is text, int and float are exact numbers, bool is 0 or 1. A timestamp is text in UTC, with a
//! collation that makes texts of the same instant equal. A date is text, and sorts chronologically. A json value is a
//! number, 0 or 1, or else its JSON text, so a string has quotes; answers show it without them. In a column without a
//! type, values keep their own type, and an array or object is its JSON text. These two types have no affinity: a
//! number and its text differ. Names are case-insensitive, as usual in SQL.
//!
//! Invariants: SQLite writes no file but the indexes of `full_text`; it is not used before the first query; no panic
//! crosses into C.
//!
//! Not supported: async.

mod catalog;
mod ddl;
mod dml;
mod errors;
mod files;
mod full_text;
mod functions;
mod limits;
mod migration;
mod parse;
mod plan;
mod query;
mod remote;
mod text;
mod transaction;
mod trigger;
mod undo;
mod values;
mod vector;
mod vtab;

pub use catalog::Setting;
pub use catalog::{ClusterCatalog, LinkedTables, RemoteSchemas, ShardUsage};
pub use ddl::check_rename;
pub use dml::{NewIds, ReservedIds, add_defaults};
pub use errors::{SqlError, in_sqlite_words, late, only_reading};
pub use files::{Dump, Skip, SqliteFile, SqliteTable, StagedDump};
pub use full_text::{DocumentMapping, SearchIndexes, content_tables, find_words, has_restricted_readers};
pub use limits::Scan;
pub use limits::{QueryCancellation, Reservation, is_expected_panic, thread_cpu_time, transaction_too_large};
pub use migration::{Migration, RevertedRows, UndoCounts, explain_undo_failure};
pub use parse::DriverStatement;
#[cfg(any(test, feature = "fuzzing"))]
pub use parse::fuzz;
pub use parse::{Control, Statements, Syntax, each_statement};
pub use plan::{index_ends, search_index};
pub use query::{Answered, Sink, run};
pub use query::{IntegrityChecks, IntegrityProblems, check_shard_integrity};
pub use remote::TableReferences;
pub use remote::{Fetch, Groups, IdHint, OrderedSearch, RemoteRows, RemoteTables, run_remote};
pub use text::{DUMP_START, Unterminated, find_semicolon, is_dump, possible_names, unquoted_tokens};
pub use transaction::describe;
pub use transaction::{
    Command, CommandResult, DriverCounts, ExecutionContext, InteractiveTransaction, LargeLimits, Overrides,
    ScriptOutput, Transaction, Work, WorkResult,
};
pub use trigger::{CommandOutput, has_raise, is_conditional_insert, run_with_triggers};
pub use undo::{UndoOptions, UndoScript};
pub use vector::{FoundIndex, find_vector_indexes};
