//! Retains dropped tables, brings them back, and purges them.
//!
//! A retained table has left the catalog, but everything under its id stays as it is: rows, indexes, counters, and the
//! progress of builds. It is purged at the latest when its drop leaves the history.

use std::collections::BTreeSet;
use std::sync::Arc;

use ddb_model::{
    Effect, KeyRange, Link, Need, RangeRead, Reason, SHARED_TABLE_IDS, Table, TableRight, Undrop, UndropTable,
};

use crate::error::StoreError;
use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::change_log::TableChange;
use crate::tables::keys;
use crate::tables::limits::MAX_TABLES;
use crate::tables::records::{decode, decode_table, encode, encode_table};

fn whole_table(name: &str) -> RangeRead {
    RangeRead { table: name.into(), index: None, ranges: vec![KeyRange::default()], filters: Vec::new() }
}

impl WriteExecutor<'_, '_> {
    /// Whether a table whose drop has just been logged can be brought back. No write could do that for all parts of a
    /// hashed table, and one that only existed within this write has no earlier state.
    pub(super) fn should_retain(&self, table: &Table) -> Result<bool, StoreError> {
        if !self.catalog.edition.retains_dropped_tables() || !self.logs(table) || table.id >= SHARED_TABLE_IDS {
            return Ok(false);
        }
        let before = self.stored_schema(&keys::schema(table.id, self.revision))?;
        Ok(before.is_some_and(|before| before.revision != self.revision))
    }

    pub(crate) fn retain(&mut self, table: &Table) -> Result<(), StoreError> {
        let file = self.batch.file();
        // The end of the batch stores only the counts of the tables in the catalog.
        let rows = self.row_count(&table.name)?;
        self.batch.put_aside(keys::count(table.id), encode(file, &rows)?);
        self.batch.put_aside(keys::retained(self.revision, table.id), encode_table(file, table)?);
        self.unlink(table)
    }

    fn stored_schema(&self, key: &[u8]) -> Result<Option<Table>, StoreError> {
        self.batch.look(key, |record| decode_table(self.batch.file(), record))
    }

    /// Removes the record of a retained table, and returns its schema.
    fn take_retained(&mut self, dropped_at: u64, id: u32) -> Result<Option<Table>, StoreError> {
        let key = keys::retained(dropped_at, id);
        Ok(self.stored_schema(&key)?.inspect(|_| self.batch.delete(key)))
    }

    pub(crate) fn purge_retained(&mut self, tables: &[(u64, u32)]) -> Result<Effect, ApplyError> {
        for (dropped_at, id) in tables {
            if let Some(table) = self.take_retained(*dropped_at, *id)? {
                self.discard_data(&table);
            }
        }
        Ok(Effect::Dropped)
    }

    /// Purges the `selected` tables that were dropped up to a revision; returns whether there were any.
    pub(crate) fn purge_through(
        &mut self,
        revision: u64,
        selected: impl Fn(&Table) -> bool,
    ) -> Result<bool, StoreError> {
        let (end, mut has_purged) = (keys::retained(revision, u32::MAX), false);
        for (key, record) in self.batch.range(&[keys::RETAINED], &end, usize::MAX, usize::MAX)?.pairs() {
            let table = decode_table(self.batch.file(), record)?;
            if selected(&table) {
                self.batch.delete(key);
                self.discard_data(&table);
                has_purged = true;
            }
        }
        Ok(has_purged)
    }

    /// Purging a table spares its predecessors, as it may be meant to make way for one. A refusal has to be rolled back.
    pub(crate) fn purge_table(&mut self, name: &str) -> Result<Effect, ApplyError> {
        match self.table(name) {
            Ok(table) => {
                self.drop_table(name)?;
                self.purge_retained(&[(self.revision, table.id)])
            }
            Err(refusal) => {
                let has_purged = self.load(name)?.is_none() && self.purge_through(u64::MAX, |own| own.name == name)?;
                if has_purged { Ok(Effect::Dropped) } else { Err(refusal.into()) }
            }
        }
    }

    /// A refusal has to be rolled back.
    pub(crate) fn undrop(&mut self, undrop: &Undrop) -> Result<Effect, ApplyError> {
        self.check_names(undrop)?;
        self.catalog.log.mark_as_undo();
        let mut rows = 0;
        for UndropTable { name, id, .. } in &undrop.tables {
            let table = self.take_retained(undrop.dropped_at, *id)?.filter(|table| table.name == *name);
            rows += self.relink(table.ok_or(Reason::ReadChanged {})?)?;
        }
        if self.catalog.shown() > MAX_TABLES {
            return Err(Reason::TooManyTables { most: MAX_TABLES as u64 }.into());
        }
        let ids: BTreeSet<u32> = undrop.tables.iter().map(|table| table.id).collect();
        for UndropTable { name, .. } in &undrop.tables {
            self.check_parent_rights(name)?;
            self.check_links_later(name, &ids, |step, link| step.has_same_parents(link, &ids, undrop.dropped_at))?;
        }
        undrop.tables.iter().try_for_each(|table| self.resume_keys(&table.name))?;
        Ok(Effect::Undropped { tables: undrop.tables.iter().map(|table| table.name.clone()).collect(), rows })
    }

    /// Whether the parent table of a key is one of those that are `back`, or else is as it was before a revision, as far as
    /// the history shows. Any orphans are then older.
    fn has_same_parents(&self, link: &Link, back: &BTreeSet<u32>, revision: u64) -> Result<bool, StoreError> {
        let Some(parent) = link.parent.as_ref().filter(|_| self.catalog.edition.tolerates_old_orphans()) else {
            return Ok(false);
        };
        if back.contains(&parent.id) {
            return Ok(true);
        }
        match self.check_range_reads(&[whole_table(&parent.name)], revision.saturating_sub(1)) {
            Ok(()) => Ok(true),
            Err(ApplyError::Rejected(_)) => Ok(false),
            Err(ApplyError::Fatal(error)) => Err(error),
        }
    }

    /// Checks that each name is still free, or has the same replacement as in the plan.
    fn check_names(&mut self, undrop: &Undrop) -> Result<(), ApplyError> {
        let mut reads = Vec::new();
        for UndropTable { name, replacement, .. } in &undrop.tables {
            if self.load(name)?.map(|table| table.id) != *replacement {
                return Err(Reason::ReadChanged {}.into());
            } else if replacement.is_some() {
                reads.push(whole_table(name));
            }
        }
        if reads.is_empty() { Ok(()) } else { self.check_range_reads(&reads, undrop.planned_at) }
    }

    /// Puts a retained table back into the catalog, and returns the number of its rows.
    fn relink(&mut self, mut table: Table) -> Result<u64, ApplyError> {
        if let Some(replacement) = self.load(&table.name)? {
            // The ids of the replacement's rows are not used again.
            self.begin_ids_after(&table, self.deleted_id(&table)?.unwrap_or(0))?;
            self.continue_ids(&replacement, &table)?;
            self.remove_replaced(&replacement)?;
        }
        table.has_triggers().then(|| self.check_all_schemas()).transpose()?;
        self.catalog.check_parents(&table)?;
        table.revision = self.revision;
        let file = self.batch.file();
        let rows = self.batch.look(&keys::count(table.id), |record| decode(file, record))?.unwrap_or(0);
        self.batch.put(keys::table(&table.name), encode_table(file, &table)?);
        self.list_as_referrer(&table, true)?;
        self.log_table(None, &table, TableChange::Replaced)?;
        self.catalog.add_table(Arc::new(table), rows);
        Ok(rows)
    }

    /// Requires the rights that creating the table's foreign keys would.
    fn check_parent_rights(&mut self, name: &str) -> Result<(), ApplyError> {
        let links = self.links(&self.table(name)?)?;
        let Some((who, links)) = self.catalog.asks.as_ref().zip(links) else { return Ok(()) };
        for link in &links.parents {
            let parent = link.parent.as_ref().map_or(&link.key.table, |parent| &parent.name);
            self.catalog.access.check_for(who, Need::Table(TableRight::Schema, parent))?;
        }
        Ok(())
    }
}
