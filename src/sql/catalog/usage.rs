//! The versions and the size of the database, which PRAGMAs report.

use ddb_store::{StoreError, View};
use serde::{Deserialize, Serialize};

use super::constants::PAGE_BYTES;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Measure {
    DataVersion,
    SchemaVersion,
    PageCount,
}

/// What one shard adds to each measure.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct ShardUsage {
    /// Its last revision.
    pub revision: u64,
    /// Its size in pages.
    pub pages: u64,
}

impl ShardUsage {
    /// The usage of a view's shard. Pages cost a sample of each readable table, and so are counted only on request.
    pub fn of(view: &View, counts_pages: bool) -> Result<ShardUsage, StoreError> {
        let mut pages = 0;
        if counts_pages {
            for table in view.shown() {
                pages += 1 + view.bytes(table, view.rows(table)?)? / PAGE_BYTES;
            }
        }
        Ok(ShardUsage { revision: view.revision(), pages })
    }

    pub(super) fn get(self, measure: Measure) -> u64 {
        match measure {
            Measure::DataVersion | Measure::SchemaVersion => self.revision,
            Measure::PageCount => self.pages,
        }
    }
}
