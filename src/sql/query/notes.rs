//! The state that a request shares with its virtual tables and collations, which SQLite calls.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use rusqlite::types::ValueRef;

use super::computed_rows::ComputedRows;
use super::last_write::LastWrite;
use super::read_set::ReadSet;
use crate::SqlError;
use crate::limits::Budget;
use crate::plan::PlanHints;
use crate::remote::Remote;
use crate::values::{Audit, ParameterFlags, TypeProbe};
use ddb_model::{ColumnType, Failure, SqlColumn};
use ddb_store::StoreError;

/// The most warnings for a request.
const MAX_WARNINGS: usize = 100;

/// Information from the text of a query, and results that are read after it has ended.
#[derive(Default)]
pub(crate) struct Notes {
    /// Its words as written.
    pub(crate) spelled: Arc<HashSet<String>>,
    /// The compared row ids that have no type and sort as texts, but spell numbers.
    pub(crate) texts: Mutex<BTreeSet<String>>,
    /// Whether the running statement has returned no row yet.
    pub(crate) may_restart: AtomicBool,
    /// Whether a cursor had no memory to group its rows. Later plans leave that to SQLite.
    pub(crate) crowded: AtomicBool,
    /// The tables that it uses.
    pub(crate) tables: Mutex<Vec<Arc<ddb_model::Table>>>,
    /// The failure of a read.
    pub(crate) error: Mutex<Option<StoreError>>,
    /// The tables, if they are in other shards, and why a row could not be fetched.
    pub(crate) remote: Option<Remote>,
    pub(crate) failure: Mutex<Option<Failure>>,
    /// With shards, if it reads the catalog.
    pub(crate) cluster_catalog: Option<Arc<crate::ClusterCatalog>>,
    /// Set if it may read tables of the past.
    pub(crate) past: Option<Arc<super::PastTables>>,
    pub(crate) deferred_writes: crate::migration::DeferredWrites,
    /// What a script reads, to be checked when it is applied; `None` for a query.
    pub(crate) reads: Option<Arc<ReadSet>>,
    /// The time that `'now'` means, in milliseconds since 1970.
    pub(crate) now_ms: u64,
    pub(crate) parameters: ParameterFlags,
    /// Set if numeric texts are to be compared as numbers.
    pub(crate) audit: Option<Audit>,
    /// The first comparison of the current query that cannot mean what it says.
    pub(crate) mismatch: Mutex<Option<Failure>>,
    /// Whether the client gets no warnings, so that a time that is compared with a number of unknown unit is an error.
    pub(crate) is_strict: bool,
    /// Whether the client is a driver, whose parameters keep their types on exact tables.
    pub(crate) is_driver: bool,
    /// The settings of the connection, for the running statement.
    pub(crate) settings: Mutex<ddb_model::SqlContext>,
    /// Whether an unknown name in double quotes is a text, as in SQLite.
    pub(crate) allows_quoted_text: bool,
    /// Whether the statements are those of a trigger.
    pub(crate) is_trigger: bool,
    /// Whether that trigger is on one of ddb's own tables, so that `NEW` and `OLD` have ddb's types.
    pub(crate) has_own_row: bool,
    /// Whether the running statement follows SQLite's rules even where it reads no table: it writes to an exact table, or
    /// is the query of a trigger or of a driver that creates exact tables.
    pub(crate) is_exact: AtomicBool,
    /// Whether they read the content of an FTS5 table.
    pub(crate) is_content: bool,
    /// What the statements of a script have written so far.
    pub(crate) last: LastWrite,
    pub(crate) computed: ComputedRows,
    pub(crate) budget: Budget,
    pub(crate) probe: TypeProbe,
    /// The hints for the statement that SQLite plans.
    pub(crate) hints: Mutex<Arc<PlanHints>>,
    pub(crate) warnings: Mutex<Vec<String>>,
}

impl Notes {
    pub(crate) fn hints(&self) -> Arc<PlanHints> {
        self.hints.lock().clone()
    }

    pub(crate) fn is_exact(&self) -> bool {
        self.is_exact.load(Ordering::Relaxed)
    }

    pub(crate) fn set_exact(&self, is_exact: bool) {
        self.is_exact.store(is_exact, Ordering::Relaxed);
    }

    pub(crate) fn settings(&self) -> parking_lot::MutexGuard<'_, ddb_model::SqlContext> {
        self.settings.lock()
    }

    pub(super) fn set_hints(&self, hints: &Arc<PlanHints>) {
        *self.hints.lock() = hints.clone();
    }

    /// Keeps the error of a virtual table for the result of the query, and returns one for SQLite.
    pub(crate) fn keep_error(&self, error: SqlError) -> rusqlite::Error {
        let message = error.to_string();
        match error {
            SqlError::Refused(failure) => *self.failure.lock() = Some(failure),
            SqlError::Store(error) => *self.error.lock() = Some(error),
        }
        rusqlite::Error::ModuleError(message)
    }

    pub(crate) fn has_error(&self) -> bool {
        self.failure.lock().is_some() || self.error.lock().is_some()
    }

    /// Adds a warning to the answer, once.
    pub(crate) fn warn(&self, warning: String) {
        let mut warnings = self.warnings.lock();
        if warnings.len() < MAX_WARNINGS && !warnings.contains(&warning) {
            warnings.push(warning);
        }
    }

    /// Warns about text in a result column of type `bytes`, which a client would decode as base64.
    pub(crate) fn warn_of_text_as_bytes(&self, column: &SqlColumn, value: ValueRef<'_>) {
        if matches!(value, ValueRef::Text(_)) && column.kind.for_commands() == ColumnType::Bytes {
            self.warn(format!(
                "blob column \"{}\" has text, which is not encoded as base64; typeof() tells text from blobs",
                column.name
            ));
        }
    }

    pub(crate) fn warn_of(&self, failure: &Failure) {
        self.warn(format!("{}; {}", failure.message, failure.hint.as_deref().unwrap_or_default()));
    }

    /// Warns about a comparison for which a write is refused.
    pub(crate) fn report(&self, mismatch: Failure) {
        self.warn_of(&mismatch);
        self.mismatch.lock().get_or_insert(mismatch);
    }

    pub(crate) fn take_mismatch(&self) -> Option<Failure> {
        self.mismatch.lock().take()
    }

    /// Warnings about values that filters treat differently, and all others.
    pub(crate) fn take_warnings(&self) -> Vec<String> {
        let texts = std::mem::take(&mut *self.texts.lock());
        let loose = texts.iter().map(|name| {
            format!(
                "column \"{name}\" has no type, and SQL compares the numbers in it that are texts as texts; \
                 write CAST(\"{name}\" AS NUMERIC)"
            )
        });
        loose.chain(std::mem::take(&mut *self.warnings.lock())).collect()
    }
}
