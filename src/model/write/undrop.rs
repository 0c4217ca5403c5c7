//! The write that brings back dropped or replaced tables.

use serde::{Deserialize, Serialize};

/// Brings back tables that one revision has dropped, all or none. It is a `conflict` if its plan no longer holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undrop {
    /// The revision that dropped them.
    pub dropped_at: u64,
    /// The revision of the plan. The replacements must not have changed since.
    pub planned_at: u64,
    /// The tables.
    pub tables: Vec<UndropTable>,
}

/// A table to bring back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndropTable {
    /// Its name.
    pub name: String,
    /// Its id.
    pub id: u32,
    /// The id of the table that has replaced it, which is dropped in turn; `None` if the name is free.
    pub replacement: Option<u32>,
}
