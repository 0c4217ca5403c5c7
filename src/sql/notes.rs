//! The state that a request shares with its virtual tables and collations, which SQLite calls.

use std::collections::{BTreeSet, HashSet};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};

use super::coercion::Audit;
use super::hints::PlanHints;
use super::memory::Budget;
use super::parameters::ParameterFlags;
use super::read_set::ReadSet;
use super::remote::Remote;
use super::script::LastWrite;
use super::type_probe::TypeProbe;
use ddb_model::Failure;
use ddb_store::StoreError;

/// The most warnings for a request.
const MAX_WARNINGS: usize = 100;

/// Information from the text of a query, and results that are read after it has ended.
#[derive(Default)]
pub(super) struct Notes {
    /// Its words as written.
    pub(super) spelled: Arc<HashSet<String>>,
    /// The columns that it sorts or compares, in lower case.
    pub(super) sized: Arc<HashSet<String>>,
    /// Those of them that have no type and contain numeric texts.
    pub(super) texts: Mutex<BTreeSet<String>>,
    /// Whether rows may be grouped here, and whether that needed more memory than there is.
    pub(super) groups: bool,
    pub(super) crowded: AtomicBool,
    /// The columns of the tables that it uses.
    pub(super) columns: Mutex<Vec<String>>,
    /// The failure of a read.
    pub(super) error: Mutex<Option<StoreError>>,
    /// The tables, if they are in other shards, and why a row could not be fetched.
    pub(super) remote: Option<Remote>,
    pub(super) failure: Mutex<Option<Failure>>,
    /// With shards, if it reads the catalog.
    pub(super) cluster_catalog: Option<Arc<crate::ClusterCatalog>>,
    /// What a script reads, to be checked when it is applied; `None` for a query.
    pub(super) reads: Option<Arc<ReadSet>>,
    /// The time that `'now'` means, in milliseconds since 1970.
    pub(super) now_ms: u64,
    pub(super) parameters: ParameterFlags,
    /// Set if numeric texts are to be compared as numbers.
    pub(super) audit: Option<Audit>,
    /// The first comparison of the current query that cannot mean what it says.
    pub(super) mismatch: Mutex<Option<Failure>>,
    /// Whether the client gets no warnings, so that a time that is compared with a number of unknown unit is an error.
    pub(super) is_strict: bool,
    /// Whether the statements are those of a trigger.
    pub(super) is_trigger: bool,
    /// What the statements of a script have written so far.
    pub(super) last: LastWrite,
    pub(super) budget: Budget,
    pub(super) probe: TypeProbe,
    /// The hints for the statement that SQLite plans.
    pub(super) hints: Mutex<Arc<PlanHints>>,
    pub(super) warnings: Mutex<Vec<String>>,
}

impl Notes {
    pub(super) fn hints(&self) -> Arc<PlanHints> {
        self.hints.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn set_hints(&self, hints: &Arc<PlanHints>) {
        *self.hints.lock().unwrap_or_else(PoisonError::into_inner) = hints.clone();
    }

    /// Adds a warning to the answer, once.
    pub(super) fn warn(&self, warning: String) {
        let mut warnings = self.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        if warnings.len() < MAX_WARNINGS && !warnings.contains(&warning) {
            warnings.push(warning);
        }
    }

    /// Warns about a comparison for which a write is refused.
    pub(super) fn report(&self, mismatch: Failure) {
        self.warn(format!("{}; {}", mismatch.message, mismatch.hint.as_deref().unwrap_or_default()));
        self.mismatch.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(mismatch);
    }

    pub(super) fn take_mismatch(&self) -> Option<Failure> {
        self.mismatch.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Warnings about values that filters treat differently, and all others.
    pub(super) fn take_warnings(&self) -> Vec<String> {
        let texts = std::mem::take(&mut *self.texts.lock().unwrap_or_else(PoisonError::into_inner));
        let loose = texts.iter().map(|name| {
            format!(
                "column \"{name}\" has no type, and SQL compares the numbers in it that are texts as texts; \
                 write CAST(\"{name}\" AS NUMERIC)"
            )
        });
        loose.chain(std::mem::take(&mut *self.warnings.lock().unwrap_or_else(PoisonError::into_inner))).collect()
    }
}
