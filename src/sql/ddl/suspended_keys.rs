//! Lets a driver with `foreign_keys` off drop a parent in one transaction, and replace it in a later one.
//!
//! No commit may leave an orphan under an enforced key: backups, moves and undo rely on that. So a transaction that ends
//! without the parent table of some rows *suspends* their keys. Such a key is not enforced, and its name ends in `SUFFIX`,
//! which tells it from a key that a user has turned off. The mark is a part of the schema, so it needs neither the
//! connection nor a rule in apply.
//!
//! A statement that changes a schema, or writes to one of the two tables, *resumes* the key if its parent exists and no
//! child is an orphan. So the next statement of a migration finds it enforced. For all other ways in which a key comes to
//! hold, the leader runs `resuming_statements`.
//!
//! A rebuild within one transaction suspends nothing, and is still refused if it leaves an orphan.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, PoisonError};

use super::alike;
use crate::errors::{SqlError, ended};
use crate::files::quoted;
use crate::parse::Statement;
use crate::transaction::Executor;
use ddb_model::{Alteration, Constraint, Entry, ForeignKey, Link, Lookup, Need, RowKey, Table, TableRight, Value};
use ddb_store::{StoreError, View};

const SUFFIX: &str = "_awaits_parent";

/// The orphan that was last found, by the names of its table and key. While it remains one, no write scans that table.
static KNOWN_ORPHANS: Mutex<BTreeMap<(String, String), RowKey>> = Mutex::new(BTreeMap::new());
const MAX_KNOWN_ORPHANS: usize = 256;

fn is_suspended(key: &ForeignKey) -> bool {
    !key.is_enforced && key.name.ends_with(SUFFIX)
}

fn with_enforcement(key: &ForeignKey, is_enforced: bool) -> ForeignKey {
    let declared = key.name.strip_suffix(SUFFIX).unwrap_or(&key.name);
    let name = if is_enforced { declared.to_string() } else { format!("{declared}{SUFFIX}") };
    ForeignKey { name, is_enforced, ..key.clone() }
}

fn may_alter(view: &View, table: &Table) -> bool {
    view.check(Need::Table(TableRight::Schema, &table.name)).is_ok()
}

/// For each table with a suspended key whose parent is back, a statement that changes no row and resumes what holds.
pub fn resuming_statements(view: &View) -> Vec<String> {
    let has_parent_again = |child: &Arc<Table>| {
        child.foreign_keys().any(|key| is_suspended(key) && view.link(child, key).parents.is_some())
    };
    view.tables_with_unenforced_keys()
        .filter(|child| has_parent_again(child))
        .map(|child| format!("DELETE FROM {} WHERE 0", quoted(&child.name)))
        .collect()
}

/// Whether this row of the child exists, and has no parent.
fn is_orphan(view: &View, link: &Link, row: &RowKey) -> Result<bool, StoreError> {
    let Some(child) = view.row(&link.child, row)? else { return Ok(false) };
    let values = link.child_values(row, &child.values);
    if values.contains(&Value::Null) {
        return Ok(false);
    }
    let (Some(parent), Some(key)) = (&link.parent, link.key_of_parent(&values)) else { return Ok(true) };
    match &link.parents {
        Some(Lookup::RowId) => Ok(view.row(parent, &RowKey(key))?.is_none()),
        Some(Lookup::Index(id, _)) if let Some(index) = parent.indexes.iter().find(|index| index.id == *id) => {
            Ok(view.holder(parent, index, &Entry { key, is_unique: true, is_long: false })?.is_none())
        }
        _ => Ok(true),
    }
}

impl Executor<'_> {
    fn may_suspend(&self, table: &Table) -> bool {
        let is_off = self.settings.is_driver && self.settings.key_mode.is_off;
        is_off && table.is_exact()
    }

    /// Records that a table is about to give up its name, while the keys that refer to it stay as they are.
    pub(super) fn note_removed_parent(&mut self, table: &Arc<Table>) -> Result<(), SqlError> {
        if self.may_suspend(table) && self.draft.is_referenced(table)? {
            self.steps.missing_parents.insert(table.name.to_ascii_lowercase());
        }
        Ok(())
    }

    /// Records the parents that a table lacks when it is written.
    fn note_missing_parents(&mut self, view: &View, child: &Arc<Table>) {
        if self.may_suspend(child) {
            let missing = child.foreign_keys().filter(|key| key.is_enforced && view.link(child, key).parent.is_none());
            self.steps.missing_parents.extend(missing.map(|key| key.table.to_ascii_lowercase()));
        }
    }

    /// Whether a suspended key refers to this table, and so may be waiting for its unique index.
    pub(super) fn is_awaited(&self, parent: &Table) -> bool {
        let awaits = |key: &ForeignKey| is_suspended(key) && alike(&key.table, &parent.name);
        self.draft.view().tables_with_unenforced_keys().any(|child| child.foreign_keys().any(awaits))
    }

    /// Suspends the keys whose children have lost their parent table. It is the last step of a transaction.
    pub(crate) fn suspend_keys(&mut self) -> Result<(), SqlError> {
        self.set_triggers_handled(false)?;
        let view = self.draft.view();
        for child in view.shown().filter(|child| may_alter(&view, child)) {
            let mut changed = BTreeMap::new();
            for (position, key) in child.foreign_keys().enumerate() {
                if !key.is_enforced || !self.steps.missing_parents.contains(&key.table.to_ascii_lowercase()) {
                    continue;
                }
                let link = view.link(child, key);
                if link.parent.is_none() && self.has_orphan(&view, &link)? {
                    changed.insert(position, with_enforcement(key, false));
                }
            }
            self.replace_keys(child, &changed)?;
        }
        Ok(())
    }

    /// Enforces the suspended keys that hold: all for a declaration, and for a write those from and to its table.
    /// Returns whether the statement concerns any.
    pub(crate) fn resume_keys(&mut self, statement: &Statement) -> Result<bool, SqlError> {
        let written = match statement.dml() {
            Some(dml) => Some(dml.table.as_str()),
            None if matches!(statement, Statement::Declare(..)) => None,
            None => return Ok(false),
        };
        let view = self.draft.view();
        if let Some(name) = written {
            let Some(table) = view.tables_ignoring_case(name).pop() else { return Ok(false) };
            if !table.foreign_keys().any(is_suspended) && !view.has_keys(&table)? {
                return Ok(false);
            }
            self.note_missing_parents(&view, &table);
        }
        let is_concerned = |child: &Table, key: &ForeignKey| {
            is_suspended(key) && written.is_none_or(|name| alike(name, &child.name) || alike(name, &key.table))
        };
        let children: Vec<_> = view
            .tables_with_unenforced_keys()
            .filter(|child| child.foreign_keys().any(|key| is_concerned(child, key)))
            .collect();
        for child in &children {
            self.set_triggers_handled(false)?;
            self.resume_keys_of(child)?;
        }
        Ok(!children.is_empty())
    }

    fn resume_keys_of(&mut self, child: &Arc<Table>) -> Result<(), SqlError> {
        let view = self.draft.view();
        if !may_alter(&view, child) || child.is_checking_rows() {
            return Ok(());
        }
        let mut changed = BTreeMap::new();
        let mut checked = vec![child.clone()];
        for (position, key) in child.foreign_keys().enumerate() {
            let link = view.link(child, key);
            if is_suspended(key) {
                let is_ready = |parent: &Arc<Table>| {
                    link.parents.is_some() && view.may_see(&parent.name) && !parent.is_checking_rows()
                };
                let parent = link.parent.as_ref().filter(|parent| is_ready(parent) && may_alter(&view, parent));
                if parent.is_some() && !link.is_ambiguous() && !self.has_orphan(&view, &link)? {
                    changed.insert(position, with_enforcement(key, true));
                    checked.extend(parent.cloned());
                }
            } else if key.is_enforced && !changed.is_empty() && self.draft.has_key_work() {
                // It will be declared again, which must not make a deferred check fail early.
                if self.has_orphan(&view, &link)? {
                    return Ok(());
                }
            }
        }
        if let Some(reads) = self.notes.reads.as_ref().filter(|_| !changed.is_empty()) {
            checked.iter().for_each(|table| reads.add_whole(table));
        }
        self.replace_keys(child, &changed)
    }

    /// Turns off the key at this position for good, as `no-enforce` does.
    pub(crate) fn stop_enforcing(&mut self, child: &Table, position: usize) -> Result<(), SqlError> {
        let key =
            child.foreign_keys().nth(position).ok_or_else(|| crate::errors::bad("there is no such foreign key"))?;
        self.replace_keys(child, &BTreeMap::from([(position, ForeignKey { is_enforced: false, ..key.clone() })]))
    }

    /// Replaces the keys at these positions. Those that follow are declared again too, because their order is visible.
    fn replace_keys(&mut self, child: &Table, changed: &BTreeMap<usize, ForeignKey>) -> Result<(), SqlError> {
        let Some((first, _)) = changed.first_key_value() else { return Ok(()) };
        let mut drops = Vec::new();
        let mut additions = Vec::new();
        for (position, old) in child.foreign_keys().enumerate().skip(*first) {
            let new = changed.get(&position).unwrap_or(old);
            debug_assert_eq!((&new.columns, &new.table), (&old.columns, &old.table));
            let columns = new.columns.iter().map(|id| child.column_name(*id).to_string()).collect();
            drops.push(Constraint::Drop(old.name.clone()));
            additions.push(Constraint::AddForeignKey(new.with_columns(columns)));
        }
        // Even a lone statement checks the rows itself. Until they are checked, the keys would run no actions.
        let is_single_statement = std::mem::replace(&mut self.is_single_statement, false);
        let altered = self.alter(&child.name, drops.into_iter().chain(additions).map(Alteration::Constrain).collect());
        self.is_single_statement = is_single_statement;
        altered?;
        // The change has discarded the text of the declaration, which is still right.
        if let Some(source) = child.source() {
            self.set_source(source.clone())?;
        }
        self.reopen()
    }

    fn has_orphan(&self, view: &View, link: &Link) -> Result<bool, SqlError> {
        let known_orphans = || KNOWN_ORPHANS.lock().unwrap_or_else(PoisonError::into_inner);
        let names = (link.child.name.clone(), link.key.name.clone());
        let known = known_orphans().get(&names).cloned();
        if let Some(row) = known
            && is_orphan(view, link, &row)?
        {
            return Ok(true);
        }
        let found = view.check_children(link, |row, is_orphan| match self.cancellation.ended() {
            Some(_) => ControlFlow::Break(Err(ended(self.cancellation))),
            None if is_orphan => ControlFlow::Break(Ok(row)),
            None => ControlFlow::Continue(()),
        })?;
        let Some(row) = found.transpose()? else { return Ok(false) };
        let mut known = known_orphans();
        if known.len() >= MAX_KNOWN_ORPHANS {
            known.clear();
        }
        known.insert(names, row);
        Ok(true)
    }
}
