//! The result of a large script's steps, computed beside the applier, so that its commit only has to publish it.
//!
//! It is a cache, and must equal ordinary apply byte for byte. So it is only used if nothing that the steps have read has
//! changed. Rights, the idempotency key and the script's read set are checked at the commit as always.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::restamp::{FILE, PreparedRecord, Restamp};
use crate::engine::{Change, MemTable, Schemas, Snapshot};
use crate::tables::batch::{MayContinue, Pair, Spill};
use crate::tables::{ApplyError, Batch, Catalog, ExistingKeyCache, WriteExecutor, encode, keys};
use crate::{StoreError, View};
use ddb_model::{
    Actor, Alteration, Cell, ColumnDefault, ColumnType, Constraint, Definition, OnConflict, Precondition, PutMode,
    Reason, ScriptStep, Table, TableOption, Value, Write,
};
use ddb_mutants::{Mutant, on};

/// The most address space that is reserved for the change record.
const MAX_RESERVED_BYTES: u64 = 4 << 30;

pub(crate) struct PreparedCommit {
    /// The encoded steps, and the revision that they were given.
    steps: Vec<u8>,
    revision: u64,
    /// What they have found: the schemas, the id of the next table, and the `counters` of the tables that they use.
    schemas: Schemas,
    next_table: u32,
    tables: BTreeSet<u32>,
    counters: Vec<Pair>,
    /// What they have left.
    catalog: Catalog,
    rows: Arc<MemTable>,
    other_pairs: Vec<Change>,
    record: PreparedRecord,
}

/// The pairs of these tables that change without a trace in the history: reserved ids, and the progress of builds.
fn counters(snapshot: &Snapshot, tables: &BTreeSet<u32>) -> Result<Vec<Pair>, StoreError> {
    let mut pairs = Vec::new();
    for space in [keys::BUILD, keys::DELETED_ID] {
        let is_used = |(key, _): &Pair| keys::owner(key).is_some_and(|table| tables.contains(&table));
        for pair in snapshot.range(vec![space], vec![space + 1])? {
            pairs.extend(Some(pair?).filter(is_used));
        }
    }
    Ok(pairs)
}

impl PreparedCommit {
    /// `None` if the steps are refused, depend on the time, or meet an error. Their commit then finds that out by itself.
    pub(crate) fn new(
        view: &View,
        actor: &Actor,
        steps: &[Write],
        may_continue: MayContinue,
    ) -> Option<PreparedCommit> {
        let base = view.snapshot();
        let rows = Arc::new(base.active.sibling());
        let snapshot = Snapshot { draft: Some((rows.clone(), 0)), ..Snapshot::clone(base) };
        let (mut catalog, mut known) = (Catalog::load(&snapshot).ok()?, ExistingKeyCache::default());
        let (revision, next_table) = (catalog.next_revision(), catalog.counters.next_table);
        catalog.asks = catalog.access.is_on().then(|| catalog.access.principal(actor)).flatten();
        catalog.key_work.has_stored_rows = true;
        catalog.log.reserve(base.write_limits.memory.min(MAX_RESERVED_BYTES));
        catalog.log.begin(revision, catalog.counters.now_ms, revision);

        let mut batch = Batch::new(&snapshot, &mut known, 0);
        batch.spill = Some(Spill::new(may_continue));
        WriteExecutor { catalog: &mut catalog, batch: &mut batch, revision }.run_steps(steps).ok()?;
        batch.spill();
        let mut tables = batch.spill.take().filter(|spill| !spill.is_cancelled)?.tables.into_inner();
        catalog.child_indexes = Default::default();
        let record = PreparedRecord::new(catalog.log.take_merged()?).ok()?;
        rows.sort();

        tables.extend(catalog.changed_entries());
        Some(PreparedCommit {
            steps: encode(FILE, &steps).ok()?,
            revision,
            schemas: base.schemas.clone(),
            next_table,
            counters: counters(base, &tables).ok()?,
            tables,
            catalog,
            rows,
            other_pairs: batch
                .into_changes()
                .iter()
                .map(|change| (change.key.into(), change.value.map(Vec::from)))
                .collect(),
            record,
        })
    }

    /// False if no commit after this view can use it.
    pub(crate) fn may_suit(&self, view: &View) -> bool {
        (self.schemas.ptr_eq(&view.snapshot().schemas) || on(Mutant::PreparationTrusted))
            && Restamp::new(self.revision, view.next_revision()).is_some()
    }

    /// Whether its steps would find all as they did.
    fn is_current(&self, now: &Catalog, batch: &Batch<'_>) -> Result<bool, StoreError> {
        let (then, snapshot) = (&self.catalog, batch.snapshot);
        let has_same_schemas = self.schemas.ptr_eq(&snapshot.schemas)
            && !now.has_changed_schemas()
            && self.next_table == now.counters.next_table;
        Ok((has_same_schemas || on(Mutant::PreparationTrusted))
            && (then.edition, &then.shard, &then.asks) == (now.edition, &now.shard, &now.asks)
            && (then.access.switch, &then.access.users) == (now.access.switch, &now.access.users)
            && self
                .record
                .oldest_tombstone
                .zip(now.history)
                .is_none_or(|(revision, history)| revision > history.oldest)
            && self.tables.iter().all(|table| snapshot.summary.last_change(*table) <= then.counters.revision)
            && !batch.changed(&[], &[keys::END]).filter_map(keys::owner).any(|table| self.tables.contains(&table))
            && counters(snapshot, &self.tables)? == self.counters)
    }
}

impl WriteExecutor<'_, '_> {
    /// Takes the prepared result of these steps, if there is one that holds; otherwise that is freed.
    pub(super) fn adopt_prepared(&mut self, steps: &[Write]) -> Result<bool, StoreError> {
        let is_own =
            |prepared: &mut Box<PreparedCommit>| encode(FILE, &steps).is_ok_and(|steps| steps == prepared.steps);
        let Some(prepared) = self.catalog.prepared.take_if(is_own) else { return Ok(false) };
        let Some(restamp) = Restamp::new(prepared.revision, self.revision) else { return Ok(false) };
        if !prepared.is_current(self.catalog, self.batch)? {
            return Ok(false);
        }
        let cost = prepared.catalog.meter.write;
        let copied_bytes = self.copied_bytes_of_prepared(cost.keys, &prepared.rows)?;
        if !self.catalog.meter.admit_prepared(cost, copied_bytes) {
            return Ok(false);
        }
        let PreparedCommit { mut catalog, rows, other_pairs, mut record, .. } = *prepared;
        rows.edit_values(|space, value| {
            if space != keys::INDEX {
                restamp.row(value)
            }
        });
        self.batch.adopt(rows);
        for pair in other_pairs {
            let (key, value) = restamp.pair(pair)?;
            self.batch.stage(&key, value.as_deref());
        }
        restamp.record(&mut record)?;
        self.catalog.log.adopt(record.bytes, record.head_bytes);
        self.catalog.log.changed_tables.append(&mut catalog.log.changed_tables);
        self.catalog.adopt(catalog, |table| restamp.table(table));
        Ok(true)
    }

    /// Ends a preparation at a step whose result may depend on the time, or on anything else that is not checked.
    pub(crate) fn check_preparable(&self, step: &Write) -> Result<(), ApplyError> {
        if self.batch.spill.is_none() {
            return Ok(());
        }
        let is_preparable = match step {
            // The revision of the commit is not known yet.
            Write::Put { when: Precondition::Revision(_), .. }
            | Write::Delete { when: Precondition::Revision(_), .. } => false,
            Write::Put { table, cells, .. } | Write::Step(ScriptStep::MoveRow { table, cells, .. }) => {
                let takes_defaults = !matches!(step, Write::Put { mode: PutMode::Update, .. });
                !uses_time(&*self.table(table)?, cells.iter().map(|(name, cell)| (name, cell)), takes_defaults)
            }
            Write::PutRows { table, columns, rows, on_conflict: OnConflict::Error } => {
                let table = self.table(table)?;
                !rows.iter().any(|row| {
                    uses_time(
                        &table,
                        row.cells.iter().filter_map(|(at, cell)| Some((columns.get(*at as usize)?, cell))),
                        true,
                    )
                })
            }
            Write::AlterTable { changes, .. }
            | Write::Define(Definition::CreateTable { changes, .. } | Definition::AlterTable { changes, .. }) => {
                changes.iter().all(|change| match change {
                    Alteration::Constrain(Constraint::AddStamped(column, _)) => column.default.is_some(),
                    change => !matches!(change, Alteration::Retype { .. }),
                })
            }
            Write::Delete { .. }
            | Write::Step(_)
            | Write::ReserveIds { .. }
            | Write::Define(_)
            | Write::CreateTable { .. }
            | Write::CreateKeyless { .. }
            | Write::DropTable { .. }
            | Write::CreateIndex { .. }
            | Write::DropIndex { .. } => true,
            _ => false,
        };
        if is_preparable { Ok(()) } else { Err(Reason::ReadChanged {}.into()) }
    }
}

/// Whether a row with these cells gets the time of its write.
fn uses_time<'c>(
    table: &Table,
    mut cells: impl Iterator<Item = (&'c String, &'c Cell)> + Clone,
    takes_defaults: bool,
) -> bool {
    let is_left_out = |option: &TableOption| matches!(option, TableOption::Default(id, ColumnDefault::Now(_)) if cells.clone().all(|(name, _)| name != table.column_name(*id)));
    takes_defaults && table.options().iter().any(is_left_out)
        || cells.any(|(name, cell)| match cell {
            Cell::Text(text) | Cell::Exact(Value::Text(text)) => {
                (text == "now" || text.starts_with(['+', '-']))
                    && table.column(name).is_ok_and(|place| table.columns[place].kind == ColumnType::Timestamp)
            }
            cell => matches!(cell, Cell::Increment(_) | Cell::Default { .. }),
        })
}
