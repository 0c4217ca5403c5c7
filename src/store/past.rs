//! The tables as of an earlier revision: the current tables, overlaid with the earlier state of rows that changed
//! since.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::model::{Code, Failure, Table, is_hidden};

use super::StoreError;
use super::changes::{Records, schema_at};
use super::engine::memtable::{Hashed, MemTable};
use super::tables::catalog::read_count;
use super::tables::change_record::{Logged, TableChange};
use super::tables::keys;
use super::tables::records::{CommitState, encode};
use super::view::View;

/// The most bytes of rows changed since then that a view of the past may hold.
const MOST_BYTES: usize = 128 << 20;

/// A row that has changed since: its earlier state, and whether it exists now.
struct Changed {
    before: Option<Vec<u8>>,
    is_there: bool,
}

impl View {
    /// The tables whose names are `wanted` at a revision, without indexes. Tables that were dropped since are missing.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged. The inner failure: `compacted` if the history does not reach
    /// back far enough, `too_large` if too much has changed since.
    pub fn at(&self, revision: u64, wanted: impl Fn(&str) -> bool) -> Result<Result<View, Failure>, StoreError> {
        let oldest = self.history().map_or(self.revision(), |history| history.oldest);
        if revision < oldest {
            let message = format!("the history begins after revision {oldest}, and revision {revision} is older");
            return Ok(Err(Failure::new(Code::Compacted, message).hint("a backup may have it: ddb restore --table")));
        }
        let snapshot = self.snapshot();
        let tables = snapshot.schemas.values().filter(|table| !is_hidden(&table.name) && wanted(&table.name));
        let mut tables: BTreeMap<u32, Arc<Table>> = tables.map(|table| (table.id, table.clone())).collect();
        let (mut rows, mut bytes) = (BTreeMap::<Vec<u8>, Changed>::new(), 0);
        let mut later = BTreeSet::new();
        let (mut records, file) = (Records::new(snapshot, revision)?, snapshot.file());
        while let Some(record) = records.next()? {
            record.for_each(file, |change| {
                match change {
                    Logged::Row(row) if tables.contains_key(&row.table) => {
                        let place = [keys::rows(row.table).as_slice(), row.key].concat();
                        let is_there = row.after.is_some();
                        match rows.get_mut(&place) {
                            Some(known) => known.is_there = is_there,
                            None => {
                                bytes += place.len() + row.before.map_or(0, <[u8]>::len);
                                let before = row.before.map(<[u8]>::to_vec);
                                rows.insert(place, Changed { before, is_there });
                            }
                        }
                    }
                    Logged::Table { table, change: TableChange::Created | TableChange::Replaced, .. } => {
                        later.insert(table);
                    }
                    _ => {}
                }
                Ok(())
            })?;
            if bytes > MOST_BYTES {
                let message = format!("more than {MOST_BYTES} bytes of rows have changed since revision {revision}");
                return Ok(Err(Failure::new(Code::TooLarge, message).hint("ask for a later moment")));
            }
        }
        tables.retain(|id, _| !later.contains(id));
        self.with(revision, &tables, rows).map(Ok)
    }

    /// The same view with only these tables, overlaid with the earlier state of these rows.
    fn with(
        &self,
        revision: u64,
        tables: &BTreeMap<u32, Arc<Table>>,
        rows: BTreeMap<Vec<u8>, Changed>,
    ) -> Result<View, StoreError> {
        let snapshot = self.snapshot();
        let past = snapshot.active.sibling();
        let hashed = |key: Vec<u8>, value| Hashed { hash: past.hash(&key), key, value };
        let (mut schemas, mut changes) = (BTreeMap::new(), Vec::with_capacity(rows.len()));
        let mut counts: BTreeMap<u32, u64> = BTreeMap::new();
        for id in tables.keys() {
            counts.insert(*id, read_count(snapshot, *id)?);
            let mut table = Table::clone(&*schema_at(snapshot, *id, revision)?);
            table.indexes.clear();
            schemas.insert(table.name.clone(), Arc::new(table));
        }
        for (place, Changed { before, is_there }) in rows {
            let count = keys::table_id(&place).and_then(|id| counts.get_mut(&id));
            let Some(count) = count else { continue };
            *count = (*count + u64::from(before.is_some())).saturating_sub(u64::from(is_there));
            changes.push(hashed(place, before));
        }
        for (id, count) in counts {
            changes.push(hashed(keys::count(id), Some(encode(snapshot.file(), &count)?)));
        }
        past.insert(0, changes);
        let tip = Arc::new(CommitState { revision, ..CommitState::clone(&snapshot.tip) });
        let mut snapshot = super::engine::snapshot::Snapshot::clone(snapshot);
        (snapshot.past, snapshot.tip, snapshot.schemas) =
            (Some(Arc::<MemTable>::new(past)), tip, schemas.into_iter().collect());
        Ok(View::new(Arc::new(snapshot)).read_like(self))
    }
}
