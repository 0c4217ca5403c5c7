//! `PRAGMA user_version` and `application_id`. Each is stored as a view with a reserved name, and so lies in shard 0, and is
//! part of transactions, snapshots and backups.

use crate::{Table, ViewDefinition, hidden_parts};

/// The view that has the version. Since edition 4.
pub const USER_VERSION: &str = "_ddb_user_version";
/// The view that has the application's id. Since edition 8.
pub const APPLICATION_ID: &str = "_ddb_application_id";
/// The view in which releases 0.5 to 0.7 stored `PRAGMA default_sqlite_types`. It stays hidden, and has no effect.
pub const EXACT_BY_DEFAULT: &str = "_ddb_exact_by_default";
/// All such views.
pub const STORED_SETTINGS: [&str; 3] = [USER_VERSION, APPLICATION_ID, EXACT_BY_DEFAULT];
/// The ordinary table in which `ddb migrate` records the applied files.
pub const MIGRATIONS_TABLE: &str = "ddb_migrations";

/// A number that SQLite keeps in the header of its file. Without its view it is 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HeaderField {
    /// `PRAGMA user_version`.
    UserVersion,
    /// `PRAGMA application_id`.
    ApplicationId,
}

impl HeaderField {
    /// All of them.
    pub const ALL: [HeaderField; 2] = [HeaderField::UserVersion, HeaderField::ApplicationId];

    /// The field of this PRAGMA.
    pub fn named(pragma: &str) -> Option<HeaderField> {
        HeaderField::ALL.into_iter().find(|field| field.pragma() == pragma)
    }

    /// The field that the view of this name stores.
    pub fn stored_in(view: &str) -> Option<HeaderField> {
        HeaderField::ALL.into_iter().find(|field| field.view() == view)
    }

    /// The name of its PRAGMA.
    pub fn pragma(self) -> &'static str {
        match self {
            HeaderField::UserVersion => "user_version",
            HeaderField::ApplicationId => "application_id",
        }
    }

    /// The name of its view.
    pub fn view(self) -> &'static str {
        match self {
            HeaderField::UserVersion => USER_VERSION,
            HeaderField::ApplicationId => APPLICATION_ID,
        }
    }
}

impl ViewDefinition {
    /// The view that stores this value of a `HeaderField`.
    pub fn of_header_value(value: i32) -> ViewDefinition {
        ViewDefinition { columns: Vec::new(), select: format!("SELECT {value}") }
    }
}

impl Table {
    /// Which of `STORED_SETTINGS` this view is, perhaps as a hidden copy in a restore.
    pub fn stored_setting(&self) -> Option<&'static str> {
        let name = self.view().map(|_| hidden_parts(&self.name).map_or(&*self.name, |(_, name)| name))?;
        STORED_SETTINGS.into_iter().find(|setting| *setting == name)
    }

    /// The number, if this is the view of a `HeaderField`.
    pub fn header_value(&self) -> Option<i32> {
        HeaderField::stored_in(&self.name)?;
        self.view()?.select.strip_prefix("SELECT ")?.parse().ok()
    }
}
