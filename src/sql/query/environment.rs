//! What a request gives to its statements, and to the virtual tables, functions and collations that SQLite calls.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use super::computed_rows::ComputedRows;
use super::last_write::LastWrite;
use super::read_set::ReadSet;
use super::report::Report;
use crate::limits::Budget;
use crate::plan::PlanHints;
use crate::remote::Remote;
use crate::values::{Audit, ParameterFlags};

#[derive(Default)]
pub(crate) struct Environment {
    /// The words of the statements, as written.
    pub(crate) spelled: Arc<HashSet<String>>,
    /// The tables, if they are in other shards.
    pub(crate) remote: Option<Remote>,
    /// With shards, if it reads the catalog.
    pub(crate) cluster_catalog: Option<Arc<crate::ClusterCatalog>>,
    /// Set if it may read tables of the past.
    pub(crate) past: Option<Arc<super::PastTables>>,
    /// What a script reads, to be checked when it is applied; `None` for a query.
    pub(crate) reads: Option<Arc<ReadSet>>,
    /// The time that `'now'` means, in milliseconds since 1970.
    pub(crate) now_ms: u64,
    pub(crate) parameters: ParameterFlags,
    /// Set if numeric texts are to be compared as numbers.
    pub(crate) audit: Option<Audit>,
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
    /// The hints for the statement that SQLite plans.
    pub(crate) hints: Mutex<Arc<PlanHints>>,
    pub(crate) report: Report,
}

impl Environment {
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
}
