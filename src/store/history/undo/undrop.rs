//! Plans the undo of a revision that dropped or replaced tables.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::plan_memory::PlanMemory;
use super::precheck::{UndoError, UndoScope};
use super::select_changes::{RowHash, row_hash};
use crate::history::changes::Records;
use crate::tables::{Logged, TableChange, decode_table, digest_if_later, keys};
use crate::{StoreError, View};
use ddb_model::{
    Code, Distribution, Failure, MIGRATIONS_TABLE, Need, Placement, SHARED_TABLE_IDS, Table, TableRight, Undrop,
    UndropTable, Write,
};

const BACKUP_HINT: &str = "a backup may have it: ddb restore --table";

/// The tables that an undo brings back. Their foreign keys have not been checked.
pub struct UndropPlan {
    /// The write.
    pub undrop: Undrop,
    /// The write that reverts the record of the migration, which belongs into the same transaction.
    pub record: Option<Write>,
    /// Their schemas.
    pub schemas: Vec<Table>,
    /// The number of their rows.
    pub rows: u64,
    /// What its user should know.
    pub warnings: Vec<String>,
}

/// What one revision did to tables, by their ids.
#[derive(Default)]
struct TableChanges {
    /// Those that existed before it and not after it.
    dropped: BTreeMap<u32, Table>,
    /// Those that existed after it and not before it, with their names.
    created: BTreeMap<u32, String>,
    /// Those that existed before it, and whose rows, schemas or names it changed.
    changed: BTreeSet<u32>,
}

impl TableChanges {
    fn read(view: &View, scope: &UndoScope) -> Result<TableChanges, StoreError> {
        let (mut records, file) = (Records::new(view.snapshot(), scope.from - 1)?, view.snapshot().file());
        let mut all = TableChanges::default();
        while let Some(record) = records.next()?.filter(|record| record.head.revision == scope.from)
            && scope.by.as_ref().is_none_or(|user| user == record.head.by)
        {
            record.for_each(file, |change| all.add(file, change))?;
        }
        Ok(all)
    }

    fn add(&mut self, file: &str, change: Logged<'_>) -> Result<(), StoreError> {
        match change {
            Logged::Row(row) => self.note_change(row.table),
            Logged::KeyChange { .. } => {}
            Logged::Table { table: id, change, schema } => match change {
                TableChange::Readers
                | TableChange::ViewCreated
                | TableChange::ViewDropped
                | TableChange::BuildStep
                | TableChange::Undo => {}
                TableChange::Altered | TableChange::Kept => self.note_change(id),
                TableChange::Dropped => {
                    if self.created.remove(&id).is_none() {
                        self.dropped.insert(id, decode_table(file, schema)?);
                    }
                }
                // A rename is logged as a drop and a replacement with the same id.
                TableChange::Created | TableChange::Replaced => match self.dropped.remove(&id) {
                    Some(_) => self.note_change(id),
                    None => _ = self.created.insert(id, decode_table(file, schema)?.name),
                },
            },
        }
        Ok(())
    }

    fn note_change(&mut self, id: u32) {
        if !self.created.contains_key(&id) {
            self.changed.insert(id);
        }
    }

    /// Whether bringing back the dropped tables reverts all of it, apart from the rows of the table `except`.
    fn has_only_drops(&self, except: Option<u32>) -> bool {
        let names: BTreeSet<&String> = self.dropped.values().map(|table| &table.name).collect();
        self.changed.iter().all(|id| Some(*id) == except) && self.created.values().all(|name| names.contains(name))
    }
}

fn refused(code: Code, why: String, hint: impl Into<String>) -> UndoError {
    Failure::new(code, format!("{why}; nothing was changed")).hint(hint).into()
}

fn hashed_refusal(revision: u64) -> UndoError {
    let why = format!("revision {revision} removed a hashed or lost table, which cannot be brought back");
    refused(Code::BadRequest, why, BACKUP_HINT)
}

impl View {
    /// Plans the undo of a drop or a replacement; `None` if the scope is not the revision of one.
    pub fn plan_undrop(&self, scope: &UndoScope, memory: &mut PlanMemory<'_>) -> Result<Option<UndropPlan>, UndoError> {
        let revision = scope.from;
        let is_known = (self.oldest() + 1..=self.revision()).contains(&revision);
        if !is_known || scope.to.is_some() || scope.part.is_some() {
            return Ok(None);
        }
        let changes = TableChanges::read(self, scope)?;
        let is_selected = |table: &&Table| scope.table.as_ref().is_none_or(|name| *name == table.name);
        let selected: Vec<&Table> = changes.dropped.values().filter(is_selected).collect();
        let is_placed_elsewhere =
            self.has_placement(|own| own.epoch == revision && own.distribution != Distribution::whole(self.shard_id()));
        let Some(first) = selected.first() else {
            // Main commits the drop of a hashed table even if it has no part of it. A rename places the new name.
            let is_drop = !is_placed_elsewhere && self.has_placement(|own| own.dropped == revision);
            return if is_drop { Err(hashed_refusal(revision)) } else { Ok(None) };
        };
        selected.iter().try_for_each(|table| self.check_undrop_rights(table, revision))?;
        let migrations = self.snapshot().schemas.get(MIGRATIONS_TABLE).map(|table| table.id);
        let migrations = migrations.filter(|id| changes.changed.contains(id) && self.may_see(MIGRATIONS_TABLE));
        let is_whole = changes.has_only_drops(migrations) && !is_placed_elsewhere;
        if selected.iter().any(|table| table.id >= SHARED_TABLE_IDS) {
            return Err(hashed_refusal(revision));
        } else if !is_whole && scope.table.is_none() {
            let why = format!("revision {revision} did more than drop tables, and cannot be reverted as a whole");
            let hint = format!(
                "ddb undo {revision} --table {} brings back that table alone",
                ddb_model::shell_word(&first.name)
            );
            return Err(refused(Code::BadRequest, why, hint));
        }
        let (mut tables, mut rows, mut warnings) = (Vec::new(), 0, Vec::new());
        let live = self.live_ids();
        for table in selected.iter().filter(|table| !live.contains(&table.id)) {
            let name = &table.name;
            tables.push(self.plan_table(table, revision, &changes, memory)?);
            rows += self.rows(table)?;
            if changes.changed.contains(&table.id) {
                warnings.push(format!(
                    "revision {revision} changed table \"{name}\" before dropping it; those changes stay, but ddb export --at {} has its earlier rows", revision - 1
                ));
            }
            self.check_no_new_readers(table, revision)?;
            warnings.extend(self.keys_of_successor(name, &changes)?);
        }
        if tables.is_empty() {
            let why = format!("table \"{}\" has already been brought back", first.name);
            return Err(refused(Code::TableExists, why, "ddb table list shows the tables"));
        }
        let mut record = None;
        if migrations.is_some() && scope.table.is_none() {
            record = self.plan_record(scope, memory)?;
        } else if migrations.is_some() {
            warnings.push(format!(
                "the migration stays recorded as applied; ddb undo {revision} --table {MIGRATIONS_TABLE} removes its record"
            ));
        }
        Ok(Some(UndropPlan {
            record,
            schemas: selected.into_iter().filter(|table| !live.contains(&table.id)).cloned().collect(),
            undrop: Undrop { dropped_at: revision, planned_at: self.revision(), tables },
            rows,
            warnings,
        }))
    }

    /// The write that reverts what a revision did to the records of migrations; `None` if somebody has seen to that.
    fn plan_record(&self, scope: &UndoScope, memory: &mut PlanMemory<'_>) -> Result<Option<Write>, UndoError> {
        let table = Some(MIGRATIONS_TABLE.into());
        let scope = UndoScope { to: Some(scope.from), table, skips_conflicts: true, ..scope.clone() };
        let mut plan = self.plan_undo_within(&scope, false, 0, memory)?;
        match plan.reverts.next_write()? {
            Some((_, rows)) if rows < plan.rows => {
                let why = format!("revision {} changed too many rows of {MIGRATIONS_TABLE}", scope.from);
                Err(refused(Code::BadRequest, why, "--table NAME reverts one table at a time"))
            }
            write => Ok(write.map(|(write, _)| write)),
        }
    }

    /// A warning for each foreign key that has followed the replacement of a table to another name.
    fn keys_of_successor(&self, name: &str, changes: &TableChanges) -> Result<Vec<String>, StoreError> {
        let is_successor =
            |table: &&Arc<Table>| table.name != name && changes.created.get(&table.id).is_some_and(|then| then == name);
        let Some(successor) = self.shown().find(is_successor) else { return Ok(Vec::new()) };
        let links = self
            .links_to(successor)?
            .into_iter()
            .filter(|link| link.child.id != successor.id && self.may_see(&link.child.name));
        Ok(links
            .map(|link| {
                format!(
                    "foreign key \"{}\" of table \"{}\" still refers to \"{}\", not to \"{name}\"",
                    link.key.name, link.child.name, successor.name
                )
            })
            .collect())
    }

    fn has_placement(&self, test: impl FnMut(&Placement) -> bool) -> bool {
        self.shard().is_some_and(|local| local.map.placements.values().any(test))
    }

    /// Checks the rights for bringing back a table that lost its name at a revision. `was_dropped` unless it was renamed.
    pub fn check_may_bring_back(
        &self,
        table: &Table,
        revision: u64,
        was_dropped: bool,
    ) -> Result<Result<(), Failure>, StoreError> {
        let checked = self.check_undrop_rights(table, revision);
        match checked.and_then(|()| if was_dropped { self.check_no_new_readers(table, revision) } else { Ok(()) }) {
            Ok(()) | Err(UndoError::Spread(..)) => Ok(Ok(())),
            Err(UndoError::Refused(failure)) => Ok(Err(failure)),
            Err(UndoError::Store(error)) => Err(error),
        }
    }

    fn check_undrop_rights(&self, table: &Table, revision: u64) -> Result<(), UndoError> {
        if !self.may_read_dropped(table, revision)? {
            let why =
                format!("revision {revision} dropped a table that this login may not read, or could not read then");
            return Err(refused(Code::Forbidden, why, "an admin can bring it back"));
        }
        table.has_triggers().then(|| self.check(Need::ALL_SCHEMAS)).transpose()?;
        Ok(self.check(Need::Table(TableRight::Schema, &table.name))?)
    }

    /// Rights go by name, so one that was granted for a later table would also open this one.
    fn check_no_new_readers(&self, table: &Table, revision: u64) -> Result<(), UndoError> {
        let users = self.new_readers(table, revision)?;
        if users.is_empty() {
            return Ok(());
        }
        let why = format!("table \"{}\" would be open to users who could not read it when it was dropped", table.name);
        // Only admins may list users.
        let hint = match self.check(Need::Admin) {
            Ok(()) => format!(
                "first run ddb user revoke for: {}; you can grant the rights again afterwards",
                users.join(", ")
            ),
            Err(_) => "an admin can revoke their rights, and bring it back".into(),
        };
        Err(refused(Code::ConditionFailed, why, hint))
    }

    fn plan_table(
        &self,
        table: &Table,
        revision: u64,
        changes: &TableChanges,
        memory: &mut PlanMemory<'_>,
    ) -> Result<UndropTable, UndoError> {
        let Table { name, id, .. } = table;
        if self.snapshot().look(&keys::retained(revision, *id), |_| Ok(()))?.is_none() {
            let why = format!("table \"{name}\" of revision {revision} was purged, or brought back and dropped again");
            return Err(refused(Code::Compacted, why, BACKUP_HINT));
        }
        let replacement = self.snapshot().schemas.get(name).map(|current| current.id);
        if let Some(current) = replacement {
            if changes.created.get(&current) != Some(name) {
                return Err(UndropPlan::name_in_use(name).into());
            } else if self.has_writes(current, revision, memory)? {
                let why = format!("table \"{name}\" has changed since it was replaced");
                let name = ddb_model::shell_word(name);
                let hint = format!(
                    "ddb export {name} --at {} has its old rows; to bring it back, undo the later commands in ddb history \
                     {name}, or keep both tables: ddb table rename {name} NEW, and undo again",
                    revision - 1
                );
                return Err(refused(Code::ConditionFailed, why, hint));
            }
        }
        Ok(UndropTable { name: name.clone(), id: *id, replacement })
    }

    /// Whether a table has changed after a revision. Expiry does not count, nor do changes that were undone.
    fn has_writes(&self, id: u32, after: u64, memory: &mut PlanMemory<'_>) -> Result<bool, UndoError> {
        let (mut records, file) = (Records::new(self.snapshot(), after)?, self.snapshot().file());
        let digest = |record: Option<&[u8]>| record.map_or(Ok(None), |record| digest_if_later(file, record, 0));
        // The original values of the changed rows.
        let (mut rows, mut is_altered) = (BTreeMap::new(), false);
        while let Some(record) = records.next()? {
            for change in record.iter(file) {
                match change? {
                    Logged::Row(row) if row.table == id && !row.expired => {
                        let hash = row_hash(id, row.key);
                        if !rows.contains_key(&hash) {
                            memory.charge_items::<[RowHash; 3]>(1)?;
                        }
                        let original = *rows.entry(hash).or_insert(digest(row.before)?);
                        if record.head.is_undo && digest(row.after)? == original {
                            rows.remove(&hash);
                        }
                    }
                    Logged::Table { table, change: TableChange::Altered | TableChange::Kept, .. } if table == id => {
                        is_altered = true;
                    }
                    _ => {}
                }
            }
        }
        Ok(is_altered || !rows.is_empty())
    }
}

impl UndropPlan {
    /// The error if another table or a view has the name.
    pub fn name_in_use(name: &str) -> Failure {
        Failure::new(Code::TableExists, format!("the name \"{name}\" is in use again; nothing was changed"))
            .hint(format!("free it first: ddb table rename {} NEW", ddb_model::shell_word(name)))
    }
}
