//! The tables as of an earlier revision: the current tables, overlaid with the earlier state of rows that changed
//! since.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ddb_model::{Code, Failure, RowKey, Table, is_hidden};

use super::changes::Records;
use super::past_schemas::schemas_after;
use super::retained::retained_tables;
use crate::StoreError;
use crate::engine::{Hashed, MemTable};
use crate::read::{View, WithheldTable};
use crate::tables::{CommitState, Logged, LoggedRow, TableChange, encode, keys, read_count};

/// The most bytes of rows changed since then that a view of the past may hold.
const MOST_BYTES: usize = 128 << 20;

/// The memory for a changed row besides its key and its record.
const BYTES_PER_ROW: usize = 64;

/// The rows that are read in a view of the past. All others are left as they are now, and must not be read.
pub enum PastScope {
    /// One row of a table.
    Row(String, RowKey),
    /// One table.
    Table(String),
    /// The tables with these names.
    Tables(BTreeSet<String>),
    /// The tables whose names are among these words, in lower case. The others are there with their schemas.
    Named(BTreeSet<String>),
}

impl PastScope {
    fn has_schema(&self, table: &str) -> bool {
        match self {
            PastScope::Row(name, _) | PastScope::Table(name) => name == table,
            PastScope::Tables(names) => names.contains(table),
            PastScope::Named(_) => true,
        }
    }

    fn has_rows(&self, table: &Table) -> bool {
        let is_word = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
        let name = &table.name;
        match self {
            // A search names only an index, and may do so by a parameter.
            PastScope::Named(words) if table.has_vector_index() && words.contains("vector_top_k") => true,
            PastScope::Named(words) if name.bytes().all(is_word) => words.contains(&name.to_ascii_lowercase()),
            _ => self.has_schema(name),
        }
    }

    fn has_row(&self, key: &[u8]) -> bool {
        !matches!(self, PastScope::Row(_, wanted) if wanted.0 != key)
    }
}

/// The tables of a scope at a revision.
pub(super) struct TablesAt {
    /// By id.
    pub(super) readable: BTreeMap<u32, Arc<Table>>,
    /// Those that have changed between that revision and the reader's right.
    withheld: Vec<WithheldTable>,
}

/// The earlier state of the rows that have changed since a revision.
pub(super) struct PastRows {
    past: MemTable,
    /// How many rows each table has gained since.
    growth: BTreeMap<u32, i64>,
    rows: usize,
    bytes: usize,
}

impl PastRows {
    pub(super) fn new(view: &View) -> PastRows {
        PastRows { past: view.snapshot().active.sibling(), growth: BTreeMap::new(), rows: 0, bytes: 0 }
    }

    /// Takes the next change. Returns whether it is the first of its row, which has the row as it was.
    pub(super) fn add(&mut self, row: LoggedRow<'_>) -> bool {
        *self.growth.entry(row.table).or_default() += i64::from(row.after.is_some()) - i64::from(row.before.is_some());
        let key = [keys::rows(row.table).as_slice(), row.key].concat();
        let hash = self.past.hash(&key);
        let is_first = self.past.look(hash, &key, 0, |_| ()).is_none();
        if is_first {
            self.rows += 1;
            self.bytes += key.len() + row.before.map_or(0, <[u8]>::len);
            self.past.insert(0, [Hashed { hash, key: &key, value: row.before }]);
        }
        is_first
    }

    /// Its memory, unless too much has changed.
    pub(super) fn memory(&self, revision: u64) -> Result<usize, Failure> {
        if self.bytes > MOST_BYTES {
            let message = format!("more than {MOST_BYTES} bytes of rows have changed since revision {revision}");
            return Err(Failure::new(Code::TooLarge, message).hint("ask for a later moment"));
        }
        Ok(self.bytes + self.rows * BYTES_PER_ROW)
    }

    /// The rows, and their earlier numbers.
    pub(super) fn finish(self, view: &View) -> Result<MemTable, StoreError> {
        let (snapshot, past) = (view.snapshot(), self.past);
        for (id, growth) in self.growth {
            let (key, count) = (keys::count(id), read_count(snapshot, id)?.saturating_add_signed(-growth));
            past.insert(
                0,
                [Hashed { hash: past.hash(&key), key: &key, value: Some(&encode(snapshot.file(), &count)?) }],
            );
        }
        Ok(past)
    }
}

impl View {
    /// The tables at a revision, without the indexes that have entries. They have the names of that time; purged ones are
    /// missing. `reserve` is told how much memory the view takes as it grows, and lives as long as the view.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged. The inner failure: `compacted` if the history does not reach
    /// back far enough, `too_large` if too much has changed since, `forbidden` before the reader's right; that of `reserve`.
    pub fn at(
        &self,
        revision: u64,
        scope: &PastScope,
        reserve: impl Fn(usize) -> Result<(), Failure> + Send + Sync + 'static,
    ) -> Result<Result<View, Failure>, StoreError> {
        let mut rows = PastRows::new(self);
        let tables = self.tables_at(revision, scope, |table, _, row| {
            // The key of a row is made for the table that has the name now.
            if !scope.has_row(row.key) && self.is_current(table) {
                return Ok(Ok(()));
            }
            rows.add(row);
            Ok(rows.memory(revision).and_then(&reserve))
        })?;
        let TablesAt { readable, withheld } = match tables {
            Ok(tables) => tables,
            Err(failure) => return Ok(Err(failure)),
        };
        let past = rows.finish(self)?;
        let without_indexes = readable.into_values().map(|mut table| {
            let vector_indexes = table.vector_indexes().map(|(index, _)| index.clone()).collect();
            Arc::make_mut(&mut table).indexes = vector_indexes;
            table
        });
        Ok(Ok(self.with(revision, without_indexes, past, Arc::new(reserve)).withholding(withheld)))
    }

    fn is_current(&self, table: &Table) -> bool {
        self.snapshot().schemas.get(&table.name).is_some_and(|now| now.id == table.id)
    }

    /// Finds the tables of a scope that existed at a revision, and that the reader may see. `visit` gets each later
    /// change of their rows, with its revision. A scope of given tables is refused if one is withheld.
    pub(super) fn tables_at(
        &self,
        revision: u64,
        scope: &PastScope,
        mut visit: impl FnMut(&Table, u64, LoggedRow<'_>) -> Result<Result<(), Failure>, StoreError>,
    ) -> Result<Result<TablesAt, Failure>, StoreError> {
        let oldest = self.oldest();
        if revision < oldest {
            let message = format!("the history begins after revision {oldest}, and revision {revision} is older");
            return Ok(Err(Failure::new(Code::Compacted, message).hint("a backup may have it: ddb restore --table")));
        }
        let mut tables = self.schemas_at(revision, scope)?;
        let read: BTreeSet<u32> = tables.values().filter(|own| scope.has_rows(own)).map(|own| own.id).collect();
        let last_change = |table: &Arc<Table>| if self.is_current(table) { self.last_change(table) } else { u64::MAX };
        let end = tables.values().map(last_change).max().unwrap_or(0);
        let mut records = Records::new(self.snapshot(), revision)?;
        let (mut dropped, mut hidden) = (BTreeSet::new(), BTreeSet::new());
        let rights = self.readable_past()?;
        let stored = tables.values().filter(|table| table.view().is_none() && self.may_see(&table.name));
        let since: BTreeMap<u32, u64> = stored.map(|table| (table.id, rights.since(&table.name))).collect();
        while let Some(record) = records.next()?.filter(|record| record.head.revision <= end) {
            for change in record.iter(self.snapshot().file()) {
                let change = change?;
                let changed = match &change {
                    Logged::Row(row) => Some(row.table),
                    Logged::KeyChange { .. } => None,
                    Logged::Table { table, change, .. } => change.has_table().then_some(*table),
                };
                hidden.extend(changed.filter(|id| since.get(id) >= Some(&record.head.revision)));
                match change {
                    Logged::Row(row) if hidden.contains(&row.table) => {}
                    Logged::Row(row) => {
                        if let Some(table) = tables.get(&row.table).filter(|_| read.contains(&row.table))
                            && let Err(failure) = visit(table, record.head.revision, row)?
                        {
                            return Ok(Err(failure));
                        }
                    }
                    Logged::Table { table, change: TableChange::Dropped, .. } => _ = dropped.insert(table),
                    // It has been renamed, or has come back as it was dropped.
                    Logged::Table { table, .. } if dropped.contains(&table) => {}
                    Logged::Table { table, change: TableChange::Created | TableChange::Replaced, .. } => {
                        tables.remove(&table);
                    }
                    Logged::KeyChange { .. } | Logged::Table { .. } => {}
                }
            }
        }
        for id in dropped {
            if let Some(table) = tables.get(&id)
                && !self.is_current(table)
                && !self.may_read_past(table)?
            {
                tables.remove(&id);
            }
        }
        let withhold = |id| Some(WithheldTable { table: tables.remove(&id)?, since: *since.get(&id)? });
        let withheld: Vec<_> = hidden.into_iter().filter_map(withhold).collect();
        Ok(match withheld.first().filter(|_| !matches!(scope, PastScope::Named(_))) {
            Some(only) => Err(only.refusal()),
            None => Ok(TablesAt { readable: tables, withheld }),
        })
    }

    /// The live and the retained tables in a scope, with their schemas at a revision, or their first ones after it.
    pub(super) fn schemas_at(&self, revision: u64, scope: &PastScope) -> Result<BTreeMap<u32, Arc<Table>>, StoreError> {
        let (snapshot, mut tables) = (self.snapshot(), BTreeMap::new());
        let retained = retained_tables(snapshot)?.into_iter().filter(|(dropped_at, _)| *dropped_at > revision);
        let live = snapshot.schemas.values().filter(|table| !is_hidden(&table.name)).cloned();
        for last in live.chain(retained.map(|(_, table)| Arc::new(table))) {
            let earlier =
                if last.revision <= revision { None } else { schemas_after(snapshot, last.id, revision)?.next() };
            let then = earlier.transpose()?.map_or(last, Arc::new);
            tables.extend(scope.has_schema(&then.name).then_some((then.id, then)));
        }
        Ok(tables)
    }

    /// The same view with only these tables, overlaid with the earlier state of their rows.
    pub(super) fn with(
        &self,
        revision: u64,
        tables: impl Iterator<Item = Arc<Table>>,
        past: MemTable,
        reservation: Arc<dyn Send + Sync>,
    ) -> View {
        let snapshot = self.snapshot();
        let schemas = tables.map(|table| (table.name.clone(), table));
        let tip = Arc::new(CommitState { revision, ..CommitState::clone(&snapshot.tip) });
        let mut snapshot = crate::engine::Snapshot::clone(snapshot);
        (snapshot.past, snapshot.tip, snapshot.schemas) = (Some(Arc::new(past)), tip, schemas.collect());
        snapshot.summary.links = Arc::default();
        snapshot._past_reservation = Some(reservation);
        View::new(Arc::new(snapshot)).read_like(self)
    }
}
