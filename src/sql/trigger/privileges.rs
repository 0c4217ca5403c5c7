//! Keeps the sender of a write from using the rights of its triggers.

use sqlite3_parser::dialect::TokenType::TK_RAISE;

use super::program::Program;
use crate::catalog::Relation;
use crate::errors::bad;
use crate::remote::{TABLE_FUNCTIONS, TableReferences};
use crate::text::lex;
use crate::transaction::Executor;
use crate::vector::TOP_K;
use ddb_model::{Failure, Need, Reason, Refusal, Table, TableRight, Trigger, TriggerEvent};
use ddb_store::View;

/// Whether a trigger can refuse or skip a write.
pub fn has_raise(trigger: &Trigger) -> bool {
    lex(&trigger.sql).any(|(_, kind)| matches!(kind, Ok(TK_RAISE)))
}

/// Refuses a trigger that would read a table or view instead of a built-in one, since anyone may have created that.
fn check_builtins(view: &View, trigger: &Trigger) -> Result<(), Failure> {
    let exists = |name: &str| !view.named_ignoring_case(name).is_empty();
    let views: Vec<_> = trigger.tables.iter().flat_map(|table| view.named_ignoring_case(table)).collect();
    let selects = views.iter().filter_map(|table| Some(table.view()?.select.as_str()));
    let texts: Vec<&str> = [trigger.sql.as_str()].into_iter().chain(selects).collect();
    let text = texts.concat().to_ascii_lowercase();
    // Earlier releases let a trigger use a table of this name, which then has no such arguments.
    let mut hides_search = false;
    if exists(TOP_K) {
        for text in texts {
            hides_search |= TableReferences::of(text)?.has_searches;
        }
    }
    let builtins =
        Relation::all().map(|relation| relation.name).chain(TABLE_FUNCTIONS).chain(hides_search.then_some(TOP_K));
    for name in builtins.filter(|name| text.contains(name)) {
        if exists(name) || Relation::named(name).is_some_and(|relation| exists(&relation.module())) {
            return Err(bad(&format!("a table or view hides the built-in {name}")).hint("rename or drop it"));
        }
    }
    Ok(())
}

impl Executor<'_> {
    /// Refuses a trigger whose table is missing. A temporary one cannot stand in for it.
    pub(super) fn check_tables(&self, trigger: &Trigger) -> Result<(), Failure> {
        let view = self.draft.view();
        check_builtins(&view, trigger)?;
        let missing =
            trigger.tables.iter().find(|name| view.named_ignoring_case(name).iter().all(|table| table.is_temporary()));
        missing.map_or(Ok(()), |table| Err(Refusal::from(Reason::TableNotFound { table: table.clone() }).into()))
    }

    /// Checks and records the sender's right to make the change that fires a trigger. The write of the row cannot be left
    /// to do that, as a trigger may skip it.
    pub(super) fn require_right(&mut self, table: &Table, event: TriggerEvent) -> Result<(), Failure> {
        if self.draft.is_privileged() {
            return Ok(());
        }
        let right = if event == TriggerEvent::Insert { TableRight::Insert } else { TableRight::Write };
        self.draft.view().check(Need::Table(right, &table.name))?;
        self.steps.rights.insert(right, &table.name);
        Ok(())
    }

    pub(super) fn is_visible(&self, program: &Program) -> bool {
        let view = self.draft.view();
        let mut tables = program.trigger.tables.iter().flat_map(|name| view.named_ignoring_case(name));
        tables.all(|table| self.draft.sender_may_see(&table.name))
    }

    pub(super) fn sender_may_write(&mut self, table: &str) -> bool {
        let was_privileged = self.draft.set_privileged(false);
        let view = self.draft.view();
        self.draft.set_privileged(was_privileged);
        !view.permitted_ignoring_case(TableRight::Write, table).is_empty()
    }
}
