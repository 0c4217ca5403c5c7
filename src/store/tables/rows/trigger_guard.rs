//! Keeps triggers from being skipped, and from being disarmed by a change of what they use.

use std::sync::Arc;

use crate::tables::apply::{ApplyError, WriteExecutor};
use ddb_model::{Effect, Need, Reason, Table, TableRight, Trigger, TriggerEvent, Write, is_hidden};
use ddb_mutants::{Mutant, on};

impl WriteExecutor<'_, '_> {
    /// Refuses the change of a row whose triggers have not run.
    pub(super) fn check_triggers(&self, table: &Table, event: TriggerEvent) -> Result<(), ApplyError> {
        let is_skipped = !self.catalog.key_work.handles_triggers
            && table.triggers().any(|trigger| trigger.event == event)
            && !is_hidden(&table.name);
        if is_skipped && !on(Mutant::TriggerSkipped) { Err(Reason::TriggersNotRun {}.into()) } else { Ok(()) }
    }

    /// Refuses a change of a schema that a trigger uses, unless its sender may change all and the trigger follows it.
    pub(crate) fn check_used_schemas(&mut self, write: &Write) -> Result<(), ApplyError> {
        let may_have_triggers = !self.batch.snapshot.summary.triggered.is_empty() || self.catalog.has_changed_schemas();
        if !may_have_triggers || write.script().is_some() || matches!(write, Write::Step(_)) {
            return Ok(());
        }
        let mut names = Vec::new();
        write.each_table(|right, name| names.extend((right == TableRight::Schema).then_some(name)));
        if !names.is_empty() && self.check_all_schemas().is_err() && self.is_any_used(&names)? {
            return self.check_all_schemas();
        }
        match write.changed_names() {
            Some(name) if !self.catalog.key_work.handles_triggers && self.is_any_used(&[name])? => {
                Err(Reason::TriggersNotRun {}.into())
            }
            _ => Ok(()),
        }
    }

    /// Refuses a sender who lacks the right `schema` on any table.
    pub(crate) fn check_all_schemas(&self) -> Result<(), ApplyError> {
        let mut senders = self.catalog.asks.iter();
        Ok(senders.try_for_each(|who| self.catalog.access.check_for(who, Need::ALL_SCHEMAS))?)
    }

    fn is_any_used(&mut self, names: &[&str]) -> Result<bool, ApplyError> {
        let snapshot = self.batch.snapshot;
        snapshot.summary.triggered.iter().try_for_each(|name| self.catalog.load_table(snapshot, name))?;
        let tables = self.catalog.tables.values().map(|entry| &entry.table).filter(|table| !is_hidden(&table.name));
        Ok(tables.flat_map(|table| table.triggers()).any(|trigger| names.iter().any(|name| trigger.uses(name))))
    }

    pub(crate) fn set_triggers(&mut self, name: &str, triggers: &[Arc<Trigger>]) -> Result<Effect, ApplyError> {
        self.check_all_schemas()?;
        let mut table = self.settled(name)?.with_triggers(triggers);
        table.refuse_if_full_text("have triggers")?;
        table.revision = self.revision;
        self.put_table(name, table)
    }
}
