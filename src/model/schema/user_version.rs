//! `PRAGMA user_version`. It is stored as a view with a reserved name, and so lies in shard 0, and is part of transactions,
//! snapshots and backups. Since edition 4.

use crate::{Table, ViewDefinition, hidden_parts};

/// The view that has the version.
pub const USER_VERSION: &str = "_ddb_user_version";
/// The view in which releases 0.5 to 0.7 stored `PRAGMA default_sqlite_types`. It stays hidden, and has no effect.
pub const EXACT_BY_DEFAULT: &str = "_ddb_exact_by_default";
/// All such views.
pub const STORED_SETTINGS: [&str; 2] = [USER_VERSION, EXACT_BY_DEFAULT];
/// The ordinary table in which `ddb migrate` records the applied files.
pub const MIGRATIONS_TABLE: &str = "ddb_migrations";

impl ViewDefinition {
    /// The view that stores this `user_version`.
    pub fn of_user_version(version: i32) -> ViewDefinition {
        ViewDefinition { columns: Vec::new(), select: format!("SELECT {version}") }
    }
}

impl Table {
    /// Which of `STORED_SETTINGS` this view is, perhaps as a hidden copy in a restore.
    pub fn stored_setting(&self) -> Option<&'static str> {
        let name = self.view().map(|_| hidden_parts(&self.name).map_or(&*self.name, |(_, name)| name))?;
        STORED_SETTINGS.into_iter().find(|setting| *setting == name)
    }

    /// The number, if this is the view `USER_VERSION`.
    pub fn user_version(&self) -> Option<i32> {
        self.view().filter(|_| self.name == USER_VERSION)?.select.strip_prefix("SELECT ")?.parse().ok()
    }
}
