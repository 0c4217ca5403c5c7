//! What the writer knows about all tables, and a reader would have to search for. It is part of each snapshot, but is not
//! stored.

use std::sync::Arc;

use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};
use xxhash_rust::xxh3::xxh3_64;

use super::rows::LinkCache;
use crate::engine::Schemas;
use ddb_model::{StagedSteps, Table, is_hidden};

/// Facts about the tables at one batch. Clones are cheap.
#[derive(Clone)]
pub(crate) struct CatalogSummary {
    /// Changes whenever a table or view is created, altered, renamed or dropped. It is in the log, so it is frozen like a
    /// write.
    pub(crate) fingerprint: u64,
    /// The highest integer row id that has ever existed, by table id, as far as the writer has needed it.
    pub(crate) highest_ids: RedBlackTreeMapSync<u32, i64>,
    /// The revision of the last batch that changed each table, by table id, since the store was opened at `opened_at`.
    pub(crate) last_changes: RedBlackTreeMapSync<u32, u64>,
    opened_at: u64,
    /// The names of the tables that have triggers.
    pub(crate) triggered: RedBlackTreeSetSync<String>,
    pub(crate) links: Arc<LinkCache>,
}

impl CatalogSummary {
    pub(crate) fn new(schemas: &Schemas, revision: u64) -> CatalogSummary {
        let fingerprint = schemas.values().fold(0, |all, table| all ^ fingerprint(table));
        CatalogSummary {
            fingerprint,
            highest_ids: Default::default(),
            last_changes: Default::default(),
            opened_at: revision,
            triggered: schemas.values().filter(|table| is_triggered(table)).map(|table| table.name.clone()).collect(),
            links: Arc::default(),
        }
    }

    /// A revision after which the rows of a table have not changed.
    pub(crate) fn last_change(&self, table: u32) -> u64 {
        self.last_changes.get(&table).copied().unwrap_or(self.opened_at)
    }

    /// Records that a name stands for another schema.
    pub(crate) fn replace(&mut self, old: Option<&Table>, new: Option<&Table>) {
        if let Some(old) = old {
            self.triggered.remove_mut(&old.name);
        }
        if let Some(new) = new.filter(|new| is_triggered(new)) {
            self.triggered.insert_mut(new.name.clone());
        }
        for table in old.into_iter().chain(new) {
            self.fingerprint ^= fingerprint(table);
            self.highest_ids.remove_mut(&table.id);
        }
    }
}

fn is_triggered(table: &Table) -> bool {
    table.has_triggers() && !is_hidden(&table.name)
}

fn fingerprint(table: &Table) -> u64 {
    // Otherwise a script would conflict with its own pieces.
    if StagedSteps::is_table(&table.name) {
        return 0;
    }
    xxh3_64(&[&table.id.to_le_bytes()[..], &table.revision.to_le_bytes(), table.name.as_bytes()].concat())
}
