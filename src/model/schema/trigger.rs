//! Triggers as they are stored. The proposer runs them; apply only checks that it has. Since edition 4.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::options::TableOption;
use super::table::Table;

/// The change of a row that fires a trigger.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "these are the statements of SQL")]
pub enum TriggerEvent {
    Insert,
    Update,
    Delete,
}

impl TriggerEvent {
    /// That of a row which exists before and after its change, or not.
    pub fn of(existed: bool, exists: bool) -> TriggerEvent {
        match (existed, exists) {
            (false, _) => TriggerEvent::Insert,
            (true, true) => TriggerEvent::Update,
            (true, false) => TriggerEvent::Delete,
        }
    }
}

/// A trigger of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trigger {
    /// Its name.
    pub name: String,
    /// What fires it.
    pub event: TriggerEvent,
    /// Its `CREATE TRIGGER`.
    pub sql: String,
    /// Its own table, and the tables and views that it names, also through views. They may be missing.
    pub tables: BTreeSet<String>,
}

impl Trigger {
    /// Whether it uses a table or view with this name, in any case.
    pub fn uses(&self, name: &str) -> bool {
        self.tables.iter().any(|table| table.eq_ignore_ascii_case(name))
    }
}

impl Table {
    /// Its triggers, the oldest first.
    pub fn triggers(&self) -> impl DoubleEndedIterator<Item = &Arc<Trigger>> {
        self.options
            .iter()
            .filter_map(|option| if let TableOption::Trigger(trigger) = option { Some(trigger) } else { None })
    }

    /// Whether it has triggers.
    pub fn has_triggers(&self) -> bool {
        self.triggers().next().is_some()
    }

    /// The same schema with these triggers in place of its own.
    #[must_use]
    pub fn with_triggers(&self, triggers: &[Arc<Trigger>]) -> Table {
        let others = self.options.iter().filter(|option| !matches!(option, TableOption::Trigger(_))).cloned();
        self.clone().with_options(others.chain(triggers.iter().cloned().map(TableOption::Trigger)).collect())
    }
}
