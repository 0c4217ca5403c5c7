//! Drafts: private copies of the tables in which writes are tried out. Each write sees those before it, and the store
//! does not change. Drafts use the same code that applies writes on every replica.

use crate::engine::MemTableScan;
use crate::{IntendedRow, ParentChange};
use std::collections::BTreeMap;
use std::sync::Arc;

use ddb_model::{
    Answer, Effect, Failure, IdempotencyKey, KeyMode, KeyRange, Refusal, Row, RowKey, Table, Write, WriteCost,
    WriteLimits,
};

use crate::StoreError;
use crate::engine::{FileCursors, Snapshot};
use crate::read::{View, bounds, decode_row};
use crate::tables::limits::MAX_TABLES;
use crate::tables::{
    ApplyError, Batch, Catalog, ExistingKeyCache, Finished, KeyWorkMark, RaftMetadata, RowBuffers, WriteExecutor,
    apply_write, fills_batch, idempotency, keys,
};

/// About the changes of a batch besides its rows: index entries and counters.
const OTHER_CHANGES: usize = 6;

/// A private copy of the tables.
pub struct Draft {
    snapshot: Arc<Snapshot>,
    pub(super) catalog: Catalog,
    known: ExistingKeyCache,
    /// They are kept to the end of a statement.
    cursors: FileCursors,
    buffers: RowBuffers,
    /// The view that the draft started from.
    before: View,
    /// Whether a trigger is working on it, which needs no rights.
    is_privileged: bool,
}

/// A state of a draft between two statements, to which it can return.
pub struct DraftMark {
    snapshot: Arc<Snapshot>,
    key_work: KeyWorkMark,
    cost: WriteCost,
}

impl Draft {
    /// A draft that starts from `view`.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn new(view: &View) -> Result<Draft, StoreError> {
        let snapshot = view.snapshot();
        let draft = Some((Arc::new(snapshot.active.sibling()), 0));
        // The changes of a draft are not recorded in the change log.
        let mut catalog = Catalog::without_tables(snapshot)?;
        (catalog.history, catalog.checksum) = (None, None);
        catalog.key_work.is_draft = true;
        catalog.asks = view.viewer.as_ref().and_then(|viewer| viewer.principal());
        let snapshot = Arc::new(Snapshot { draft, lower_draft: snapshot.draft.clone(), ..Snapshot::clone(snapshot) });
        Ok(Draft {
            snapshot,
            catalog,
            known: ExistingKeyCache::default(),
            cursors: FileCursors::default(),
            buffers: RowBuffers::default(),
            before: view.clone(),
            is_privileged: false,
        })
    }

    /// A draft for whole writes from the log, with their foreign keys checked as there.
    pub(super) fn for_log(view: &View) -> Result<Draft, StoreError> {
        let mut draft = Draft::new(view)?;
        draft.catalog.key_work.is_draft = false;
        draft.catalog.meter.begin_entry(None);
        Ok(draft)
    }

    /// The tables without its changes.
    pub fn before(&self) -> &View {
        &self.before
    }

    /// Its current state, to which it can return.
    pub fn mark(&self) -> DraftMark {
        DraftMark {
            snapshot: self.snapshot.clone(),
            key_work: self.catalog.key_work.mark(),
            cost: self.catalog.meter.write,
        }
    }

    /// Undoes the writes since a mark, also after an error; later marks and views become invalid. If a schema has changed
    /// since, which may have rewritten the deferred checks, it does nothing and returns false.
    pub fn roll_back(&mut self, mark: &DraftMark) -> Result<bool, StoreError> {
        self.cursors = FileCursors::default();
        self.buffers = RowBuffers::default();
        if !self.snapshot.schemas.ptr_eq(&mark.snapshot.schemas) {
            return Ok(false);
        }
        let mut catalog = Catalog::without_tables(&mark.snapshot)?;
        (catalog.history, catalog.checksum, catalog.asks) = (None, None, self.catalog.asks.take());
        catalog.key_work = std::mem::take(&mut self.catalog.key_work).rolled_back(mark.key_work);
        catalog.meter.write = mark.cost;
        if !Arc::ptr_eq(&self.snapshot, &mark.snapshot) {
            mark.snapshot.draft.iter().for_each(|(changes, seq)| changes.truncate(*seq));
        }
        (self.snapshot, self.catalog, self.known) = (mark.snapshot.clone(), catalog, ExistingKeyCache::default());
        Ok(true)
    }

    /// Continues with the rights that the reader has in a later view.
    pub fn read_like(&mut self, later: &View) {
        self.before.viewer.clone_from(&later.viewer);
        self.catalog.access = later.access().clone();
    }

    /// Checks the deferred foreign keys, which stay due.
    pub fn check_deferred_keys(&mut self) -> Result<Result<(), Refusal>, StoreError> {
        let checks = self.catalog.key_work.checks.clone();
        let result = self.check_keys(true);
        self.catalog.key_work.checks = checks;
        result
    }

    /// Applies a write to any tables; false if it is refused.
    pub fn apply_whole(&mut self, write: &Write) -> Result<bool, StoreError> {
        let mut tables = Vec::new();
        write.each_table(|_, table| tables.push(table));
        tables.iter().try_for_each(|table| self.catalog.load_table(&self.snapshot, table))?;
        Ok(self.apply_to(tables.first().unwrap_or(&""), std::slice::from_ref(write))?.iter().all(Result::is_ok))
    }

    /// A view of the draft, with the rights of the original view's reader. Rows changed in the draft have the revision
    /// after the original view's.
    pub fn view(&self) -> View {
        let view = View::new(self.snapshot.clone());
        if self.is_privileged { view } else { view.read_like(&self.before) }
    }

    /// Whether the reader of the original view may read a table.
    pub fn sender_may_see(&self, table: &str) -> bool {
        self.before.may_see(table)
    }

    /// Sets whether its views show all tables. Returns what it was before.
    pub fn set_privileged(&mut self, is_privileged: bool) -> bool {
        std::mem::replace(&mut self.is_privileged, is_privileged)
    }

    /// Whether a trigger is working on it, which needs no rights.
    pub fn is_privileged(&self) -> bool {
        self.is_privileged
    }

    /// Whether the last `ScriptStep::SetTriggersHandled` was true.
    pub fn handles_triggers(&self) -> bool {
        self.catalog.key_work.handles_triggers
    }

    /// Replaces the usual limits of actions by this much memory.
    pub fn set_action_limit(&mut self, bytes: Option<usize>) {
        self.catalog.key_work.max_bytes = bytes;
    }

    /// The actions that the last writes have left to their script.
    pub fn take_actions(&mut self) -> Vec<ParentChange> {
        std::mem::take(&mut self.catalog.key_work.delegated)
    }

    /// The first `most` rows that an action concerns.
    pub fn children(&mut self, change: &ParentChange, most: usize) -> Result<Vec<RowKey>, StoreError> {
        Ok(self.inspect(|executor| Ok(executor.children(&change.link, &change.old, most)?.keys()))?.unwrap_or_default())
    }

    /// The effect of a command's write to at most one row, and what it would make of that row. Nothing changes.
    pub fn intent(
        &mut self,
        write: &Write,
        command: Option<u64>,
        now_ms: u64,
    ) -> Result<Result<(Effect, Option<IntendedRow>), Refusal>, StoreError> {
        let mut tables = Vec::new();
        write.each_table(|_, table| tables.push(table));
        tables.iter().try_for_each(|table| self.catalog.load_table(&self.snapshot, table))?;
        (self.catalog.key_work.intended, self.catalog.counters.now_ms) = (Some(Vec::new()), now_ms);
        self.catalog.log.begin(0, now_ms, command.unwrap_or(self.before.next_revision()));
        let effect = self.inspect(|executor| executor.execute(write));
        self.catalog.log.refuse();
        let row = self.catalog.key_work.intended.take().and_then(|mut rows| rows.pop());
        Ok(effect?.map(|effect| (effect, row)))
    }

    /// Sets the part of a command that is blamed if the next writes break a foreign key.
    pub fn set_part(&mut self, part: Option<ddb_model::Part>) {
        self.catalog.key_work.part = part;
    }

    /// What its changes will cost as one write, and the limits beyond which it refuses further ones.
    pub fn cost(&self) -> (WriteCost, WriteLimits) {
        (self.catalog.meter.write, self.snapshot.write_limits)
    }

    /// Whether it has enough changes for one batch of a bulk command, and their foreign keys hold.
    pub fn is_full_batch(&mut self) -> Result<bool, StoreError> {
        Ok(fills_batch(self.catalog.meter.write, self.snapshot.write_limits) && self.check_deferred_keys()?.is_ok())
    }

    /// Refuses writes for which the view's reader lacks a right.
    ///
    /// # Errors
    /// `forbidden`.
    pub fn check(&self, writes: &[Write]) -> Result<(), Failure> {
        let viewer = self.before.viewer.as_ref();
        viewer.map_or(Ok(()), |viewer| writes.iter().try_for_each(|write| viewer.check_write(write)))
    }

    /// The stored answer to an idempotency key; `None` for a new one.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn recall(&mut self, key: &IdempotencyKey) -> Result<Option<Answer>, StoreError> {
        idempotency::recall(&self.catalog, &Batch::new(&self.snapshot, &mut self.known, 0), key)
    }

    /// The memory that its changes take.
    pub fn bytes(&self) -> usize {
        self.snapshot.draft.as_ref().map_or(0, |(changes, _)| changes.bytes())
    }

    /// Applies writes to one table in order. A refused one changes nothing, and the next ones are still applied.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged; the draft must not be used any more.
    pub fn apply_to(&mut self, table: &str, writes: &[Write]) -> Result<Vec<Result<Effect, Refusal>>, StoreError> {
        let snapshot = self.snapshot.clone();
        self.catalog.load_table(&snapshot, table)?;
        // Whether there is room for another table depends on all of them.
        if snapshot.schemas.size() >= MAX_TABLES && !snapshot.schemas.contains_key(table) {
            snapshot.schemas.keys().try_for_each(|name| self.catalog.load_table(&snapshot, name))?;
        }
        let mut batch = Batch::new(&snapshot, &mut self.known, writes.len() + OTHER_CHANGES);
        batch.buffers = std::mem::take(&mut self.buffers);
        batch.cursors = std::mem::take(&mut self.cursors).into();
        self.catalog.key_work.delegated.clear();
        let mut effects = Vec::with_capacity(writes.len());
        for write in writes {
            effects.push(apply_write(&mut self.catalog, &mut batch, write)?.map(|applied| applied.effect));
            // All changes of a draft have the same revision.
            self.catalog.counters.revision = self.before.revision();
        }
        let Finished { tip, schemas, summary } = self.catalog.finish(&mut batch, RaftMetadata::default())?;
        self.cursors = batch.cursors.take();
        self.buffers = std::mem::take(&mut batch.buffers);
        // Of the counters a draft only needs the id of the next table, and each version takes memory.
        let counters = schemas.ptr_eq(&snapshot.schemas).then(keys::counters);
        let changes = batch.into_changes();
        let draft = snapshot.draft.clone().map(|(draft, seq)| (draft, seq + 1));
        if let Some((draft, seq)) = &draft {
            draft.insert(*seq, changes.iter().filter(|change| Some(change.key) != counters.as_deref()));
        }
        self.snapshot =
            Arc::new(Snapshot { draft, tip: Arc::new(tip), schemas, summary, ..Snapshot::clone(&snapshot) });
        Ok(effects)
    }

    /// As `View::row`, but quicker for a row near the last one that was read or written.
    pub fn row(&mut self, table: &Table, key: &RowKey) -> Result<Option<Row>, StoreError> {
        let (snapshot, place) = (&self.snapshot, keys::row(table.id, key));
        let decode = |record: &[u8]| decode_row(snapshot.file(), table, key, record);
        let in_memory = snapshot.look_in_memory(snapshot.hash(&place), &place, decode);
        in_memory.unwrap_or_else(|| self.cursors.look(&snapshot.base, &place, decode))
    }

    /// Whether it has written or deleted a row, also by an action.
    pub fn has_changed(&self, table: &Table, key: &RowKey) -> bool {
        let place = keys::row(table.id, key);
        let hash = self.snapshot.hash(&place);
        self.snapshot.draft.as_ref().is_some_and(|(changes, seq)| changes.look(hash, &place, *seq, |_| ()).is_some())
    }

    /// The id that the next row of a table with integer ids will get.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged. The inner refusal: there are no more ids.
    pub fn next_id(&mut self, table: &Arc<Table>) -> Result<Result<i64, Refusal>, StoreError> {
        self.catalog.load_table(&self.snapshot, &table.name)?;
        self.inspect(|executor| executor.next_id(table))
    }

    /// Whether enforced foreign keys refer to a table.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn is_referenced(&mut self, table: &Arc<Table>) -> Result<bool, StoreError> {
        let links = self.inspect(|executor| Ok(executor.links(table)?))?;
        Ok(links.is_ok_and(|links| links.is_some_and(|links| !links.children.is_empty())))
    }

    /// Checks the foreign keys that are due at the end of a statement, or all at the end of the transaction.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged. The inner refusal: a key does not hold.
    pub fn check_keys(&mut self, is_end: bool) -> Result<Result<(), Refusal>, StoreError> {
        self.cursors = FileCursors::default();
        self.buffers = RowBuffers::default();
        self.inspect(|executor| executor.check_keys(is_end))
    }

    /// How foreign keys work in the next writes.
    pub fn key_mode(&self) -> KeyMode {
        self.catalog.key_work.mode
    }

    /// Whether it has had `ScriptStep::AllowMissingParents`.
    pub fn allows_missing_parents(&self) -> bool {
        self.catalog.key_work.allows_missing_parents
    }

    /// The number of rows that its own actions of foreign keys have changed.
    pub fn action_rows(&self) -> usize {
        self.catalog.key_work.rows
    }

    /// Whether foreign keys have run actions, or have checks to make.
    pub fn has_key_work(&self) -> bool {
        self.catalog.key_work.rows > 0 || !self.catalog.key_work.checks.is_empty()
    }

    /// The tables through which actions may have reached further tables, since the last call.
    pub fn take_intermediate_tables(&mut self) -> impl Iterator<Item = Arc<Table>> + use<> {
        std::mem::take(&mut self.catalog.key_work.intermediate).into_values()
    }

    /// The existing rows of a table that it has written, also by actions, in the order of their keys.
    pub fn rewritten_rows(&self, table: &Table) -> impl Iterator<Item = RowKey> + use<> {
        let prefix = keys::rows(table.id);
        let scan = self
            .snapshot
            .draft
            .clone()
            .map(|(changes, seq)| MemTableScan::new(changes, prefix.clone(), keys::end(&prefix), seq, false));
        scan.into_iter().flatten().filter_map(|(key, value)| value.map(|_| keys::row_key(&key)))
    }

    /// By table id, how many rows it has deleted, and how many it has written.
    pub(super) fn changed_rows(&self) -> BTreeMap<u32, [u64; 2]> {
        let (mut counts, end) = (BTreeMap::<u32, [u64; 2]>::new(), keys::end(&keys::rows(u32::MAX)));
        let scan = self
            .snapshot
            .draft
            .clone()
            .map(|(changes, seq)| MemTableScan::new(changes, keys::rows(0), end, seq, false));
        for (key, value) in scan.into_iter().flatten() {
            counts.entry(keys::table_id(&key).unwrap_or_default()).or_default()[usize::from(value.is_some())] += 1;
        }
        counts
    }

    /// Runs code of the store that changes no table.
    fn inspect<T>(
        &mut self,
        work: impl FnOnce(&mut WriteExecutor<'_, '_>) -> Result<T, ApplyError>,
    ) -> Result<Result<T, Refusal>, StoreError> {
        let mut batch = Batch::new(&self.snapshot, &mut self.known, 0);
        let revision = self.before.next_revision();
        match work(&mut WriteExecutor { catalog: &mut self.catalog, batch: &mut batch, revision }) {
            Ok(result) => Ok(Ok(result)),
            Err(ApplyError::Rejected(refusal)) => Ok(Err(refusal)),
            Err(ApplyError::Fatal(error)) => Err(error),
        }
    }
}

impl View {
    /// Counts the rows in a range of a table, or the entries in a range of the index with this id; stops at `most`.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn count_part(
        &self,
        table: &Table,
        index: Option<u32>,
        range: &KeyRange,
        most: usize,
    ) -> Result<usize, StoreError> {
        let prefix = index.map_or_else(|| keys::rows(table.id), |index| keys::index(table.id, index));
        let (from, to) = bounds(&prefix, range);
        let mut pairs = self.snapshot().range(from, to)?;
        let mut count = 0;
        while count < most && pairs.advance()? {
            count += 1;
        }
        Ok(count)
    }
}
