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
use crate::read::View;
use crate::tables::{CommitState, Logged, TableChange, encode, keys, read_count};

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
    /// The tables whose names are among these words, in lower case. The others are there with their schemas.
    Named(BTreeSet<String>),
}

impl PastScope {
    fn has_schema(&self, table: &str) -> bool {
        match self {
            PastScope::Row(name, _) | PastScope::Table(name) => name == table,
            PastScope::Named(_) => true,
        }
    }

    fn has_rows(&self, table: &str) -> bool {
        let is_word = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
        match self {
            PastScope::Named(words) if table.bytes().all(is_word) => words.contains(&table.to_ascii_lowercase()),
            _ => self.has_schema(table),
        }
    }

    fn has_row(&self, key: &[u8]) -> bool {
        !matches!(self, PastScope::Row(_, wanted) if wanted.0 != key)
    }
}

impl View {
    /// The tables at a revision, without indexes. They have the names of that time; purged ones are missing. `reserve` is told how much
    /// memory the view takes as it grows, and lives as long as the view.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged. The inner failure: `compacted` if the history does not reach
    /// back far enough, `too_large` if too much has changed since; that of `reserve`.
    pub fn at(
        &self,
        revision: u64,
        scope: &PastScope,
        reserve: impl Fn(usize) -> Result<(), Failure> + Send + Sync + 'static,
    ) -> Result<Result<View, Failure>, StoreError> {
        let oldest = self.oldest();
        if revision < oldest {
            let message = format!("the history begins after revision {oldest}, and revision {revision} is older");
            return Ok(Err(Failure::new(Code::Compacted, message).hint("a backup may have it: ddb restore --table")));
        }
        let snapshot = self.snapshot();
        let mut tables = self.schemas_at(revision, scope)?;
        let read = tables.values().filter(|table| scope.has_rows(&table.name));
        // How many rows each table has gained since.
        let mut growth: BTreeMap<u32, i64> = read.map(|table| (table.id, 0)).collect();
        let (past, mut rows, mut bytes) = (snapshot.active.sibling(), 0, 0);
        let (mut records, file) = (Records::new(snapshot, revision)?, snapshot.file());
        // The revision at which each table lost its name.
        let mut dropped = BTreeMap::new();
        // The key of a row is made for the table that has the name now.
        let is_current = |table: &Arc<Table>| snapshot.schemas.get(&table.name).is_some_and(|now| now.id == table.id);
        let needs_all_rows = !tables.values().all(is_current);
        while let Some(record) = records.next()? {
            record.for_each(file, |change| {
                match change {
                    Logged::Row(row) if needs_all_rows || scope.has_row(row.key) => {
                        let Some(growth) = growth.get_mut(&row.table) else { return Ok(()) };
                        *growth += i64::from(row.after.is_some()) - i64::from(row.before.is_some());
                        let key = [keys::rows(row.table).as_slice(), row.key].concat();
                        let hash = past.hash(&key);
                        // The first change has the row as it was.
                        if past.look(hash, &key, 0, |_| ()).is_none() {
                            (rows, bytes) = (rows + 1, bytes + key.len() + row.before.map_or(0, <[u8]>::len));
                            past.insert(0, [Hashed { hash, key, value: row.before.map(<[u8]>::to_vec) }]);
                        }
                    }
                    Logged::Table { table, change: TableChange::Dropped, .. } => {
                        _ = dropped.entry(table).or_insert(record.head.revision)
                    }
                    // It has been renamed, or has come back as it was dropped.
                    Logged::Table { table, .. } if dropped.contains_key(&table) => {}
                    Logged::Table { table, change: TableChange::Created | TableChange::Replaced, .. } => {
                        tables.remove(&table);
                        growth.remove(&table);
                    }
                    _ => {}
                }
                Ok(())
            })?;
            if bytes > MOST_BYTES {
                let message = format!("more than {MOST_BYTES} bytes of rows have changed since revision {revision}");
                return Ok(Err(Failure::new(Code::TooLarge, message).hint("ask for a later moment")));
            }
            if let Err(failure) = reserve(bytes + rows * BYTES_PER_ROW) {
                return Ok(Err(failure));
            }
        }
        for (id, dropped_at) in dropped {
            if let Some(table) = tables.get(&id)
                && !is_current(table)
                && !self.may_read_dropped(table, dropped_at)?
            {
                tables.remove(&id);
            }
        }
        for (id, growth) in growth {
            let (key, count) = (keys::count(id), read_count(snapshot, id)?.saturating_add_signed(-growth));
            past.insert(0, [Hashed { hash: past.hash(&key), key, value: Some(encode(file, &count)?) }]);
        }
        Ok(Ok(self.with(revision, &tables, past, Arc::new(reserve))))
    }

    /// The live and the retained tables in a scope, with their schemas at a revision, or their first ones after it.
    fn schemas_at(&self, revision: u64, scope: &PastScope) -> Result<BTreeMap<u32, Arc<Table>>, StoreError> {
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
    fn with(
        &self,
        revision: u64,
        tables: &BTreeMap<u32, Arc<Table>>,
        past: MemTable,
        reservation: Arc<dyn Send + Sync>,
    ) -> View {
        let (snapshot, mut schemas) = (self.snapshot(), BTreeMap::new());
        for then in tables.values() {
            let mut table = Table::clone(then);
            table.indexes.clear();
            schemas.insert(table.name.clone(), Arc::new(table));
        }
        let tip = Arc::new(CommitState { revision, ..CommitState::clone(&snapshot.tip) });
        let mut snapshot = crate::engine::Snapshot::clone(snapshot);
        (snapshot.past, snapshot.tip, snapshot.schemas) = (Some(Arc::new(past)), tip, schemas.into_iter().collect());
        snapshot._past_reservation = Some(reservation);
        View::new(Arc::new(snapshot)).read_like(self)
    }
}
