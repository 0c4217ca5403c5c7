//! The steps of a restore: hidden tables are filled, and become visible all at once or are removed.
//!
//! A hidden table is in the catalog like any other, with a name that requests cannot use. So snapshots and digests
//! include it, and every leader sees the progress of the restore.

use std::collections::BTreeSet;
use std::sync::Arc;

use ddb_model::{
    Applied, Effect, Ids, IndexState, Link, Reason, RestoreStep, RowKey, STORED_SETTINGS, Table, Value, extra_objects,
    hidden_name, hidden_parts, is_hidden,
};

use ddb_mutants::{Mutant, on};

use crate::error::StoreError;
use crate::tables::apply::{ApplyError, Outcome, WriteExecutor};
use crate::tables::batch::Batch;
use crate::tables::catalog::Catalog;
use crate::tables::change_log::{TableChange, history};
use crate::tables::limits::{MAX_ROW_BYTES, MAX_TABLES};
use crate::tables::records::{Progress, encode, encode_table};
use crate::tables::{idempotency, keys, users};

/// The highest initial revision of a restore, so that revisions never run out.
const MOST: u64 = 1 << 60;

/// What a restore does with the tables that exist.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Existing {
    Keep,
    Replace,
    ReplaceAndDropOthers,
}

impl Existing {
    fn new(replace: bool) -> Existing {
        if replace { Existing::Replace } else { Existing::Keep }
    }
}

/// Where the rows of hidden tables come from, which tells which of their foreign keys need a check.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Import,
    /// They are of one revision, so any orphans among them are old.
    Backup,
    /// Likewise, and a parent table that they lack was missing at that revision.
    WholeBackup,
}

/// Applies a step. Those between the first and the last change nothing visible, and take no revision.
pub(crate) fn apply(catalog: &mut Catalog, batch: &mut Batch<'_>, step: &RestoreStep) -> Result<Outcome, StoreError> {
    let now = catalog.counters.revision;
    let (next, mut effect) = (catalog.next_revision(), Effect::Built);
    let mut work = WriteExecutor { catalog, batch, revision: next };
    let done = match step {
        RestoreStep::Begin { least } => Ok(work.catalog.revision_after(now.max((*least).min(MOST).saturating_sub(1)))),
        RestoreStep::Table(table) => work.add_hidden(table).map(|()| now),
        RestoreStep::TableWithOptions(table, options) => {
            work.add_hidden(&table.clone().with_options(options.clone())).map(|()| now)
        }
        RestoreStep::LastNumber { table, number } => {
            let table = work.hidden_table(table).map_err(ApplyError::from);
            table.and_then(|table| Ok(work.raise_number(&table, *number)?)).map(|()| now)
        }
        RestoreStep::Rows { table, rows } => work.put_hidden(table, rows).map(|()| now),
        RestoreStep::Show { restore, tables, whole, replace } => {
            work.show(restore, *tables, *whole, Existing::new(*replace)).map(|()| next)
        }
        RestoreStep::ShowAll { restore, tables, replace, .. } => {
            work.show(restore, *tables, true, Existing::new(*replace)).map(|()| next)
        }
        // The tables of other shards would stay.
        RestoreStep::ShowAlone { .. } if work.catalog.shard.is_some() => Err(Reason::CatalogChanged {}.into()),
        RestoreStep::ShowAlone { restore, tables, .. } => {
            work.show(restore, *tables, true, Existing::ReplaceAndDropOthers).map(|()| next)
        }
        RestoreStep::Copy { restore, table } => work.copy(restore, table, now, false).map(|()| now),
        RestoreStep::CopyWhole { restore, table } => work.copy(restore, table, now, true).map(|()| now),
        RestoreStep::Finish { table, ttl, hides_ids, highest_id } => {
            work.finish_hidden(table, *ttl, *hides_ids, *highest_id).map(|()| now)
        }
        RestoreStep::Replace { restore, table } => work.replace(restore, table).map(|()| next),
        RestoreStep::Abandon { restore } => {
            let hidden = work.catalog.hidden(restore);
            hidden.iter().try_for_each(|table| work.remove_table(table)).map(|()| now).map_err(ApplyError::from)
        }
    };
    match done {
        Ok(revision) => {
            if let Some(access) = step.access()
                && users::restore(catalog, batch, access)?
            {
                effect = Effect::Inserted(Ids::Text);
            }
            catalog.counters.revision = revision;
            Ok(Ok(Applied { revision, effect }))
        }
        Err(ApplyError::Rejected(refusal)) => Ok(Err(refusal)),
        Err(ApplyError::Fatal(error)) => Err(error),
    }
}

impl WriteExecutor<'_, '_> {
    pub(crate) fn add_hidden(&mut self, table: &Table) -> Result<(), ApplyError> {
        let (_, name) = hidden_parts(&table.name).ok_or(Reason::RestoreEnded {})?;
        super::alter_table::check_full_text_name(table, name)?;
        if table.stored_setting().is_none() {
            table.table_naming().check("table", name)?;
        }
        if self.catalog.tables.contains_key(&table.name) {
            return Err(Reason::TableExists { table: name.into() }.into());
        }
        let (shared, own) = (self.catalog.shared_id(&table.name), self.catalog.counters.next_table);
        let next = own.checked_add(shared.is_none().into()).ok_or(Reason::OutOfTableIds {})?;
        if shared.is_some_and(|id| self.catalog.tables.values().any(|entry| entry.table.id == id)) {
            return Err(ddb_model::not_for_hashed(name, "names that differ only in case").into());
        }
        let (mut table, id) = (table.clone(), shared.unwrap_or(own));
        table.id = id;
        let file = self.batch.file();
        self.batch.put(keys::table(&table.name), encode_table(file, &table)?);
        self.batch.put(keys::count(id), encode(file, &0_u64)?);
        for index in table.indexes.iter().filter(|index| index.state == IndexState::Building) {
            self.batch.put(keys::build(id, index.id), encode(file, &Progress::default())?);
        }
        self.catalog.counters.next_table = next;
        self.catalog.add_table(Arc::new(table), 0);
        Ok(())
    }

    /// Adds the parts of a hidden table that its schema in a log entry lacks.
    fn finish_hidden(
        &mut self,
        name: &str,
        ttl: Option<u32>,
        hides_ids: bool,
        highest_id: i64,
    ) -> Result<(), ApplyError> {
        let entry = self.catalog.tables.get(name).filter(|_| hidden_parts(name).is_some());
        let mut table = Table::clone(&entry.ok_or(Reason::RestoreEnded {})?.table);
        table.ttl = ttl.filter(|id| table.place_of(*id).is_some());
        let table = if hides_ids { table.hiding_ids() } else { table };
        self.batch.put(keys::table(name), encode_table(self.batch.file(), &table)?);
        self.begin_ids_after(&table, highest_id)?;
        self.catalog.set_table(Arc::new(table));
        Ok(())
    }

    /// Adds an empty hidden table with the schema of an existing one.
    fn copy(&mut self, restore: &str, name: &str, revision: u64, whole: bool) -> Result<(), ApplyError> {
        let table = self.table(name)?;
        table.check_settled()?;
        if self.catalog.tables.contains_key(&hidden_name(restore, name)) {
            // The step was repeated.
            return Ok(());
        }
        let mut copy = table.hidden(restore, name, revision);
        let building = copy.indexes.iter_mut().filter(|index| index.state == IndexState::Building);
        // There are no rows to add to it.
        building.for_each(|index| index.state = IndexState::Ready);
        self.add_hidden(&copy)?;
        if table.auto_column().is_some() {
            self.raise_number(&*self.hidden_table(&copy.name)?, self.last_number(&table)?)?;
        }
        if whole {
            self.finish_hidden(&copy.name, table.ttl, table.hides_ids(), 0)?;
        }
        Ok(())
    }

    /// Replaces a table by its hidden copy.
    fn replace(&mut self, restore: &str, name: &str) -> Result<(), ApplyError> {
        let old = self.table(name)?;
        let copy = self.catalog.tables.get(&hidden_name(restore, name)).map(|entry| entry.table.clone());
        let copy = copy.ok_or(Reason::RestoreEnded {})?;
        old.check_settled()?;
        old.has_triggers().then(|| self.check_all_schemas()).transpose()?;
        if old.revision > copy.revision {
            return Err(Reason::SchemaChanged { table: name.into() }.into());
        }
        self.name_all(&[(copy, name.into())], Origin::Import)
    }

    /// Gives hidden tables their real names, unless that adds an orphan.
    fn name_all(&mut self, tables: &[(Arc<Table>, String)], origin: Origin) -> Result<(), ApplyError> {
        let ids: BTreeSet<u32> = tables.iter().map(|(table, _)| table.id).collect();
        let has_parent_among = |link: &Link| link.parent.as_ref().is_some_and(|parent| ids.contains(&parent.id));
        let may_lack_parent = origin == Origin::WholeBackup && self.catalog.edition.tolerates_old_orphans();
        let is_settled = |link: &Link| {
            origin != Origin::Import && has_parent_among(link) || may_lack_parent && link.parent.is_none()
        };
        self.all_or_nothing(|step| {
            tables.iter().try_for_each(|(table, name)| step.name_hidden(table, name))?;
            tables
                .iter()
                .try_for_each(|(_, name)| step.check_links_later(name, &ids, |_, link| Ok(is_settled(link))))?;
            Ok(tables.iter().try_for_each(|(_, name)| step.resume_keys(name))?)
        })
    }

    /// Checks the keys from and to a table at the end of the write, which adds the tables with these `ids`. `is_settled`
    /// tells whether a key of one of these can only have old orphans.
    pub(super) fn check_links_later(
        &mut self,
        name: &str,
        ids: &BTreeSet<u32>,
        is_settled: impl Fn(&Self, &Link) -> Result<bool, StoreError>,
    ) -> Result<(), StoreError> {
        let Some(links) = self.load(name)?.map(|table| self.links(&table)).transpose()?.flatten() else {
            return Ok(());
        };
        for link in links.parents.iter().chain(&links.children) {
            let has_new_child = ids.contains(&link.child.id);
            // For a child that stays, `remove_replaced` has noted the rows that had a parent.
            let is_noted = self.catalog.edition.tolerates_old_orphans() && link.parents.is_some();
            let needs_check = if has_new_child { !is_settled(self, link)? } else { !is_noted };
            if needs_check {
                self.catalog.key_work.check_all_later(link, !has_new_child);
            }
        }
        Ok(())
    }

    /// Gives a hidden table its real name, and drops the table that had it.
    fn name_hidden(&mut self, table: &Table, name: &str) -> Result<(), ApplyError> {
        if let Some(old) = self.catalog.tables.get(name).map(|entry| entry.table.clone()) {
            self.continue_ids(&old, table)?;
            // A view is no parent.
            if table.view().is_some() && old.view().is_none() {
                self.drop_table(name).map(drop)?
            } else {
                self.remove_replaced(&old)?
            }
        }
        let mut named = table.clone();
        named.name = name.into();
        self.catalog.check_trigger_tables(&named, false)?;
        let new = self.rename_hidden(table, name)?;
        self.catalog.check_parents(&new)?;
        Ok(self.log_table(None, &new, TableChange::Replaced)?)
    }

    /// Gives a hidden table a name that is free.
    pub(crate) fn rename_hidden(&mut self, table: &Table, name: &str) -> Result<Arc<Table>, StoreError> {
        let mut new = Table::clone(table);
        new.name = name.into();
        self.batch.delete(keys::table(&table.name));
        self.batch.put(keys::table(name), encode_table(self.batch.file(), &new)?);
        self.list_as_referrer(&new, true)?;
        let new = Arc::new(new);
        self.catalog.rename_table(&table.name, new.clone());
        Ok(new)
    }

    fn put_hidden(&mut self, name: &str, rows: &[(RowKey, Vec<Value>)]) -> Result<(), ApplyError> {
        let entry = self.catalog.tables.get(name).filter(|_| hidden_parts(name).is_some());
        let mut table = Table::clone(&entry.ok_or(Reason::RestoreEnded {})?.table);
        // Building an incomplete index starts over once the table is visible.
        table.indexes.retain(|index| index.state == IndexState::Ready);
        self.revision = table.revision;
        let table = Arc::new(table);
        // Added columns, new types and a longer revision can take a row past the limit without a write.
        let max_bytes = if self.catalog.edition.restores_oversized_rows() { usize::MAX } else { MAX_ROW_BYTES };
        self.all_or_nothing(|step| {
            for (key, values) in rows {
                if values.len() != table.columns.len() {
                    return Err(Reason::CellWithoutColumn {}.into());
                }
                step.write_row_up_to(&table, key, None, Some(values), max_bytes)?;
            }
            Ok(())
        })
    }

    fn drop_table_or_view(&mut self, name: &str) -> Result<(), ApplyError> {
        match self.load(name)?.filter(|table| table.view().is_some()) {
            Some(view) => Ok(self.remove_table(&view)?),
            None => self.drop_table(name).map(drop),
        }
    }

    /// Gives the tables of a restore their real names, and drops the tables that had them.
    fn show(&mut self, restore: &str, tables: u64, whole: bool, existing: Existing) -> Result<(), ApplyError> {
        let (hidden, replace) = (self.catalog.hidden(restore), existing != Existing::Keep);
        if hidden.len() as u64 != tables {
            return Err(Reason::RestoreEnded {}.into());
        }
        let settings =
            STORED_SETTINGS.iter().filter_map(|name| self.load(name).transpose()).collect::<Result<Vec<_>, _>>()?;
        let shown = self.catalog.shown() - settings.len();
        if whole && !replace && shown > 0 {
            return Err(Reason::ClusterNotEmpty { tables: shown as u64 }.into());
        }
        let called = |table: &Table| hidden_parts(&table.name).map_or_else(String::new, |(_, name)| name.into());
        let hidden: Vec<(Arc<Table>, String)> =
            hidden.into_iter().map(|table| (table.clone(), called(&table))).collect();
        let there = hidden
            .iter()
            .filter(|(table, name)| table.stored_setting().is_none() && self.catalog.tables.contains_key(name));
        let there: Vec<&String> = there.map(|(_, name)| name).collect();
        if let Some(table) = there.first().filter(|_| !replace && !on(Mutant::ReplacedUnasked)) {
            return Err(Reason::RestoredExists { table: table.to_string() }.into());
        }
        let mut others = Vec::new();
        if whole && self.catalog.edition.restores_without_other_tables() {
            let present = self.catalog.tables.keys().map(String::as_str).filter(|name| !is_hidden(name));
            others = extra_objects(present, hidden.iter().map(|(_, name)| name.as_str()));
        }
        if !others.is_empty() && existing != Existing::ReplaceAndDropOthers {
            return Err(Reason::BackupLacks { names: others.iter().map(String::as_str).collect() }.into());
        }
        if shown - there.len() - others.len() + hidden.len() > MAX_TABLES {
            return Err(Reason::TooManyTables { most: MAX_TABLES as u64 }.into());
        }
        self.all_or_nothing(|step| {
            others.iter().try_for_each(|name| step.drop_table_or_view(name))?;
            step.name_all(&hidden, if whole { Origin::WholeBackup } else { Origin::Backup })
        })?;
        // A backup without such a view has that setting's default.
        for view in settings.iter().filter(|view| whole && hidden.iter().all(|(_, name)| *name != view.name)) {
            self.remove_table(view)?;
        }
        if whole && !on(Mutant::KeysKept) {
            idempotency::forget_all(self.catalog, self.batch)?;
        }
        if whole && self.catalog.history.is_some() {
            history::begin_anew(self.catalog, self.batch, self.revision)?;
        }
        Ok(())
    }
}
