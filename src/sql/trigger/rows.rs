//! Changes one row in SQLite's order: BEFORE triggers, the row, the actions of foreign keys, AFTER triggers.
//!
//! Where actions can reach a trigger, the store leaves them to this code, and their rows become steps.

use std::cmp::Reverse;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use super::fire::RowEvent;
use crate::SqlError;
use crate::dml::{RowUpdate, delete, integer_key};
use crate::errors::bad;
use crate::limits::supervise;
use crate::parse::OnClash;
use crate::plan::VtabColumn;
use crate::text::Timing;
use crate::transaction::Executor;
use crate::values::value::text_of;
use ddb_model::{Action, Cell, Failure, Ids, MAX_SCRIPT_ROWS, Reason, Row, RowKey, Table, TriggerEvent, Value, Write};
use ddb_store::ParentChange;

/// The most actions that run within each other, as in SQLite.
const MAX_ACTION_DEPTH: usize = 1_000;
/// The memory for a row that waits for its action.
const CHILD_BYTES: usize = 128;

/// A row as it will be with these cells.
fn preview(table: &Table, row_id: &str, mut values: Vec<Value>, cells: Vec<(String, Cell)>) -> Result<Row, Failure> {
    let key = RowKey::new(table, row_id)?;
    table.fill(&key.id(table), cells, &mut values)?;
    Ok(Row { id: key.id(table), values: table.with_generated(&key, &values)?.into_owned(), revision: 0 })
}

impl Executor<'_> {
    /// Whether updates and deletions in a table have to be made row by row.
    pub(crate) fn may_fire(&mut self, table: &Arc<Table>) -> Result<bool, SqlError> {
        Ok(self.draft.handles_triggers() && (table.has_triggers() || self.draft.is_referenced(table)?))
    }

    pub(super) fn read_row(&mut self, table: &Table, row_id: &str) -> Result<Option<Row>, SqlError> {
        self.note(table, row_id, false);
        Ok(self.draft.row(table, &RowKey::new(table, row_id).map_err(Failure::from)?)?)
    }

    /// Runs the BEFORE triggers of a new row; false if it is ignored. As in SQLite, a number that is still open is -1.
    pub(crate) fn before_insert(
        &mut self,
        table: &Arc<Table>,
        row_id: Option<String>,
        cells: Vec<(String, Cell)>,
    ) -> Result<bool, SqlError> {
        let mut new = preview(table, row_id.as_deref().unwrap_or("-1"), table.defaults(), cells)?;
        if row_id.is_none() && table.ids() == Ids::Text {
            new.id = Value::Null;
        }
        if let Some(place) = table.auto_column().filter(|place| new.values[*place] == Value::Null) {
            new.values[place] = Value::Int(-1);
        }
        self.fire(&self.insertion(table, Some(new)), Timing::Before)
    }

    /// Notes an inserted row for `fire_after`.
    pub(crate) fn after_insert(&mut self, table: &Arc<Table>, row_id: &str) -> Result<(), SqlError> {
        if table.has_triggers() {
            let new = self.read_row(table, row_id)?;
            self.firing.pending = Some(self.insertion(table, new));
        }
        Ok(())
    }

    fn insertion(&self, table: &Arc<Table>, new: Option<Row>) -> Rc<RowEvent> {
        Rc::new(RowEvent { table: table.clone(), old: None, new, columns: Vec::new(), on_clash: self.firing.on_clash })
    }

    /// Updates a row; `fire_after` has to follow. Returns its id and those of the rows that it has replaced, unless it is
    /// ignored or gone.
    pub(crate) fn update_row(
        &mut self,
        table: &Arc<Table>,
        update: RowUpdate,
        on_clash: Option<OnClash>,
    ) -> Result<Option<(String, Vec<String>)>, SqlError> {
        let mut event = None;
        if table.has_triggers() {
            let RowUpdate { row_id, new_id, cells } = &update;
            let Some(old) = self.read_row(table, row_id)? else { return Ok(None) };
            let fires_before = self.has_trigger(table, TriggerEvent::Update, Timing::Before)?;
            let new = || preview(table, new_id.as_ref().unwrap_or(row_id), old.values.clone(), cells.clone());
            let new = fires_before.then(new).transpose()?;
            let columns = cells
                .iter()
                .map(|(name, _)| name.clone())
                .chain(new_id.iter().map(|_| VtabColumn::RowId.name(table).into()))
                .collect();
            let event =
                event.insert(Rc::new(RowEvent { table: table.clone(), old: Some(old), new, columns, on_clash }));
            if fires_before && (!self.fire(event, Timing::Before)? || self.read_row(table, row_id)?.is_none()) {
                return Ok(None);
            }
        }
        let (row_id, write) = self.update_write(table, update)?;
        let Some(replaced) = self.push(table, write, OnClash::of(on_clash, table))? else { return Ok(None) };
        if let Some(event) = &mut event {
            Rc::make_mut(event).new = self.read_row(table, &row_id)?;
        }
        self.run_actions()?;
        self.firing.pending = event;
        Ok(Some((row_id, replaced)))
    }

    /// Deletes a row by this write; false if it is ignored or gone.
    pub(crate) fn delete_row(&mut self, table: &Arc<Table>, row_id: &str, write: Write) -> Result<bool, SqlError> {
        let old = self.draft.handles_triggers().then(|| self.read_row(table, row_id)).transpose()?.flatten();
        let event = old.map(|old| {
            Rc::new(RowEvent { table: table.clone(), old: Some(old), new: None, columns: Vec::new(), on_clash: None })
        });
        if !event.as_ref().map_or(Ok(true), |event| self.fire(event, Timing::Before))? {
            return Ok(false);
        }
        match self.try_write(table, write)? {
            Some((refusal, _)) if matches!(refusal.reason(), Reason::DeletedNotFound { .. }) => return Ok(false),
            Some((refusal, _)) => return Err(self.refused(&refusal)),
            None => self.run_actions()?,
        }
        self.firing.pending = event;
        self.fire_after().map(|()| true)
    }

    /// Runs the actions that the last write has left to this code; as in SQLite, that of the newest key first.
    pub(crate) fn run_actions(&mut self) -> Result<(), SqlError> {
        // A key that is added meanwhile would have an action too.
        self.env
            .reads
            .iter()
            .filter(|_| self.draft.handles_triggers())
            .for_each(|reads| reads.has_actions.store(true, Relaxed));
        let (mut changes, mode) = (self.draft.take_actions(), self.draft.key_mode());
        changes.retain(|change| change.action(mode) != Action::NoAction);
        changes.reverse();
        changes.sort_by_key(|change| Reverse(change.link.child.id));
        for change in changes {
            if self.firing.action_depth == MAX_ACTION_DEPTH {
                return Err(bad("too many levels of trigger recursion").into());
            }
            let (was_privileged, budget) = (self.draft.set_privileged(true), self.env.budget.clone());
            self.firing.action_depth += 1;
            let result = supervise(0, self.cancellation, &budget, || self.run_action(&change));
            self.firing.action_depth -= 1;
            self.draft.set_privileged(was_privileged);
            self.session.set_view(self.draft.view());
            let is_secret = !self.firing.has_failed && !self.draft.sender_may_see(&change.link.child.name);
            result.map_err(|error| match error {
                SqlError::Refused(failure) if is_secret && !failure.retryable && !failure.needs_large_transaction() => {
                    Failure::from(change.link.violation(None, true)).into()
                }
                error => error,
            })?;
        }
        Ok(())
    }

    fn run_action(&mut self, change: &ParentChange) -> Result<(), SqlError> {
        let (link, table) = (&change.link, &change.link.child);
        self.env.reads.iter().for_each(|reads| reads.children(link, &change.old));
        let keys = self
            .draft
            .children(change, 1 + self.steps.large.map_or(MAX_SCRIPT_ROWS, |limits| limits.bytes / CHILD_BYTES))?;
        let Some(first) = keys.first() else { return Ok(()) };
        let values = change.child_values(Some(first), self.env.now_ms).map_err(Failure::from)?;
        self.steps.check_count(keys.len())?;
        let (_memory, view) = (self.env.budget.reserve(keys.len() * CHILD_BYTES)?, self.draft.view());
        let numbered = keys.into_iter().map(|key| Ok((integer_key(&view, table, &key.text(table))?, key)));
        let mut children = numbered.collect::<Result<Vec<_>, SqlError>>()?;
        children.sort_unstable();
        for row_id in children.into_iter().map(|(_, key)| key.text(table)) {
            let Some(values) = &values else {
                let is_deleted = self.delete_row(table, &row_id, delete(table, &row_id))?;
                self.firing.changed_rows += u64::from(is_deleted);
                continue;
            };
            let mut update = RowUpdate { row_id, new_id: None, cells: Vec::new() };
            for (place, value) in link.child_places().zip(values) {
                match place {
                    Some(place) => update.cells.push((table.columns[place].name.clone(), Cell::Exact(value.clone()))),
                    None => {
                        update.new_id = Some(text_of(value).ok_or_else(|| Failure::from(link.violation(None, true)))?)
                    }
                }
            }
            if self.read_row(table, &update.row_id)?.is_some() {
                let is_updated = self.update_row(table, update, Some(OnClash::Refuse))?.is_some();
                self.firing.changed_rows += u64::from(is_updated);
                self.fire_after()?;
            }
        }
        Ok(())
    }
}
