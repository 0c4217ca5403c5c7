//! SQL over a view of the store. This is the only crate that uses rusqlite.
//!
//! SQLite never holds a row of ddb. A statement runs in an empty SQLite in memory, whose tables are virtual: each reads one
//! ddb table at the revision of a view. SQLite parses, plans, joins and aggregates, and only ever reads. ddb supplies the
//! rows, and turns a write into SELECTs and changes of rows.
//!
//! # The life of an UPDATE
//!
//! Take `UPDATE items SET price = price * 2 WHERE sku = ?1`.
//!
//! 1. `TableReferences::of` finds `items` in the statement's tree (`text::tree`). From that name `ddb-service` chooses the
//!    shard, and the tables to lock.
//! 2. `Statements::parse` splits the text, and names its parameters. `parse::parse_write` has SQLite check the syntax, and
//!    cuts the clauses from the user's text: the value `price * 2`, and the condition.
//! 3. `Transaction::begin` puts a private `Draft` over the view, and `Transaction::execute_all` gives the statement to an
//!    `Executor`.
//! 4. `Executor::update` checks the sender's right. `Executor::validate` lets SQLite judge the whole statement against empty
//!    ordinary tables, so that a mistake gets SQLite's message.
//! 5. `Executor::update_query` makes a SELECT of the clauses: each row's id and `price * 2`, from `items`, where the
//!    condition holds. `Session::prepare` registers `items` as a `vtab`, and `values::coercion` edits the comparisons whose
//!    operands need ddb's types.
//! 6. SQLite asks that table how to read it, and `plan` offers the index on `sku`. The cursor reads the draft, and notes in
//!    the `ReadSet` which rows and ranges it has seen.
//! 7. `Executor::write_each` applies each new value to the draft, with the code by which the store applies it. So constraints
//!    and foreign keys are checked now, and later statements see the change. A table with triggers goes through
//!    `Executor::update_row` instead, one row at a time.
//! 8. `Transaction::into_output` makes a `Script` of the changes and the reads. `ddb-service` proposes it. Each replica applies
//!    it unless something that it has read has changed; then all this runs again from step 3.
//!
//! When the same text comes again, `text::SqlText` has the results of steps 1 and 2, and a `dml::WritePlan` those of steps 4 and 5.
//! A query takes only steps 1, 5 and 6, on the view itself, from `query::run`. ARCHITECTURE.md has the layers of the folders.
//!
//! # Types
//!
//! text is text, int and float are exact numbers, bool is 0 or 1. A timestamp is text in UTC, with a
//! collation that makes texts of the same instant equal. A date is text, and sorts chronologically. A json value is a
//! number, 0 or 1, or else its JSON text, so a string has quotes; answers show it without them. In a column without a
//! type, values keep their own type, and an array or object is its JSON text. These two types have no affinity: a
//! number and its text differ. Names are case-insensitive, as usual in SQL.
//!
//! # Invariants
//!
//! SQLite writes no file but the indexes of `full_text`; it is not used before the first query; no panic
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
pub use query::{Answered, ReadMark, Sink, run};
pub use query::{IntegrityChecks, IntegrityProblems, check_shard_integrity};
pub use remote::TableReferences;
pub use remote::{Fetch, Groups, IdHint, OrderedSearch, RemoteRows, RemoteTables, run_remote};
pub use text::{
    DUMP_START, NormalizedSql, Unterminated, continues_statement, find_semicolon, is_dump, possible_names,
    unquoted_tokens,
};
pub use transaction::describe;
pub use transaction::{
    Command, CommandResult, DriverCounts, ExecutionContext, InteractiveTransaction, LargeLimits, Overrides,
    ScriptOutput, Transaction, Work, WorkResult,
};
pub use trigger::{CommandOutput, has_raise, index_selectively, run_with_triggers};
pub use undo::{UndoOptions, UndoScript};
pub use vector::{FoundIndex, find_vector_indexes};
