//! The header of a backup, and the answer to a restore.
//!
//! Their JSON is these structs, field by field.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Code, Failure};

/// The first line of a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupHeader {
    /// The file format.
    pub format: u32,
    /// The cluster that was backed up.
    pub cluster: String,
    /// The revision of the backup.
    pub revision: u64,
    /// When the backup began: a timestamp in UTC.
    pub time: String,
    /// The release of ddb that wrote it.
    pub release: String,
    /// The edition that a release must know to read it; at most that of the cluster.
    pub edition: u32,
    /// `stale` if the backup was read from one node, without a quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub level: Option<String>,
    /// Its tables, by name.
    pub tables: Vec<TableRows>,
    /// The number of its users. A backup of some tables has none.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub users: u64,
    /// The number of its views. A backup of some tables has none.
    #[serde(default)]
    pub views: u64,
    /// Whether it has only the tables that were named. Release 0.2 does not say.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub partial: bool,
    /// The shards of the tables that were not in main.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub shards: BTreeMap<String, super::Distribution>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// A table and its number of rows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableRows {
    /// The table's name.
    pub table: String,
    /// The number of rows.
    pub rows: u64,
}

/// The answer to a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    /// The restored tables under their new names, by name.
    pub tables: Vec<TableRows>,
    /// The number of rows in all tables.
    pub rows: u64,
    /// The number of restored users.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub users: u64,
    /// The number of users of the backup that were left out, because the cluster has some already.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub users_left_out: u64,
    /// The tables and views that were dropped, because the backup lacks them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dropped: Vec<String>,
    /// The revision at which the restored tables became visible.
    pub revision: u64,
    /// The backup that was restored.
    pub from: RestoredFrom,
}

/// Where and when a backup was made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredFrom {
    /// The cluster.
    pub cluster: String,
    /// Its revision.
    pub revision: u64,
    /// The time of the backup.
    pub time: String,
}

impl BackupHeader {
    /// The number of rows in all tables.
    pub fn rows(&self) -> u64 {
        self.tables.iter().map(|table| table.rows).sum()
    }

    /// Checks that the backup tells which tables its database had, so that a restore may drop the others.
    ///
    /// # Errors
    /// `bad_request`.
    pub fn check_whole(&self) -> Result<(), Failure> {
        if !self.partial {
            return Ok(());
        }
        let failure = Failure::new(Code::BadRequest, "the backup has only selected tables; nothing was restored");
        Err(failure.hint("leave out --drop-others (drop_others=true), which needs a whole backup"))
    }

    /// Checks that the backup has a table that is to be restored.
    ///
    /// # Errors
    /// `table_not_found`.
    pub fn check_table(&self, name: &str) -> Result<(), Failure> {
        if self.tables.iter().any(|held| held.table == name) {
            return Ok(());
        }
        let message = format!("the backup has no table \"{name}\"; nothing was restored");
        Err(Failure::new(Code::TableNotFound, message).hint("its first line lists them: head -1 FILE"))
    }
}
