//! The field `settings` of an SQL request. A request has no connection that could keep them.

use serde::{Deserialize, Serialize};

/// The settings under which the statements of a request begin. Those that are `None` keep their value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SqlSettings {
    /// `PRAGMA sqlite_types`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sqlite_types: Option<SqliteTypesSetting>,
    /// `PRAGMA legacy_alter_table`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub legacy_alter_table: Option<bool>,
    /// `PRAGMA defer_foreign_keys`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub defer_foreign_keys: Option<bool>,
    /// Whether an unknown name in double quotes is a text, as it is in SQLite.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub quoted_text: bool,
    /// Whether the client has inserted the first statement into its user's text. The columns in errors do not count it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub first_is_inserted: bool,
}

/// The kind of the tables that `CREATE TABLE` makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SqliteTypesSetting {
    /// Exact tables.
    Exact,
    /// ddb's own tables.
    Off,
}

impl SqlSettings {
    /// Whether it sets nothing.
    pub fn is_empty(&self) -> bool {
        *self == SqlSettings::default()
    }

    /// Whether it says how to read the text. A `SqlContext` cannot take that to another node.
    pub fn describes_text(&self) -> bool {
        self.quoted_text || self.first_is_inserted
    }
}
