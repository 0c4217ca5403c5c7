//! Applying a write to the tables. It uses no clock, and no disk except through the batch.
//!
//! A refused write has no effect: a write of one operation makes all checks before it changes the batch, and a write of
//! several is rolled back to its beginning (`transaction`).

use std::sync::Arc;

use crate::model::{
    Actor, Answer, Applied, Cell, ColumnSpec, Condition, Counts, Effect, Failure, Filter, MAX_TRANSACTION_BYTES,
    OnConflict, Part, Precondition, Principal, Proposal, PutMode, PutRow, Reason, Refusal, Retype, RowKey,
    SECOND_EDITION, THIRD_EDITION, Table, Thresholds, Value, Write, is_hidden,
};

use super::batch::Batch;
use super::catalog::Catalog;
use super::change_record::TableChange;
use super::change_row::{Found, Wanted};
use super::history;
use super::idempotency;
use super::keys;
use super::limits;
use super::recorder::add_to_checksum;
use super::records::{decode, encode, encode_table};
use super::restore;
use super::users;
use crate::store::error::StoreError;

/// Why a write has no effect.
pub(crate) enum ApplyError {
    /// A refusal, on which all replicas agree.
    Rejected(Refusal),
    /// An error of this node.
    Fatal(StoreError),
}

impl ApplyError {
    /// Adds the part of the write that a refusal concerns.
    pub(crate) fn of(self, part: Part) -> ApplyError {
        match self {
            ApplyError::Rejected(refusal) => ApplyError::Rejected(refusal.of(part)),
            fault @ ApplyError::Fatal(_) => fault,
        }
    }
}

impl From<Refusal> for ApplyError {
    fn from(refusal: Refusal) -> ApplyError {
        ApplyError::Rejected(refusal)
    }
}

impl From<Reason> for ApplyError {
    fn from(reason: Reason) -> ApplyError {
        ApplyError::Rejected(reason.into())
    }
}

impl From<StoreError> for ApplyError {
    fn from(error: StoreError) -> ApplyError {
        ApplyError::Fatal(error)
    }
}

/// Applies a proposal of `actor`, or returns the stored answer if its idempotency key was used before.
pub(crate) fn apply(
    catalog: &mut Catalog,
    batch: &mut Batch<'_>,
    actor: &Actor,
    proposal: &Proposal,
) -> Result<Answer, StoreError> {
    history::note_time(catalog, batch, proposal.at_ms)?;
    let now_ms = &mut catalog.counters.now_ms;
    // In edition 1 each node stamped its own writes, and the latest stamp was the current time.
    *now_ms = if catalog.edition < SECOND_EDITION { (*now_ms).max(proposal.at_ms) } else { proposal.at_ms };
    catalog.asks = None;
    if catalog.access.is_on() {
        // This is checked first, because a stored answer may contain rows. The refusal is not stored, because the right
        // may be granted later.
        if let Err(reason) = catalog.access.check_write(actor, &proposal.write) {
            return Ok(Err(Refusal::from(reason).into()));
        }
        catalog.asks = catalog.access.principal(actor);
    }
    let Some(key) = &proposal.key else {
        return Ok(apply_write(catalog, batch, &proposal.write)?.map_err(|refusal| catalog.failure(&refusal)));
    };
    if let Some(answer) = idempotency::recall(catalog, batch, key)? {
        return Ok(answer);
    }
    let outcome = apply_write(catalog, batch, &proposal.write)?;
    if let Err(refusal) = &outcome
        && refusal.is_conflict()
    {
        // The node runs the script again and proposes it with the same key.
        return Ok(outcome.map_err(Failure::from));
    }
    idempotency::remember(catalog, batch, key, outcome)
}

/// The result of a write, or the facts of its refusal, which are not converted to text here.
pub(crate) type Outcome = Result<Applied, Refusal>;

pub(crate) fn apply_write(catalog: &mut Catalog, batch: &mut Batch<'_>, write: &Write) -> Result<Outcome, StoreError> {
    let revision = catalog.counters.revision + 1;
    let (command, write) = match write {
        Write::Continue { command, write } => (*command, &**write),
        write => (revision, write),
    };
    if catalog.history.is_some() {
        catalog.log.begin(revision, catalog.counters.now_ms, command);
        if let Some(user) = catalog.asks.as_ref().and_then(Principal::user) {
            catalog.log.by(user);
        }
    }
    let outcome = execute(catalog, batch, write)?;
    if outcome.is_err() {
        catalog.log.refuse();
        return Ok(outcome);
    }
    add_to_checksum(&mut catalog.checksum, &catalog.counters.revision.to_le_bytes());
    if command < revision && catalog.counters.revision == revision && catalog.edition >= THIRD_EDITION {
        catalog.log.keep_if_empty();
    }
    let limits = catalog.history.map(|history| history.limits).unwrap_or_default();
    if !catalog.log.end(&mut catalog.checksum, catalog.edition, limits) {
        history::begin_anew(catalog, batch, revision)?;
    }
    Ok(outcome)
}

fn execute(catalog: &mut Catalog, batch: &mut Batch<'_>, write: &Write) -> Result<Outcome, StoreError> {
    match write {
        Write::RaiseEdition { to } => return raise_edition(catalog, batch, *to),
        Write::Restore(part) => return restore::apply(catalog, batch, part),
        Write::SetMembers { after, members } => return set_members(catalog, batch, *after, members),
        Write::TrimHistory { through } => return history::trim(catalog, batch, *through),
        Write::LimitHistory(limits) => return history::limit(catalog, batch, *limits),
        // A continuation never contains another one.
        Write::Continue { write, .. } => return execute(catalog, batch, write),
        Write::Access(part) => return users::apply(catalog, batch, part),
        _ => {}
    }
    let now = catalog.counters.revision;
    // Writes without changes get no revision.
    let revision = now + u64::from(!write.changes_nothing());
    let mut step = WriteExecutor { catalog, batch, revision };
    match step.execute(write) {
        Ok(effect) => {
            catalog.counters.revision = revision;
            Ok(Ok(Applied { revision, effect }))
        }
        Err(ApplyError::Rejected(refusal)) => Ok(Err(refusal)),
        Err(ApplyError::Fatal(error)) => Err(error),
    }
}

/// Applies the following writes with edition `to`, unless they already are.
fn raise_edition(catalog: &mut Catalog, batch: &mut Batch<'_>, to: u32) -> Result<Outcome, StoreError> {
    if to > catalog.edition {
        catalog.edition = to;
        Arc::make_mut(&mut catalog.access).edition = to;
        batch.put(keys::edition(), encode(batch.file(), &to)?);
        if to >= SECOND_EDITION && catalog.history.is_none() {
            history::begin_anew(catalog, batch, catalog.counters.revision)?;
        }
        if to >= THIRD_EDITION {
            catalog.checksum.get_or_insert(0);
            history::begin_timeline(catalog, batch)?;
        }
    }
    Ok(Ok(Applied { revision: catalog.counters.revision, effect: Effect::Built }))
}

/// Replaces the stored members if they still have version `after`.
fn set_members(catalog: &Catalog, batch: &mut Batch<'_>, after: u64, members: &String) -> Result<Outcome, StoreError> {
    let file = batch.file();
    let version = batch.look(&keys::members(), |record| Ok(decode::<(u64, String)>(file, record)?.0))?;
    if version.unwrap_or(0) != after {
        return Ok(Err(Reason::MembersChanged {}.into()));
    }
    batch.put(keys::members(), encode(file, &(after + 1, members))?);
    Ok(Ok(Applied { revision: catalog.counters.revision, effect: Effect::Built }))
}

/// A write being applied.
pub(crate) struct WriteExecutor<'a, 'b> {
    pub(crate) catalog: &'a mut Catalog,
    pub(crate) batch: &'a mut Batch<'b>,
    /// The revision of the write if it succeeds.
    pub(crate) revision: u64,
}

impl WriteExecutor<'_, '_> {
    /// Applies a write on its own, or as a step of a script.
    pub(crate) fn execute(&mut self, write: &Write) -> Result<Effect, ApplyError> {
        match write {
            Write::CreateTable { name, columns } => self.create_table(name, columns, None, false),
            Write::CreateKeyless { name, columns } => self.create_table(name, columns, None, true),
            Write::CreateExpiring { name, columns, ttl } => self.create_table(name, columns, Some(ttl), false),
            Write::Expire { table, row_ids } => self.expire(table, row_ids),
            Write::DropTable { name } => self.drop_table(name),
            Write::Put { table, row_id, cells, mode, when } => self.put(table, row_id, cells, *mode, *when),
            Write::InsertNew { table, row_id, cells } => self.insert_new(table, row_id, cells),
            Write::ReserveIds { table, count } => self.reserve_ids(table, *count),
            Write::Delete { table, row_id, when } => self.delete(table, row_id, *when),
            Write::PutRows { table, columns, rows, on_conflict } => {
                self.all_or_nothing(|step| step.put_rows(table, columns, rows, *on_conflict))
            }
            Write::Transaction { checks, operations } => self.transaction(checks, operations),
            Write::Revert { schemas, checks, operations } => self.revert(schemas, checks, operations),
            Write::ChangeRows { table, row_ids, filters, change, last } => {
                self.change_rows(table, row_ids, filters, change, *last)
            }
            Write::TakeRows { table, row_ids, filters, change, most } => {
                self.take_rows(table, row_ids, filters, change, *most)
            }
            Write::AlterTable { name, changes } => self.alter_table(name, changes),
            Write::CreateIndex { table, index } => self.create_index(table, index),
            Write::DropIndex { table, index } => self.drop_index(table, index),
            Write::BuildIndex { table, index, rows } => self.build_index(table, index, *rows),
            #[cfg(feature = "next-edition")]
            Write::Truncate { table } => self.truncate(table),
            Write::FitRows { table, rows } => self.fit_rows(table, *rows),
            Write::Script(script) => self.script(script, None),
            Write::TakeNext { script, filters } => self.script(script, Some(filters)),
            // These writes are handled by `execute` above, and cannot be steps of a script.
            Write::RaiseEdition { .. } | Write::Restore(_) | Write::SetMembers { .. } => {
                Err(Reason::ReadChanged {}.into())
            }
            Write::TrimHistory { .. } | Write::LimitHistory(_) | Write::Continue { .. } | Write::Access(_) => {
                Err(Reason::ReadChanged {}.into())
            }
        }
    }

    fn create_table(
        &mut self,
        name: &str,
        columns: &[ColumnSpec],
        ttl: Option<&str>,
        hides_ids: bool,
    ) -> Result<Effect, ApplyError> {
        if self.catalog.tables.contains_key(name) {
            return Err(Reason::TableExists { table: name.into() }.into());
        }
        if self.catalog.tables.len() >= limits::MAX_TABLES && self.catalog.shown() >= limits::MAX_TABLES {
            return Err(Reason::TooManyTables { most: limits::MAX_TABLES as u64 }.into());
        }
        let mut table = Table::declare(self.catalog.counters.next_table, name, columns, self.revision)?;
        ttl.map_or(Ok(()), |ttl| table.expire_by(ttl, true))?;
        let table = if hides_ids { table.hiding_ids() } else { table };
        self.add_table(&table)?;
        // The answer must be the same when it is stored, which keeps only the schema.
        Ok(Effect::Created(table.with(Retype::default())))
    }

    /// Adds an empty table with the next id.
    fn add_table(&mut self, table: &Table) -> Result<(), ApplyError> {
        let next = table.id.checked_add(1).ok_or(Reason::OutOfTableIds {})?;
        self.batch.put(keys::table(&table.name), encode_table(self.batch.file(), table)?);
        self.batch.put(keys::count(table.id), encode(self.batch.file(), &0_u64)?);
        self.catalog.counters.next_table = next;
        self.catalog.add_table(Arc::new(table.clone()));
        self.log_table(None, table, TableChange::Created)?;
        Ok(())
    }

    /// The hidden table that an import fills.
    fn hidden_table(&self, name: &str) -> Result<Arc<Table>, Refusal> {
        let entry = self.catalog.tables.get(name);
        entry.map(|entry| entry.table.clone()).ok_or_else(|| Reason::RestoreEnded {}.into())
    }

    /// Replaces the table by an empty one with the same schema.
    #[cfg(feature = "next-edition")]
    fn truncate(&mut self, name: &str) -> Result<Effect, ApplyError> {
        let mut table = Table::clone(&*self.table(name)?);
        (table.id, table.revision) = (self.catalog.counters.next_table, self.revision);
        table.indexes.iter_mut().for_each(|index| index.state = crate::model::IndexState::Ready);
        self.drop_table(name)?;
        self.add_table(&table)?;
        Ok(Effect::Altered(table))
    }

    fn drop_table(&mut self, name: &str) -> Result<Effect, ApplyError> {
        let table = self.table(name)?;
        self.remove_table(&table)?;
        Ok(Effect::Dropped)
    }

    pub(crate) fn remove_table(&mut self, table: &Table) -> Result<(), StoreError> {
        self.log_readers(table);
        self.log_table(Some(table), table, TableChange::Dropped)?;
        self.batch.delete(keys::table(&table.name));
        self.batch.delete(keys::count(table.id));
        self.forget_ids(table);
        for index in &table.indexes {
            self.batch.delete(keys::build(table.id, index.id));
        }
        if table.awaited().is_some() {
            self.batch.delete(keys::types(table.id));
        }
        self.batch.put(keys::dropped(table.id), Vec::new());
        self.catalog.remove_table(&table.name);
        Ok(())
    }

    pub(crate) fn put(
        &mut self,
        name: &str,
        row_id: &str,
        cells: &[(String, Cell)],
        mode: PutMode,
        when: Precondition,
    ) -> Result<Effect, ApplyError> {
        let table = self.table(name)?;
        let key = RowKey::new(&table, row_id)?;
        let place = keys::row(table.id, &key);
        // A row that is replaced completely and is in no index need not be decoded. Without a condition or a change
        // log, it need not even be read.
        let wanted = if mode != PutMode::Update && table.has_no_entries() { Wanted::Revision } else { Wanted::Values };
        let (file, logs) = (self.batch.file(), self.logs(&table));
        let before = if wanted == Wanted::Revision && when == Precondition::Always && !logs {
            self.batch.has(&place)?.then(Found::default)
        } else {
            let before = self.batch.look(&place, |record| Found::read(file, &table, wanted, logs, record))?;
            limits::check_when(when, name, row_id, before.as_ref().map(|before| before.revision))?;
            before
        };
        let mut values = match (mode, &before) {
            (PutMode::Insert, Some(_)) => {
                return Err(Reason::RowExists { table: name.into(), row_id: row_id.into() }.into());
            }
            (PutMode::Update, None) => {
                return Err(Reason::UpdatedNotFound { table: name.into(), row_id: row_id.into() }.into());
            }
            (PutMode::Update, Some(before)) => before.values.clone(),
            (PutMode::Insert, None) | (PutMode::Replace, _) => table.defaults(),
        };
        let mut cells = cells.to_vec();
        if let Some(now_ms) = self.now_ms() {
            let kind = |name: &str| table.columns.iter().find(|column| column.name == name).map(|column| column.kind);
            cells.iter_mut().for_each(|(name, cell)| cell.set_time(now_ms, || kind(name)));
        }
        table.fill(&key.id(&table), cells, &mut values)?;
        self.change_row(&table, &key, before.as_ref(), Some(&values))?;
        let ids = table.ids();
        Ok(if before.is_some() { Effect::Updated(ids) } else { Effect::Inserted(ids) })
    }

    pub(crate) fn delete(&mut self, name: &str, row_id: &str, when: Precondition) -> Result<Effect, ApplyError> {
        let table = self.table(name)?;
        let key = RowKey::new(&table, row_id)?;
        let (file, logs) = (self.batch.file(), self.logs(&table));
        let find = |record: &[u8]| Found::read(file, &table, Wanted::Values, logs, record);
        let old = self.batch.look(&keys::row(table.id, &key), find)?;
        limits::check_when(when, name, row_id, old.as_ref().map(|old| old.revision))?;
        let Some(old) = old else {
            return Err(Reason::DeletedNotFound { table: name.into(), row_id: row_id.into() }.into());
        };
        self.change_row(&table, &key, Some(&old), None)?;
        Ok(Effect::Deleted(table.ids()))
    }

    fn put_rows(
        &mut self,
        name: &str,
        columns: &[String],
        rows: &[PutRow],
        way: OnConflict,
    ) -> Result<Effect, ApplyError> {
        let table = if is_hidden(name) { self.hidden_table(name)? } else { self.table(name)? };
        let columns: Vec<Result<usize, Refusal>> = columns.iter().map(|column| table.column(column)).collect();
        let mut counts = Counts::default();
        // A row that is replaced whole, or left as it is, and is in no index, need not be decoded.
        let wanted = if way != OnConflict::Same && table.has_no_entries() { Wanted::Revision } else { Wanted::Values };
        let (file, logs) = (self.batch.file(), self.logs(&table));
        let unread = wanted == Wanted::Revision && (way != OnConflict::Replace || !logs);
        let is_cut = way == OnConflict::Replace && self.catalog.edition >= THIRD_EDITION;
        for row in rows {
            // The size of the old rows is not known before. The counts tell the import where to continue.
            if is_cut && self.catalog.log.written() >= MAX_TRANSACTION_BYTES.min(Thresholds::current().record_bytes) {
                break;
            }
            let at_line = |refusal: Refusal| refusal.of(Part::Line(row.line));
            let there = || (name.to_string(), row.row_id.clone());
            let key = RowKey::new(&table, &row.row_id).map_err(at_line)?;
            let place = keys::row(table.id, &key);
            let before = if unread {
                self.batch.has_new(&place)?.then(Found::default)
            } else {
                self.batch.look_new(&place, |record| Found::read(file, &table, wanted, logs, record))?
            };
            match (&before, way) {
                (None, _) => counts.inserted += 1,
                (Some(_), OnConflict::Replace) => counts.replaced += 1,
                (Some(_), OnConflict::Skip) => {
                    counts.skipped += 1;
                    continue;
                }
                (Some(before), OnConflict::Same) => {
                    if before.values != self.values(&table, &columns, &key, row).map_err(at_line)? {
                        let (table, row_id) = there();
                        return Err(at_line(Reason::ImportedDiffers { table, row_id }.into()).into());
                    }
                    counts.skipped += 1;
                    continue;
                }
                (Some(_), OnConflict::Error) => {
                    let (table, row_id) = there();
                    return Err(at_line(Reason::ImportedExists { table, row_id }.into()).into());
                }
            }
            let values = self.values(&table, &columns, &key, row).map_err(at_line)?;
            self.change_row(&table, &key, before.as_ref(), Some(&values))
                .map_err(|stop| stop.of(Part::Line(row.line)))?;
        }
        Ok(Effect::Imported(counts))
    }

    pub(crate) fn table(&self, name: &str) -> Result<Arc<Table>, Refusal> {
        let tables = &self.catalog.tables;
        match tables.get(name) {
            Some(entry) if !is_hidden(name) => Ok(entry.table.clone()),
            _ => Err(limits::table_not_found(name, self.catalog.seen())),
        }
    }

    /// The time of the log entry, to which `now` and `+30m` are relative; `None` in edition 1, which does not support
    /// them.
    fn now_ms(&self) -> Option<u64> {
        (self.catalog.edition >= SECOND_EDITION).then_some(self.catalog.counters.now_ms)
    }

    /// Binds the filters of a write to `table`.
    pub(crate) fn conditions(&self, filters: &[Filter], table: &Table) -> Result<Vec<Condition>, Refusal> {
        match self.now_ms() {
            Some(now_ms) => Condition::bind_all_at(filters, table, now_ms),
            None => Condition::bind_all(filters, table),
        }
    }

    /// The values of a row in an import, in the table's column order; `columns` are the positions of the cells'
    /// columns.
    fn values(
        &self,
        table: &Table,
        columns: &[Result<usize, Refusal>],
        key: &RowKey,
        row: &PutRow,
    ) -> Result<Vec<Value>, Refusal> {
        let (id, now_ms) = (key.id(table), self.now_ms());
        let mut values = table.defaults();
        for (column, cell) in &row.cells {
            let place = columns.get(*column as usize).ok_or(Reason::CellWithoutColumn {})?.clone()?;
            let mut cell = cell.clone();
            if let Some(now_ms) = now_ms {
                cell.set_time(now_ms, || Some(table.columns[place].kind));
            }
            table.fill_one(&id, place, cell, &mut values)?;
        }
        Ok(values)
    }
}
