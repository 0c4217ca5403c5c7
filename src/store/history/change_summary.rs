//! Sums up what some revisions did to tables and views: their schemas before and after, and what happened to their names
//! and rows. The undo of a migration is planned from this.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ddb_model::{IndexState, SHARED_TABLE_IDS, Table};

use super::changes::Records;
use super::past_schemas::schemas_after;
use super::retained::retained_tables;
use crate::tables::{Head, Logged, LoggedRow, TableChange, decode, decode_table, keys};
use crate::{StoreError, View};

/// What has happened to the rows of a table, by their stored ids.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RowChanges {
    /// Whether any row was inserted.
    pub has_inserts: bool,
    /// Whether any was overwritten.
    pub has_updates: bool,
    /// Whether any was deleted.
    pub has_deletes: bool,
    /// Whether one revision deleted a row, and inserted one with its id. That also counts as an update.
    pub has_replacements: bool,
    /// Whether an update changed an id. That also counts as a deletion and an insertion.
    pub has_key_changes: bool,
}

/// A table or view that the revisions have changed.
#[derive(Clone, Debug, Default)]
pub struct ChangedObject {
    /// Its schema before them; `None` if it did not exist.
    pub before: Option<Arc<Table>>,
    /// The same after them.
    pub after: Option<Arc<Table>>,
    /// What happened to its rows.
    pub rows: RowChanges,
    /// Whether it was altered or renamed.
    pub is_altered: bool,
    /// The revision at which it first lost its name.
    pub unnamed_at: Option<u64>,
    /// The last revision that changed its schema; 0 if none has.
    pub redefined_at: u64,
}

/// A new name for a table, or for one of its columns.
#[derive(Clone, Debug)]
pub struct Rename {
    /// For a column: the id of its table, and the name that this had then.
    pub table: Option<(u32, String)>,
    /// The name before.
    pub from: String,
    /// The name afterwards.
    pub to: String,
}

/// The net effect of consecutive revisions.
#[derive(Debug, Default)]
pub struct ChangeSummary {
    /// The time and the user of the first change.
    pub first_write: Option<(u64, String)>,
    /// By id.
    pub tables: BTreeMap<u32, ChangedObject>,
    /// By name in lower case, with the one that stores `user_version`.
    pub views: BTreeMap<String, ChangedObject>,
    /// In their order.
    pub renames: Vec<Rename>,
    /// Whether a restore, an import or a move has brought a table whose rows are not in the history.
    pub has_restore: bool,
}

/// Reads the changes in their order.
struct Summarizer<'v> {
    view: &'v View,
    /// The revision before the first one.
    start: u64,
    /// The tables of the view by their ids, once one is needed.
    present: Option<BTreeMap<u32, &'v Arc<Table>>>,
    summary: ChangeSummary,
}

impl Summarizer<'_> {
    /// The schema that a table had after a revision, with its texts; `None` if it is a hidden one.
    fn schema_until(&mut self, id: u32, revision: u64) -> Result<Option<Arc<Table>>, StoreError> {
        let snapshot = self.view.snapshot();
        if let Some(table) = schemas_after(snapshot, id, revision)?.next().transpose()? {
            return Ok(Some(Arc::new(table)));
        }
        let present = self.present.get_or_insert_with(|| snapshot.schemas.values().map(|own| (own.id, own)).collect());
        Ok(present.get(&id).map(|table| Arc::clone(table)))
    }

    /// The entry of a table that existed before its first change.
    fn existing(&mut self, id: u32) -> Result<&mut ChangedObject, StoreError> {
        if !self.summary.tables.contains_key(&id) {
            let before = self.schema_until(id, self.start)?;
            self.summary.tables.insert(id, ChangedObject { after: before.clone(), before, ..ChangedObject::default() });
        }
        Ok(self.summary.tables.entry(id).or_default())
    }

    fn add_row(&mut self, row: LoggedRow<'_>) -> Result<(), StoreError> {
        let rows = &mut self.existing(row.table)?.rows;
        match (row.before, row.after) {
            (None, None) => {}
            (None, Some(_)) => rows.has_inserts = true,
            (Some(_), Some(_)) => {
                rows.has_updates = true;
                rows.has_replacements |= row.tombstone.is_some();
            }
            (Some(_), None) => rows.has_deletes = true,
        }
        Ok(())
    }

    /// `renamed` is the table that the previous change has dropped: a rename is a drop and a replacement with the same id.
    fn add_table(
        &mut self,
        head: Head<'_>,
        change: TableChange,
        table: Arc<Table>,
        renamed: Option<Arc<Table>>,
    ) -> Result<(), StoreError> {
        let id = table.id;
        let renamed = renamed.filter(|old| old.id == id);
        if let Some(old) = &renamed {
            self.summary.renames.push(Rename { table: None, from: old.name.clone(), to: table.name.clone() });
        }
        self.summary.has_restore |= change == TableChange::Replaced && renamed.is_none() && !head.is_undo;
        let entry = match change {
            TableChange::Created | TableChange::Replaced => self.summary.tables.entry(id).or_default(),
            _ => self.existing(id)?,
        };
        entry.redefined_at = head.revision;
        entry.is_altered |= renamed.is_some() || matches!(change, TableChange::Altered | TableChange::Kept);
        if change == TableChange::Dropped {
            entry.unnamed_at.get_or_insert(head.revision);
            entry.after = None;
        } else if let Some(previous) = entry.after.replace(table.clone()) {
            for column in &table.columns {
                let from = previous.place_of(column.id).map(|place| &previous.columns[place].name);
                if let Some(from) = from.filter(|from| **from != column.name).cloned() {
                    let table = Some((id, table.name.clone()));
                    self.summary.renames.push(Rename { table, from, to: column.name.clone() });
                }
            }
        }
        Ok(())
    }

    fn add_view(&mut self, revision: u64, view: Arc<Table>, is_created: bool) {
        let first = || ChangedObject { before: (!is_created).then(|| view.clone()), ..ChangedObject::default() };
        let entry = self.summary.views.entry(view.name.to_ascii_lowercase()).or_insert_with(first);
        entry.after = is_created.then_some(view);
        entry.redefined_at = revision;
    }
}

impl View {
    /// Sums up the revisions after `start` and up to `end`, whoever may read their tables. The history must have them.
    pub fn summarize(&self, start: u64, end: u64) -> Result<ChangeSummary, StoreError> {
        debug_assert!(start >= self.oldest());
        let mut summarizer = Summarizer { view: self, start, present: None, summary: ChangeSummary::default() };
        let (mut records, file) = (Records::new(self.snapshot(), start)?, self.snapshot().file());
        let mut dropped = None;
        while let Some(record) = records.next()?.filter(|record| record.head.revision <= end) {
            let head = record.head;
            summarizer.summary.first_write.get_or_insert_with(|| (head.at_ms, head.by.into()));
            dropped.take_if(|_| !head.is_continuation);
            record.for_each(file, |logged| match logged {
                Logged::Row(row) => summarizer.add_row(row),
                Logged::KeyChange { table, .. } => {
                    summarizer.existing(table).map(|object| object.rows.has_key_changes = true)
                }
                Logged::Table {
                    change: change @ (TableChange::ViewCreated | TableChange::ViewDropped),
                    schema,
                    ..
                } => {
                    let view = Arc::new(decode_table(file, schema)?);
                    summarizer.add_view(head.revision, view, change == TableChange::ViewCreated);
                    Ok(())
                }
                Logged::Table { change, .. } if !change.has_table() => Ok(()),
                Logged::Table { change, schema, .. } => {
                    let table = Arc::new(decode_table(file, schema)?);
                    let renamed =
                        std::mem::replace(&mut dropped, (change == TableChange::Dropped).then(|| table.clone()));
                    summarizer.add_table(head, change, table, renamed)
                }
            })?;
        }
        // SQL stores the text of a declaration after its change is recorded.
        let mut summary = std::mem::take(&mut summarizer.summary);
        for (id, entry) in summary.tables.iter_mut().filter(|(_, entry)| entry.after.is_some()) {
            entry.after = summarizer.schema_until(*id, end)?;
        }
        Ok(summary)
    }

    /// Whether the history has the changes of views and of `user_version` in this revision and all later ones.
    pub fn records_views_at(&self, revision: u64) -> Result<bool, StoreError> {
        let since =
            self.snapshot().look(&keys::views_recorded(), |record| decode::<u64>(self.snapshot().file(), record))?;
        Ok(since.is_some_and(|since| since < revision))
    }

    /// Whether the history has this revision.
    pub fn has_in_history(&self, revision: u64) -> bool {
        (self.oldest() + 1..=self.revision()).contains(&revision)
    }

    /// The ids of the dropped tables whose rows can still be read.
    pub fn retained_ids(&self) -> Result<BTreeSet<u32>, StoreError> {
        Ok(retained_tables(self.snapshot())?.iter().map(|(_, table)| table.id).collect())
    }

    /// The ids of the tables that exist.
    pub fn live_ids(&self) -> BTreeSet<u32> {
        self.snapshot().schemas.values().map(|table| table.id).collect()
    }

    /// Whether a table is, or was, a part of a hashed one.
    pub fn is_hashed_part(table: &Table) -> bool {
        table.id >= SHARED_TABLE_IDS
    }

    /// For a step that builds an index or checks rows, the revision that has asked for that; otherwise `revision` itself.
    pub fn origin_of_step(&self, revision: u64) -> Result<u64, StoreError> {
        let (mut records, file) = (Records::new(self.snapshot(), revision - 1)?, self.snapshot().file());
        let Some(record) = records.next()?.filter(|record| record.head.revision == revision) else {
            return Ok(revision);
        };
        let Some(Logged::Table { table: id, change: TableChange::BuildStep, schema: name }) =
            record.iter(file).next().transpose()?
        else {
            return Ok(revision);
        };
        let is_unfinished = |table: &Table| match name {
            [] => table.is_checking_rows(),
            _ => table.indexes.iter().any(|index| index.name.as_bytes() == name && index.state == IndexState::Building),
        };
        for pair in self.snapshot().range_back(keys::schema(id, self.oldest() + 1), keys::schema(id, revision))? {
            let (key, schema) = pair?;
            if !is_unfinished(&decode_table(file, &schema)?) {
                return Ok(keys::schema_end(&key).unwrap_or(revision));
            }
        }
        Ok(revision)
    }
}
