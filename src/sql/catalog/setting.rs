//! The settings of a connection, which PRAGMAs read and change.

use crate::errors::{bad, refused};
use ddb_model::{Failure, SqlContext, TableKind};

/// A setting of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Setting {
    /// `busy_timeout`, in milliseconds.
    BusyTimeout,
    /// `foreign_keys`.
    ForeignKeys,
    /// `defer_foreign_keys`.
    DeferForeignKeys,
    /// `sqlite_types`.
    SqliteTypes,
    /// `legacy_alter_table`.
    LegacyAlterTable,
    /// `read_uncommitted`.
    ReadUncommitted,
}

/// In the order of the variants.
pub(crate) const NAMES: [(&str, Setting); 6] = [
    ("busy_timeout", Setting::BusyTimeout),
    ("foreign_keys", Setting::ForeignKeys),
    ("defer_foreign_keys", Setting::DeferForeignKeys),
    ("sqlite_types", Setting::SqliteTypes),
    ("legacy_alter_table", Setting::LegacyAlterTable),
    ("read_uncommitted", Setting::ReadUncommitted),
];

impl Setting {
    pub(crate) fn named(name: &str) -> Option<Setting> {
        NAMES.iter().find(|(known, _)| *known == name).map(|(_, setting)| *setting)
    }

    /// The name of its PRAGMA.
    pub fn name(self) -> &'static str {
        NAMES[self as usize].0
    }

    /// The name of the column in which it is answered.
    pub fn column(self) -> &'static str {
        if self == Setting::BusyTimeout { "timeout" } else { self.name() }
    }

    /// The value that a word of a PRAGMA stands for.
    ///
    /// # Errors
    /// `bad_sql`: it has no such value.
    pub fn parse(self, word: &str) -> Result<u32, Failure> {
        match word.to_ascii_lowercase().as_str() {
            _ if self == Setting::BusyTimeout => {
                Ok(word.parse::<f64>().map_err(|_| bad("busy_timeout is a number of milliseconds"))? as u32)
            }
            "exact" | "2" if self == Setting::SqliteTypes => Ok(TableKind::Exact as u32),
            "off" | "0" | "no" | "false" => Ok(0),
            "on" | "1" | "yes" | "true" => Ok(1),
            _ if self == Setting::SqliteTypes => {
                Err(refused("sqlite_types is exact or off", "write: PRAGMA sqlite_types = EXACT"))
            }
            _ => Err(refused(format!("{} is on or off", self.name()), &format!("write: PRAGMA {} = OFF", self.name()))),
        }
    }

    /// Its value.
    pub fn get(self, context: &SqlContext) -> u32 {
        match self {
            Setting::BusyTimeout => context.busy_timeout_ms,
            Setting::ForeignKeys => (!context.key_mode.is_off).into(),
            Setting::DeferForeignKeys => context.key_mode.is_deferred.into(),
            Setting::SqliteTypes => context.table_kind as u32,
            Setting::LegacyAlterTable => context.legacy_alter_table.into(),
            Setting::ReadUncommitted => context.read_uncommitted.into(),
        }
    }

    /// Changes its value.
    pub fn set(self, context: &mut SqlContext, value: u32) {
        match self {
            Setting::BusyTimeout => context.busy_timeout_ms = value,
            Setting::ForeignKeys => context.key_mode.is_off = value == 0,
            Setting::DeferForeignKeys => context.key_mode.is_deferred = value != 0,
            Setting::SqliteTypes => context.table_kind = if value == 0 { TableKind::Ddb } else { TableKind::Exact },
            Setting::LegacyAlterTable => context.legacy_alter_table = value != 0,
            Setting::ReadUncommitted => context.read_uncommitted = value != 0,
        }
    }
}
