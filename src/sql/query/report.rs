//! What a statement reports beside its rows. SQLite's callbacks can return only a value or a message, so they leave
//! everything else here, and the request reads it after the statement has ended.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;
use rusqlite::types::ValueRef;

use crate::SqlError;
use crate::migration::DeferredWrites;
use crate::values::TypeProbe;
use ddb_model::{ColumnType, Failure, SqlColumn, Table};
use ddb_store::StoreError;

/// The most warnings for a request.
const MAX_WARNINGS: usize = 100;

#[derive(Default)]
pub(crate) struct Report {
    /// The tables that the statement uses.
    pub(crate) tables: Mutex<Vec<Arc<Table>>>,
    /// The failure of a read from the store.
    pub(crate) error: Mutex<Option<StoreError>>,
    /// Any other failure of a callback, such as a row that could not be fetched from another shard.
    pub(crate) failure: Mutex<Option<Failure>>,
    /// The first comparison of the current query that cannot mean what it says.
    pub(crate) mismatch: Mutex<Option<Failure>>,
    pub(crate) warnings: Mutex<Vec<String>>,
    /// The compared row ids that have no type and sort as texts, but spell numbers.
    pub(crate) texts: Mutex<BTreeSet<String>>,
    /// Whether the running statement has returned no row yet.
    pub(crate) may_restart: AtomicBool,
    /// Whether a cursor had no memory to group its rows. Later plans leave that to SQLite.
    pub(crate) crowded: AtomicBool,
    pub(crate) deferred_writes: DeferredWrites,
    pub(crate) probe: TypeProbe,
}

impl Report {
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
    pub(crate) fn note_mismatch(&self, mismatch: Failure) {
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
