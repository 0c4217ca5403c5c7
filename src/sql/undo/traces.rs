//! Follows the rows of a migration's tables through the history, for the functions with which its script joins their states.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::migration::{Migration, Pair};
use crate::SqlError;
use crate::limits::{Budget, Reservation};
use crate::text::Moment;
use ddb_model::Table;
use ddb_store::{Ancestry, RowTrace, View};

/// The traces of a running script.
#[derive(Default)]
pub(crate) struct Traces {
    /// By the state in which each begins, such as `users@41`. It ends in the next of the three.
    by_state: BTreeMap<String, RowTrace>,
    memory: Vec<Reservation>,
}

impl Traces {
    pub(super) fn get(&self, state: &str) -> Option<&RowTrace> {
        self.by_state.get(state)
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
        let since = self.tables.iter().filter(is_read).filter_map(|pair| {
            let new = pair.new.as_ref()?;
            Some((new, view.schema_for_write(&new.name)?))
        });
        traces.add(view, (self.end, view.revision()), since, budget)?;
        Ok(traces)
    }
}
