//! Applies the creation and the removal of tables.

use std::sync::Arc;

use ddb_model::{ColumnSpec, Effect, Naming, Reason, Retype, SHARED_TABLE_IDS, Table, TableFlags};

use crate::error::StoreError;
use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::change_log::TableChange;
use crate::tables::records::{encode, encode_table};
use crate::tables::{keys, limits};

impl WriteExecutor<'_, '_> {
    pub(crate) fn create_table(
        &mut self,
        name: &str,
        columns: &[ColumnSpec],
        ttl: Option<&str>,
        hides_ids: bool,
    ) -> Result<Effect, ApplyError> {
        let mut table = self.declare_table(name, columns, Naming::Ascii, None)?;
        ttl.map_or(Ok(()), |ttl| table.expire_by(ttl, true))?;
        let table = if hides_ids { table.hiding_ids() } else { table };
        self.add_table(&table)?;
        // The answer must be the same when it is stored, which keeps only the schema.
        Ok(Effect::Created(table.with(Retype::default()).with_options(Vec::new())))
    }

    /// The schema of a new table, if its name is free and there is room for it.
    pub(super) fn declare_table(
        &self,
        name: &str,
        columns: &[ColumnSpec],
        naming: Naming,
        flags: Option<TableFlags>,
    ) -> Result<Table, ApplyError> {
        if self.catalog.tables.contains_key(name) {
            return Err(Reason::TableExists { table: name.into() }.into());
        }
        // A hashed table is committed before its parts are created.
        if self.catalog.tables.len() >= limits::MAX_TABLES
            && self.catalog.shown() >= limits::MAX_TABLES
            && self.catalog.hashed(name).is_none()
        {
            return Err(Reason::TooManyTables { most: limits::MAX_TABLES as u64 }.into());
        }
        let id = self.catalog.shared_id(name).unwrap_or(self.catalog.counters.next_table);
        let declare = |flags| Table::declare_with(id, name, columns, self.revision, naming, flags);
        Ok(match declare(flags) {
            Err(refusal) if self.needs_index_room(&refusal) => declare(Some(flags.unwrap_or_default())),
            result => result,
        }?)
    }

    /// Adds an empty table with the next id.
    pub(super) fn add_table(&mut self, table: &Table) -> Result<(), ApplyError> {
        self.catalog.check_parents(table)?;
        let table = &self.date_new_columns(table.clone());
        let next = table.id.checked_add(1).ok_or(Reason::OutOfTableIds {})?;
        self.batch.put(keys::table(&table.name), encode_table(self.batch.file(), table)?);
        self.batch.put(keys::count(table.id), encode(self.batch.file(), &0_u64)?);
        if table.id < SHARED_TABLE_IDS {
            self.catalog.counters.next_table = next;
        }
        self.catalog.add_table(Arc::new(table.clone()), 0);
        self.list_as_referrer(table, true)?;
        self.log_table(None, table, TableChange::Created)?;
        Ok(())
    }

    /// Replaces the table by an empty one with the same schema.
    #[cfg(feature = "next-edition")]
    pub(crate) fn truncate(&mut self, name: &str) -> Result<Effect, ApplyError> {
        let mut table = Table::clone(&*self.table(name)?);
        (table.id, table.revision) = (self.catalog.counters.next_table, self.revision);
        table.indexes.iter_mut().for_each(|index| index.state = ddb_model::IndexState::Ready);
        self.drop_table(name)?;
        self.add_table(&table)?;
        Ok(Effect::Altered(table))
    }

    pub(crate) fn drop_table(&mut self, name: &str) -> Result<Effect, ApplyError> {
        let table = self.table(name)?;
        self.check_children_of(&table)?;
        self.remove_table(&table)?;
        Ok(Effect::Dropped)
    }

    fn check_children_of(&mut self, parent: &Arc<Table>) -> Result<(), StoreError> {
        for link in self.links(parent)?.iter().flat_map(|links| &links.children) {
            self.catalog.key_work.check_children_later(link);
        }
        Ok(())
    }

    /// Removes a table whose name another one takes, for which `check_links_later` has to follow.
    pub(super) fn remove_replaced(&mut self, table: &Arc<Table>) -> Result<(), StoreError> {
        if self.catalog.edition.tolerates_old_orphans() {
            self.check_children_of(table)?;
        }
        self.remove_table(table)
    }

    pub(crate) fn remove_table(&mut self, table: &Table) -> Result<(), StoreError> {
        self.log_readers(table);
        self.log_table(Some(table), table, TableChange::Dropped)?;
        if self.should_retain(table)? { self.retain(table) } else { self.discard_table(table) }
    }

    /// Removes a table without a trace in the history.
    pub(crate) fn discard_table(&mut self, table: &Table) -> Result<(), StoreError> {
        self.discard_data(table);
        self.unlink(table)
    }

    /// Removes a table from the catalog, and leaves what is stored under its id.
    pub(super) fn unlink(&mut self, table: &Table) -> Result<(), StoreError> {
        self.batch.delete(keys::table(&table.name));
        self.catalog.remove_table(&table.name);
        self.list_as_referrer(table, false)
    }

    /// Deletes what is stored under a table's id. Rows and indexes are left to garbage collection.
    pub(super) fn discard_data(&mut self, table: &Table) {
        self.batch.delete(keys::count(table.id));
        self.forget_ids(table);
        for index in &table.indexes {
            self.batch.delete(keys::build(table.id, index.id));
        }
        if table.is_checking_rows() {
            self.batch.delete(keys::types(table.id));
        }
        self.batch.put(keys::dropped(table.id), Vec::new());
    }
}
