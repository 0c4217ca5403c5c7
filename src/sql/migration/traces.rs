//! Follows the rows of a migration's tables through the history, for the functions with which its script joins their states.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::migration::{Migration, Pair};
use super::preconditions::refusal;
use crate::SqlError;
use crate::limits::{Budget, Reservation};
use crate::text::Moment;
use ddb_model::{Code, Table};
use ddb_store::{Ancestry, RowTrace, View};

/// The traces of a running script.
#[derive(Default)]
pub(crate) struct Traces {
    /// By the state in which each begins, such as `users@41`. It ends in the next of the three.
    by_state: BTreeMap<String, RowTrace>,
    /// The states before the migration whose keys its rebuild may have changed. Tables without later writes are left out.
    changed_keys: BTreeSet<String>,
    memory: Vec<Reservation>,
}

impl Traces {
    pub(super) fn get(&self, state: &str) -> Option<&RowTrace> {
        self.by_state.get(state)
    }

    pub(super) fn has_changed_keys(&self, state: &str) -> bool {
        self.changed_keys.contains(state)
    }

    /// Follows each of these tables from the revision `start` to the table beside it at `end`.
    fn add<'t>(
        &mut self,
        view: &View,
        (start, end): (u64, u64),
        tables: impl Iterator<Item = (&'t Arc<Table>, &'t Arc<Table>)>,
        budget: &Budget,
    ) -> Result<(), SqlError> {
        let state = |earlier: &Table| Moment::Revision(start).name_of(&earlier.name);
        let (states, tables): (Vec<String>, Vec<_>) =
            tables.map(|(earlier, later)| (state(earlier), (earlier.id, later.clone()))).unzip();
        let mut memory = budget.empty();
        let reserve = |bytes: usize| memory.grow_to(bytes.next_multiple_of(4_096));
        self.by_state.extend(states.into_iter().zip(Ancestry::new(view, start).trace_rows(&tables, end, reserve)??));
        self.memory.push(memory);
        Ok(())
    }
}

impl Migration {
    /// Needs a view in which the undo has passed its checks.
    pub(super) fn trace_rows(&self, view: &View, budget: &Budget) -> Result<Traces, SqlError> {
        let (view, mut traces) = (&view.privileged(), Traces::default());
        let across = self.tables.iter().filter(|pair| pair.is_traced_across());
        traces.add(
            view,
            (self.start, self.end),
            across.filter_map(|pair| pair.old.as_ref().zip(pair.new.as_ref())),
            budget,
        )?;
        let is_read = |pair: &&Pair| pair.states().all(Table::is_exact);
        let since: Vec<(&Pair, &Arc<Table>, &Arc<Table>)> = self
            .tables
            .iter()
            .filter(is_read)
            .filter_map(|pair| Some((pair, pair.new.as_ref()?, view.schema_for_write(&pair.new.as_ref()?.name)?)))
            .collect();
        traces.add(
            view,
            (self.end, view.revision()),
            since.iter().map(|(_, new, present)| (*new, *present)),
            budget,
        )?;

        let read = since.iter().filter(|(pair, ..)| pair.has_other_content());
        let rebuilt_since = read.map(|(_, new, present)| (*new, *present));
        if let Some((table, revision)) = changes_of_keys(view, self.end, rebuilt_since, budget)?.pop() {
            let why = format!("table \"{}\" was rebuilt since, which may have changed its keys", table.name);
            let hint = format!("undo the later changes first, beginning with: ddb undo {revision}");
            return Err(refusal(Code::ConditionFailed, &why, hint).into());
        }
        let written = since.iter().filter(|(_, _, present)| view.last_change(present) > self.end);
        let rebuilt = written.filter_map(|(pair, new, _)| Some((pair.old.as_ref()?, *new)));
        for (table, _) in changes_of_keys(view, self.start, rebuilt, budget)? {
            traces.changed_keys.insert(Moment::Revision(self.start).name_of(&table.name));
        }
        Ok(traces)
    }
}

/// The earlier ones of these tables whose keys a rebuild after `start` may have changed, each with its revision.
fn changes_of_keys<'t>(
    view: &View,
    start: u64,
    tables: impl Iterator<Item = (&'t Arc<Table>, &'t Arc<Table>)>,
    budget: &Budget,
) -> Result<Vec<(&'t Arc<Table>, u64)>, SqlError> {
    let rebuilt = tables.filter(|(earlier, later)| earlier.id != later.id);
    let (earlier, tables): (Vec<_>, Vec<_>) =
        rebuilt.map(|(earlier, later)| (earlier, (earlier.id, later.clone()))).unzip();
    let mut memory = budget.empty();
    let reserve = |bytes: usize| memory.grow_to(bytes.next_multiple_of(4_096));
    let changes = Ancestry::new(view, start).changes_of_keys(&tables, reserve)??;
    Ok(earlier.into_iter().zip(changes).filter_map(|(table, revision)| Some((table, revision?))).collect())
}
