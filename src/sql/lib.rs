//! SQL over a view of the store. This is the only module that uses rusqlite.
//!
//! Each query runs in its own empty SQLite in memory, whose tables are virtual: each reads the rows of one ddb table in
//! the query's view, so the query sees a single revision. SQLite parses, plans, joins and aggregates. ddb supplies the
//! rows, and uses row ids and indexes where the query's conditions allow it.
//!
//! - **Running.** `run` runs a query in a `session`, with `parameters` and ddb's own `functions`. `shortcut` answers
//!   without a scan, and `foreign_key_check` that PRAGMA. `views` adds the views that a statement names.
//!   `script` runs statements that write, and `read_set` records what they read. `command_defaults` computes defaults
//!   for other writes.
//! - **Text.** `lexer` makes the tokens. In them `words` finds what to warn about, `hints` what plans must know, and
//!   `instants` where timestamps need their collation, by their `column_types`. `ambiguous_names` resolves names that
//!   differ only in case.
//! - **Tables.** `vtab` is the virtual table and `cursor` reads it; both share `notes` with their request.
//!   `choose_index` picks the access path of a `read_plan`, `rows_to_read` is the part that is read, `pushdown` skips
//!   rows before SQLite sees them, and `grouped` returns them in the order of GROUP BY. `scans` records what was read,
//!   for the log. `exact_bounds` tests the conditions that SQLite must not evaluate again. Plans use `statistics`, the
//!   `index_order` and each `partial_index` that applies; a join without an index hashes its rows by `join_key`.
//! - **Catalog.** `catalog` has `sqlite_master` and the PRAGMAs that describe tables.
//! - **Shards.** `table_references` and `simple_select` tell which ones a query needs. `remote` fetches their rows, and
//!   `remote_aggregates` their groups, by the queries of `split_aggregates`.
//! - **Conversions.** `value` and `error` convert values and errors, `moment` timestamps and dates. `type_probe` finds
//!   the types that a copy would lose. `coercion` converts what is compared with a column as if it were written to it.
//! - **Limits.** `authorizer` limits what a query may do, `memory` what it may hold, and `cancellation` ends it. The
//!   `watchdog` enforces the last two inside SQLite, through its `allocator`; `value_limit` bounds what it cannot stop.
//!
//! **Types.** text is text, int and float are exact numbers, bool is 0 or 1. A timestamp is text in UTC, with a
//! collation that makes texts of the same instant equal. A date is text, and sorts chronologically. A json value is a
//! number, 0 or 1, or else its JSON text, so a string has quotes; answers show it without them. In a column without a
//! type, values keep their own type, and an array or object is its JSON text. These two types have no affinity: a
//! number and its text differ. Names are case-insensitive, as usual in SQL.
//!
//! `read_sqlite_file` reads SQLite files for imports, and `write_sqlite_file` writes them for exports. `dump` writes
//! and loads whole schemas as SQL.
//!
//! Invariants: SQLite writes nothing, not even to a temporary file; it is not used before the first query; no panic
//! crosses into C.
//!
//! Not supported: async.

mod allocator;
mod ambiguous_names;
mod anti_join;
mod authorizer;
mod cancellation;
mod catalog;
mod choose_index;
mod coercion;
mod column_types;
mod command_defaults;
mod connection;
mod cursor;
mod driver_statement;
mod dump;
mod error;
mod exact_bounds;
mod foreign_key_check;
mod functions;
mod grouped;
mod hints;
mod index_order;
mod instants;
mod join_key;
mod lexer;
mod memory;
mod moment;
mod notes;
mod parameters;
mod partial_index;
mod pool;
mod pushdown;
mod read_plan;
mod read_ranges;
mod read_set;
mod read_sqlite_file;
mod remote;
mod remote_aggregates;
mod rows_to_read;
mod run;
mod scans;
mod script;
mod search_plan;
mod session;
mod shard_keys;
mod shortcut;
mod simple_select;
mod split_aggregates;
mod sqlite_messages;
mod statistics;
mod table_references;
mod text_cache;
mod type_probe;
mod value;
mod value_limit;
mod views;
mod vtab;
mod watchdog;
mod words;
mod write_sqlite_file;

#[cfg(test)]
mod index_tests;
#[cfg(test)]
mod many_tests;
#[cfg(test)]
mod meaning_tests;
#[cfg(test)]
mod plan_tests;
#[cfg(test)]
mod tests;

pub use cancellation::{QueryCancellation, thread_cpu_time};
pub use catalog::ClusterCatalog;
pub use command_defaults::add_defaults;
pub use driver_statement::DriverStatement;
pub use dump::{Dump, StagedDump};
pub use error::{SqlError, late, only_reading};
pub use lexer::{Unterminated, find_semicolon, unquoted_tokens};
pub use memory::{Reservation, transaction_too_large};
pub use read_sqlite_file::SqliteFile;
pub use remote::{Fetch, Groups, OrderedSearch, RemoteRows, RemoteTables};
pub use remote_aggregates::run_remote;
pub use run::{Answered, Sink, run};
pub use scans::Scan;
pub use script::first_id::IdHint;
#[cfg(any(test, feature = "fuzzing"))]
pub use script::fuzz;
pub use script::{CommandOutput, LargeLimits, run_with_triggers, stale_views};
pub use script::{Control, InteractiveTransaction, Overrides, Setting, describe, each_statement};
pub use script::{ExecutionContext, NewIds, ReservedIds, ScriptOutput, Statements, Syntax, Transaction};
pub use search_plan::search_index;
pub use sqlite_messages::in_sqlite_words;
pub use table_references::TableReferences;
// The names of release 0.2.
#[doc(hidden)]
pub use script::{ExecutionContext as Given, ScriptOutput as Done};
pub use write_sqlite_file::SqliteTable;
