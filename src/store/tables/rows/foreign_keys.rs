//! Keeps foreign keys: runs their actions after each changed row, and checks them at the end of the write.
//!
//! A row without its parent is only noted, as a later operation may add the parent or remove the row. Actions that cause
//! others wait in a queue, so there is no recursion.
//!
//! A key holds for every write, but need not be true of all rows: a driver may drop a parent table, and its children stay
//! as orphans. So a check refuses only the orphans that its write adds. When a parent table goes or is replaced, those are
//! the children that had a parent in it. Its rows can still be read, because garbage collection removes them later.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use super::batch_size::Trial;
use super::change_row::{Found, Wanted};
use super::links::{Links, check_parent_key};
use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::keys;
use ddb_model::{
    Action, Cell, Effect, KeyMode, Link, MAX_SCRIPT_ROWS, MAX_TRANSACTION_BYTES, Part, Reason, Refusal, RowKey, Table,
    Value,
};
use ddb_mutants::{Mutant, on};

/// About the memory for a row or an index entry that an action changes, besides the values.
const PAIR_BYTES: usize = 256;

/// A row with its values in column order.
pub(super) type RowState<'r> = (&'r RowKey, &'r [Value]);

/// What foreign keys have to do for the current write.
#[derive(Default)]
pub(crate) struct KeyWork {
    pub(crate) mode: KeyMode,
    /// Whether the script has had `ScriptStep::AllowMissingParents`.
    pub(crate) allows_missing_parents: bool,
    /// Whether the writes are those of a draft, which asks for the checks itself.
    pub(crate) is_draft: bool,
    /// Whether the write is a script or an undo, whose rows have their stored ids and values.
    pub(crate) has_stored_rows: bool,
    /// The part of the write that is being applied.
    pub(crate) part: Option<Part>,
    pub(crate) checks: Vec<KeyCheck>,
    actions: VecDeque<ParentChange>,
    is_running_actions: bool,
    /// The rows that actions have changed, and their size.
    pub(crate) rows: usize,
    pub(crate) bytes: usize,
    /// Set while a bulk change is only tried, to find where its batch should end.
    pub(super) trial: Option<Trial>,
    /// In a large script, the memory for the actions, which `bytes` then estimates.
    pub(crate) max_bytes: Option<usize>,
    /// Whether the script has steps for what triggers and actions do.
    pub(crate) handles_triggers: bool,
    /// In a draft, the actions that are left to such a script.
    pub(crate) delegated: Vec<ParentChange>,
    /// If set, rows do not change, and are collected here.
    pub(crate) intended: Option<Vec<super::change_row::IntendedRow>>,
    /// In a draft, the tables through which actions may have reached further tables, by id.
    pub(crate) intermediate: BTreeMap<u32, Arc<Table>>,
}

/// A check of a key that is still to be made.
#[derive(Clone)]
pub(crate) struct KeyCheck {
    /// The names of the child and of its key.
    pub(crate) child: String,
    key: String,
    scope: Scope,
    is_deferred: bool,
    /// Whether it passes if the parent table is missing.
    allows_missing_parent: bool,
    part: Option<Part>,
}

#[derive(Clone)]
enum Scope {
    Child(RowKey),
    /// The children of the row that had these values in the parent of this link.
    Parent(Arc<Link>, Vec<Value>),
    /// The children of all rows in the parent of this link.
    FormerParent(Arc<Link>),
    All {
        is_parent_removed: bool,
    },
}

/// A parent that was deleted, or got `new` values.
pub struct ParentChange {
    /// The key that refers to it.
    pub link: Arc<Link>,
    /// The values that its children refer to.
    pub old: Vec<Value>,
    /// The same after an update.
    pub new: Option<Vec<Value>>,
}

impl ParentChange {
    /// The action that runs in this mode.
    pub fn action(&self, mode: KeyMode) -> Action {
        match self.link.action(self.new.is_none()) {
            _ if mode.is_off => Action::NoAction,
            Action::Restrict if mode.is_deferred => Action::NoAction,
            action => action,
        }
    }

    /// The values that the action gives the key of a child; `None` if it deletes that. `child` is for the message.
    pub fn child_values(&self, child: Option<&RowKey>, now_ms: u64) -> Result<Option<Vec<Value>>, Refusal> {
        let (link, table) = (&self.link, &self.link.child);
        let unfit = |place: usize, what: &str| Reason::ColumnUnfit {
            table: table.name.clone(),
            column: table.columns[place].name.clone(),
            what: what.into(),
        };
        Ok(match (link.action(self.new.is_none()), &self.new) {
            (Action::NoAction | Action::Restrict, _) => return Err(link.violation(child, true)),
            (Action::Cascade, None) => None,
            _ if let Some(place) = link.child_places().flatten().find(|place| table.generated(*place).is_some()) => {
                return Err(unfit(place, "be set by a foreign key, as it is generated").into());
            }
            (Action::Cascade, Some(new)) => Some(link.in_child(new).ok_or_else(|| link.violation(child, true))?),
            (Action::SetNull, _) => Some(vec![Value::Null; self.old.len()]),
            (Action::SetDefault, _) => {
                let is_in_key = |(place, _): &(usize, &str)| link.child_places().any(|key| key == Some(*place));
                if let Some((place, _)) = table.computed_defaults().find(is_in_key) {
                    return Err(unfit(place, "compute its default for the action SET DEFAULT").into());
                }
                let defaults = table.defaults_at(now_ms);
                Some(
                    link.child_places()
                        .map(|place| place.map_or(Value::Null, |place| defaults[place].clone()))
                        .collect(),
                )
            }
        })
    }
}

/// The extent of a draft's `KeyWork` between two statements, when all its checks are deferred.
#[derive(Clone, Copy)]
pub(crate) struct KeyWorkMark {
    mode: KeyMode,
    allows_missing_parents: bool,
    checks: usize,
    handles_triggers: bool,
    rows: usize,
    bytes: usize,
}

impl KeyWork {
    pub(crate) fn mark(&self) -> KeyWorkMark {
        let KeyWork { mode, allows_missing_parents, rows, bytes, handles_triggers, .. } = *self;
        KeyWorkMark { mode, allows_missing_parents, checks: self.checks.len(), rows, bytes, handles_triggers }
    }

    /// The work as it was at the mark.
    pub(crate) fn rolled_back(self, mark: KeyWorkMark) -> KeyWork {
        let KeyWork { mut checks, is_draft, max_bytes, .. } = self;
        let KeyWorkMark { mode, allows_missing_parents, rows, bytes, handles_triggers, .. } = mark;
        checks.truncate(mark.checks);
        KeyWork {
            mode,
            allows_missing_parents,
            is_draft,
            checks,
            rows,
            bytes,
            max_bytes,
            handles_triggers,
            ..KeyWork::default()
        }
    }

    /// Forgets the previous write.
    pub(crate) fn begin_write(&mut self) {
        if !self.is_draft {
            (self.mode, self.rows, self.bytes) = (KeyMode::default(), 0, 0);
            (self.max_bytes, self.handles_triggers, self.checks) = (None, false, Vec::new());
            (self.part, self.has_stored_rows) = (None, false);
            self.allows_missing_parents = false;
        }
    }

    fn check_later(&mut self, link: &Link, scope: Scope) {
        let is_of_table = matches!(scope, Scope::All { .. } | Scope::FormerParent(_));
        let is_deferred = link.key.is_deferred || self.mode != KeyMode::default() || is_of_table;
        let allows_missing_parent = self.allows_missing_parents && self.mode.is_off;
        let (child, key) = (link.child.name.clone(), link.key.name.clone());
        self.checks.push(KeyCheck { child, key, scope, is_deferred, allows_missing_parent, part: self.part });
    }

    /// Checks all children of a key at the end of the transaction.
    pub(crate) fn check_all_later(&mut self, link: &Link, is_parent_removed: bool) {
        self.check_later(link, Scope::All { is_parent_removed });
    }

    /// Checks at the end of the transaction that the children which have a parent by this link still have one.
    pub(crate) fn check_children_later(&mut self, link: &Arc<Link>) {
        self.check_later(link, Scope::FormerParent(link.clone()));
    }
}

impl WriteExecutor<'_, '_> {
    /// Begins a row of a bulk change, whose actions have a limit of their own.
    pub(super) fn begin_row(&mut self) -> Result<(), ApplyError> {
        self.advance_trial()?;
        (self.catalog.key_work.rows, self.catalog.key_work.bytes) = (0, 0);
        Ok(())
    }

    /// Does what the keys require after a row has changed.
    pub(super) fn follow_keys(
        &mut self,
        links: &Links,
        before: Option<RowState<'_>>,
        after: Option<RowState<'_>>,
    ) -> Result<(), ApplyError> {
        if let Some((key, values)) = after {
            for link in &links.parents {
                let is_same = |(old, before): RowState<'_>| {
                    old == key && link.child_places().flatten().all(|place| before[place] == values[place])
                };
                if !before.is_some_and(is_same) && self.batch.is_orphan(link, key, values)? {
                    self.catalog.key_work.check_later(link, Scope::Child(key.clone()));
                }
            }
        }
        let Some((key, values)) = before else { return Ok(()) };
        if let Some((new_key, new_values)) = after
            && new_key == key
            && links.referenced.iter().all(|place| new_values[*place] == values[*place])
        {
            debug_assert!(self.catalog.key_work.is_running_actions || self.catalog.key_work.actions.is_empty());
            return Ok(());
        }
        for link in &links.children {
            let (old, new) =
                (link.parent_values(key, values), after.map(|(key, values)| link.parent_values(key, values)));
            if link.parent_key(&old).is_some_and(|old| Some(old) != new.as_ref().and_then(|new| link.parent_key(new))) {
                self.catalog.key_work.actions.push_back(ParentChange { link: link.clone(), old, new });
            } else if link.parents.is_none() && new != Some(old) && self.needs_parent_key(link)? {
                self.catalog.key_work.check_children_later(link);
            }
        }
        if self.catalog.key_work.is_running_actions || self.catalog.key_work.actions.is_empty() {
            return Ok(());
        }
        self.catalog.key_work.is_running_actions = true;
        // The children of an expired row have not expired.
        let (expires, written, mut result) = (self.catalog.log.set_expiring(false), self.batch.written(), Ok(()));
        while let Some(change) = self.catalog.key_work.actions.pop_front() {
            result = result.and_then(|()| self.run_action(&change));
            let work = &mut self.catalog.key_work;
            work.delegated.extend((work.is_draft && work.handles_triggers).then_some(change));
        }
        self.catalog.log.set_expiring(expires);
        self.batch.set_written(written);
        self.catalog.key_work.is_running_actions = false;
        result
    }

    /// Whether a parent must not lose a row while it lacks the unique columns of a key, since no action would run.
    fn needs_parent_key(&mut self, link: &Link) -> Result<bool, ApplyError> {
        Ok(self.catalog.edition.tolerates_old_orphans()
            && !self.catalog.key_work.mode.is_off
            && self.row_count(&link.child.name)? > 0)
    }

    fn run_action(&mut self, change: &ParentChange) -> Result<(), ApplyError> {
        let (work, ParentChange { link, old, .. }) = (&self.catalog.key_work, change);
        let action = if work.handles_triggers { Action::NoAction } else { change.action(work.mode) };
        let max_rows = work.max_bytes.map_or(MAX_SCRIPT_ROWS, |bytes| bytes / PAIR_BYTES + MAX_SCRIPT_ROWS);
        let changes_rows = !matches!(action, Action::NoAction | Action::Restrict);
        let most = if changes_rows { max_rows.saturating_sub(work.rows) + 1 } else { 1 };
        if work.is_draft && changes_rows && self.links(&link.child)?.is_some_and(|links| !links.children.is_empty()) {
            self.catalog.key_work.intermediate.insert(link.child.id, link.child.clone());
        }
        let children = self.children(link, old, most)?;
        let Some(first) = children.first() else { return Ok(()) };
        if action == Action::Restrict {
            return Err(self.violation(link, &first, true));
        }
        // The default may be the key that is gone.
        if matches!(action, Action::NoAction | Action::SetDefault) && !on(Mutant::ChildrenNotChecked) {
            self.catalog.key_work.check_later(link, Scope::Parent(link.clone(), old.clone()));
        }
        if !changes_rows {
            return Ok(());
        }
        if action == Action::SetDefault && self.batch.spill.is_some() {
            // The default may be the time of the commit.
            return Err(Reason::ReadChanged {}.into());
        }
        let cells = change
            .child_values(self.catalog.may_see(&link.child.name).then_some(&first), self.catalog.counters.now_ms)?;
        children.iter().try_for_each(|(key, record)| match self.change_child(link, &key, record, cells.as_deref()) {
            // Other refusals name rows.
            Err(ApplyError::Rejected(refusal))
                if !self.catalog.may_see(&link.child.name)
                    && !refusal.reason().is_over_budget()
                    && !matches!(refusal.reason(), Reason::ActionsTooLarge { .. } | Reason::TriggersNotRun {}) =>
            {
                Err(link.violation(None, true).into())
            }
            result => result,
        })
    }

    /// Gives a child these values in its key, or deletes it. Its `record` is still current, because the actions of its
    /// siblings wait in the queue.
    fn change_child(
        &mut self,
        link: &Link,
        key: &RowKey,
        record: Option<&[u8]>,
        cells: Option<&[Value]>,
    ) -> Result<(), ApplyError> {
        let table = &link.child;
        let before = match record {
            Some(record) => self.found_in(table, record)?,
            None if let Some(found) = self.find(table, key, Wanted::Values)? => found,
            None => return Ok(()),
        };
        debug_assert_eq!(self.batch.row_values(table, key)?.as_ref(), Some(&before.values));
        let work = &mut self.catalog.key_work;
        let bytes: usize = before.values.iter().map(Value::size).sum();
        let memory = (2 * bytes + PAIR_BYTES * (1 + table.indexes.len())) * if cells.is_some() { 3 } else { 2 } / 2;
        (work.rows, work.bytes) = (work.rows + 1, work.bytes + if work.max_bytes.is_some() { memory } else { bytes });
        if work
            .max_bytes
            .map_or(work.rows > MAX_SCRIPT_ROWS || work.bytes > MAX_TRANSACTION_BYTES, |limit| work.bytes > limit)
        {
            return Err(
                Reason::ActionsTooLarge { rows: MAX_SCRIPT_ROWS as u64, bytes: MAX_TRANSACTION_BYTES as u64 }.into()
            );
        }
        let Some(cells) = cells else {
            return self.change_row(table, key, Some(&before), None).map(|()| self.recycle(Some(before)));
        };
        let (mut new_key, mut values) = (key.clone(), before.values.clone());
        for (place, value) in link.child_places().zip(cells) {
            match (place, value) {
                (Some(place), value) => values[place] = value.clone(),
                (None, Value::Int(id)) => new_key = RowKey::int(*id),
                (None, Value::Text(id)) => new_key = RowKey::new(table, id)?,
                (None, _) => return Err(self.violation(link, key, true)),
            }
        }
        self.rewrite_row(table, (key, &before), (&new_key, &values))
    }

    /// Gives a row another id, and these values.
    pub(crate) fn move_row(
        &mut self,
        name: &str,
        row_id: &str,
        new_id: &str,
        cells: &[(String, Cell)],
    ) -> Result<Effect, ApplyError> {
        let table = self.table(name)?;
        let (key, new_key) = (RowKey::new(&table, row_id)?, RowKey::new(&table, new_id)?);
        let before = self
            .find(&table, &key, Wanted::Values)?
            .ok_or_else(|| Reason::UpdatedNotFound { table: name.into(), row_id: row_id.into() })?;
        let mut values = before.values.clone();
        table.fill(&new_key.id(&table), cells.to_vec(), &mut values)?;
        self.all_or_nothing(|step| step.rewrite_row(&table, (&key, &before), (&new_key, &values)))?;
        Ok(Effect::Updated(table.ids()))
    }

    /// Updates a row, whose id may change.
    fn rewrite_row(
        &mut self,
        table: &Arc<Table>,
        (key, before): (&RowKey, &Found),
        (new_key, values): RowState<'_>,
    ) -> Result<(), ApplyError> {
        if key == new_key {
            return self.change_row(table, key, Some(before), Some(values));
        }
        self.check_triggers(table, ddb_model::TriggerEvent::Update)?;
        let values = &*self.with_generated(table, new_key, values)?;
        if self.batch.has(&keys::row(table.id, new_key))? {
            self.check_before_conflict(table, new_key, values)?;
            return Err(Reason::RowExists { table: table.name.clone(), row_id: new_key.text(table) }.into());
        }
        self.write_row(table, key, Some(before), None)?;
        self.write_row(table, new_key, None, Some(values))?;
        self.log_key_change(table, key, new_key);
        let links = self.links(table)?;
        links.map_or(Ok(()), |links| self.follow_keys(&links, Some((key, &before.values)), Some((new_key, values))))
    }

    /// The refusal for this child, which names it only to those who may read it.
    pub(crate) fn violation(&self, link: &Link, child: &RowKey, is_parent_removed: bool) -> ApplyError {
        match self.name_of(&link.child, child) {
            Ok(name) => {
                link.violation_by(self.catalog.may_see(&link.child.name).then_some(name), is_parent_removed).into()
            }
            Err(error) => error.into(),
        }
    }

    /// Makes the checks that are due: all of them at the end of a transaction.
    pub(crate) fn check_keys(&mut self, is_end: bool) -> Result<(), ApplyError> {
        let due: Vec<KeyCheck> =
            self.catalog.key_work.checks.extract_if(.., |check| is_end || !check.is_deferred).collect();
        due.iter().try_for_each(|check| {
            self.check_key(check).map_err(|error| check.part.into_iter().fold(error, ApplyError::of))
        })
    }

    pub(super) fn check_key(&mut self, check: &KeyCheck) -> Result<(), ApplyError> {
        // The key, or its table, may have been dropped since.
        let links = self.load(&check.child)?.map(|child| self.links(&child)).transpose()?.flatten();
        let Some(link) = links.iter().flat_map(|links| &links.parents).find(|link| link.key.name == check.key) else {
            return Ok(());
        };
        // Migrations create a parent's unique index after its children, each statement by itself.
        if link.child.has_sqlite_types() && self.row_count(&check.child)? == 0 {
            return Ok(());
        }
        if check.allows_missing_parent && link.parent.is_none() {
            return Ok(());
        }
        check_parent_key(link)?;
        let parent_id = |link: &Link| link.parent.as_ref().map(|parent| parent.id);
        let tolerates_old_orphans = self.catalog.edition.tolerates_old_orphans();
        let (orphan, is_parent_removed) = match &check.scope {
            Scope::Child(key) => (self.batch.is_stored_orphan(link, key)?.then(|| key.clone()), false),
            Scope::Parent(former, values) if parent_id(former) == parent_id(link) => {
                let is_back = link.parent_key(values).map_or(Ok(false), |key| self.batch.has_parent_key(link, key))?;
                (if is_back { None } else { self.children(link, values, 1)?.first() }, true)
            }
            // Dropping that table has noted all children.
            Scope::Parent(..) if !tolerates_old_orphans => return Ok(()),
            Scope::FormerParent(_) if !tolerates_old_orphans => (self.batch.first_orphan(link)?, true),
            // The table that has taken the child's name has checks of its own.
            Scope::Parent(former, _) | Scope::FormerParent(former) if former.child.id != link.child.id => return Ok(()),
            Scope::Parent(former, values) => (self.batch.first_orphan_of(link, former, values)?, true),
            Scope::FormerParent(former) => (self.batch.first_new_orphan(link, former)?, true),
            Scope::All { is_parent_removed } => (self.batch.first_orphan(link)?, *is_parent_removed),
        };
        orphan.map_or(Ok(()), |key| Err(self.violation(link, &key, is_parent_removed)))
    }
}
