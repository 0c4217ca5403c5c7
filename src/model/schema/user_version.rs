//! `PRAGMA user_version`. It is stored as a view with a reserved name, and so lies in shard 0, and is part of transactions,
//! snapshots and backups. Since edition 4.

use crate::{Table, ViewDefinition, hidden_parts};

/// The name of that view.
pub const USER_VERSION: &str = "_ddb_user_version";

#[doc(hidden)]
impl ViewDefinition {
    pub fn of_user_version(version: i32) -> ViewDefinition {
        ViewDefinition { columns: Vec::new(), select: format!("SELECT {version}") }
    }
}

#[doc(hidden)]
impl Table {
    /// Whether this is the view `USER_VERSION`, or its hidden copy in a restore.
    pub fn is_user_version(&self) -> bool {
        self.view().is_some() && hidden_parts(&self.name).map_or(&*self.name, |(_, name)| name) == USER_VERSION
    }

    /// The number, if this is the view `USER_VERSION`.
    pub fn user_version(&self) -> Option<i32> {
        self.view().filter(|_| self.name == USER_VERSION)?.select.strip_prefix("SELECT ")?.parse().ok()
    }
}
