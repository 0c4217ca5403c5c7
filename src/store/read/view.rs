//! Views: reading the tables at one revision.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use xxhash_rust::xxh3::Xxh3;

use ddb_model::{
    Answer, Failure, History, Index, IndexPlan, IndexState, KeyRange, Need, Reason, Refusal, Restoring, Row, RowKey,
    StagedSteps, Table, TableRight, Walk, Write, hidden_name, hidden_parts, is_hidden,
};

use ddb_mutants::{Mutant, on};

use super::cursor::RowCursor;
use super::reader::RowReader;
use super::viewer::Viewer;
use crate::StoreError;
use crate::engine::{Chunk, Merge, Snapshot};
use crate::tables::{
    Batch, Catalog, ExistingKeyCache, IndexScan, Progress, RaftMetadata, ReverseIndexScan, RowRecord, apply_write,
    decode, idempotency, keys, limits, read_checksum, read_count, take,
};
use crate::transfer::{Export, ReplicatedPairs};

/// The number of rows from which the size of a table is estimated.
const SAMPLE: usize = 1_000;

/// The tables at one batch; it never changes. Clones are cheap.
///
/// Data that a view can see is not freed, so do not keep one longer than necessary.
#[derive(Clone)]
pub struct View {
    snapshot: Arc<Snapshot>,
    /// The reader; `None` if it may read everything.
    pub(crate) viewer: Option<Arc<Viewer>>,
}

/// A hash of everything that replicas have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Digest {
    /// 128 bits over schemas, rows, counters and idempotency records.
    pub hash: u128,
    /// The number of tables hashed.
    pub tables: u64,
    /// The number of their rows.
    pub rows: u64,
}

impl View {
    pub(crate) fn new(snapshot: Arc<Snapshot>) -> View {
        View { snapshot, viewer: None }
    }

    pub(crate) fn snapshot(&self) -> &Arc<Snapshot> {
        &self.snapshot
    }

    /// The revision of the last write that it reflects.
    pub fn revision(&self) -> u64 {
        self.snapshot.tip.revision
    }

    /// The edition that the next write is applied with.
    pub fn edition(&self) -> u32 {
        self.snapshot.tip.edition.0
    }

    /// The cluster's members as JSON, with their version; version 0 if none are stored.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn members(&self) -> Result<(u64, String), StoreError> {
        let kept = self.snapshot.look(&keys::members(), |record| decode(self.snapshot.file(), record))?;
        Ok(kept.unwrap_or_default())
    }

    /// The continuous archives, by id.
    pub fn archive_slots(&self) -> Result<std::collections::BTreeMap<u32, ddb_model::ArchiveSlot>, StoreError> {
        Ok(self.snapshot.look(&keys::archives(), |record| decode(self.snapshot.file(), record))?.unwrap_or_default())
    }

    /// The running checksum of all writes since edition 3 began; `None` before it.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn checksum(&self) -> Result<Option<u64>, StoreError> {
        read_checksum(&self.snapshot)
    }

    /// How far the history of changes reaches back; `None` before the edition that has one.
    pub fn history(&self) -> Option<History> {
        self.snapshot.tip.history
    }

    /// The Raft metadata of the last batch that it reflects.
    pub fn marks(&self) -> RaftMetadata {
        self.snapshot.tip.marks.clone()
    }

    /// The table of that name, to be read.
    ///
    /// # Errors
    /// `table_not_found`; without the right always `forbidden`, even if there is no such table.
    pub fn table(&self, name: &str) -> Result<Arc<Table>, Failure> {
        self.table_to(TableRight::Read, name)
    }

    /// The table of that name, if the reader has this right.
    ///
    /// # Errors
    /// As `table`.
    pub fn table_to(&self, right: TableRight, name: &str) -> Result<Arc<Table>, Failure> {
        self.check(Need::Table(right, name))?;
        let schemas = &self.snapshot.schemas;
        let table = schemas.get(name).filter(|_| !is_hidden(name)).cloned();
        if table.as_ref().is_some_and(|table| table.view().is_some()) {
            return Err(Refusal::from(Reason::IsView { view: name.into() }).into());
        }
        let known = || schemas.keys().map(String::as_str).filter(|known| self.may_see(known));
        table.ok_or_else(|| {
            self.refusal_if_withheld(name).unwrap_or_else(|| limits::table_not_found(name, known()).into())
        })
    }

    /// The answer that `write` would get at `now_ms`, without applying it.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn dry_run_write(&self, write: &Write, now_ms: u64) -> Result<Answer, StoreError> {
        if let Some(Err(refused)) = self.viewer.as_ref().map(|viewer| viewer.check_write(write)) {
            return Ok(Err(refused));
        }
        let (mut catalog, mut known) = (Catalog::load(&self.snapshot)?, ExistingKeyCache::default());
        catalog.asks = self.viewer.as_ref().and_then(|viewer| viewer.principal());
        catalog.counters.now_ms = now_ms;
        let outcome = apply_write(&mut catalog, &mut Batch::new(&self.snapshot, &mut known, 0), write)?;
        Ok(outcome.map_err(|refusal| catalog.failure(&refusal)))
    }

    /// The revision of the write with this idempotency key, if it is still remembered.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn revision_under(&self, key: &str) -> Result<Option<u64>, StoreError> {
        let stored = self.stored_answers([key.to_string()])?.pop();
        Ok(stored.and_then(|(_, answer)| answer.ok()).map(|applied| applied.revision))
    }

    /// The digests and answers under these idempotency keys, up to the first key without one.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn stored_answers(&self, keys: impl IntoIterator<Item = String>) -> Result<Vec<(u128, Answer)>, StoreError> {
        let (mut catalog, mut known) = (Catalog::load(&self.snapshot)?, ExistingKeyCache::default());
        catalog.asks = self.viewer.as_ref().and_then(|viewer| viewer.principal());
        let batch = Batch::new(&self.snapshot, &mut known, 0);
        keys.into_iter().map_while(|key| idempotency::stored(&catalog, &batch, &key).transpose()).collect()
    }

    /// The digest under each of these idempotency keys, if it has an answer.
    pub fn stored_digests(&self, keys: impl IntoIterator<Item = String>) -> Result<Vec<Option<u128>>, StoreError> {
        let (mut catalog, mut known) = (Catalog::without_tables(&self.snapshot)?, ExistingKeyCache::default());
        catalog.asks = self.viewer.as_ref().and_then(|viewer| viewer.principal());
        let batch = Batch::new(&self.snapshot, &mut known, 0);
        keys.into_iter().map(|key| Ok(idempotency::stored(&catalog, &batch, &key)?.map(|(digest, _)| digest))).collect()
    }

    /// The hidden table that an import fills, with its number of rows.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn filled(&self, restore: &str, table: &str) -> Result<Option<(Arc<Table>, u64)>, StoreError> {
        let copy = self.snapshot.schemas.get(&hidden_name(restore, table));
        copy.map(|copy| self.rows(copy).map(|rows| (copy.clone(), rows))).transpose()
    }

    /// All tables with their numbers of rows, by name.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn tables(&self) -> Result<Vec<(Arc<Table>, u64)>, StoreError> {
        self.shown().map(|table| self.rows(table).map(|rows| (table.clone(), rows))).collect()
    }

    /// The visible tables: all except those of restores in progress.
    pub fn shown(&self) -> impl Iterator<Item = &Arc<Table>> {
        let shown = self.snapshot.schemas.values().filter(|table| !is_hidden(&table.name) || on(Mutant::SeenTooEarly));
        shown.filter(|table| table.view().is_none() && self.may_see(&table.name))
    }

    /// The restores in progress.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn restores(&self) -> Result<Vec<Restoring>, StoreError> {
        let mut found: Vec<Restoring> = Vec::new();
        // Names are sorted, so the tables of a restore are adjacent.
        for table in self.snapshot.schemas.values() {
            let Some((restore, _)) = hidden_parts(&table.name) else { continue };
            let done = 1 + self.rows(table)?;
            match found.last_mut().filter(|last| last.restore == restore) {
                Some(last) => last.done += done,
                None => found.push(Restoring { restore: restore.into(), done }),
            }
        }
        Ok(found)
    }

    /// The tables whose rows expire.
    pub fn expiring(&self) -> Vec<Arc<Table>> {
        self.shown().filter(|table| table.ttl.is_some()).cloned().collect()
    }

    /// The number of tables.
    pub fn table_count(&self) -> usize {
        self.shown().count()
    }

    /// The number of rows in a table.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn rows(&self, table: &Table) -> Result<u64, StoreError> {
        read_count(&self.snapshot, table.id)
    }

    /// The row with this key.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn row(&self, table: &Table, key: &RowKey) -> Result<Option<Row>, StoreError> {
        self.snapshot.look(&keys::row(table.id, key), |record| decode_row(self.snapshot.file(), table, key, record))
    }

    /// The rows with these keys, some of which are close together. They are read on demand.
    pub fn rows_under<K>(&self, table: &Arc<Table>, keys: K) -> RowReader<K>
    where
        K: Iterator<Item = Result<RowKey, StoreError>>,
    {
        RowReader::new(self.snapshot.clone(), table.clone(), keys)
    }

    /// A cursor over the table's rows, which decodes single values.
    pub fn cursor(&self, table: &Arc<Table>) -> RowCursor {
        if let Some(viewer) = &self.viewer {
            viewer.reads(&table.name);
        }
        RowCursor::new(self.snapshot.clone(), table.clone())
    }

    /// The table's rows in key order, after `after` if it is given. They are read on demand.
    pub fn scan(&self, table: &Arc<Table>, after: Option<&RowKey>) -> Scan {
        let all = KeyRange::default();
        self.range(table, &after.map_or(all.clone(), |after| all.after(after)))
    }

    /// The table's rows with keys in `range`, in key order. They are read on demand.
    pub fn range(&self, table: &Arc<Table>, range: &KeyRange) -> Scan {
        let (from, to) = bounds(&keys::rows(table.id), range);
        self.rows_of(table, self.snapshot.range(from, to))
    }

    /// As `range`, in reverse order.
    pub fn range_back(&self, table: &Arc<Table>, range: &KeyRange) -> Scan {
        let (from, to) = bounds(&keys::rows(table.id), range);
        self.rows_of(table, self.snapshot.range_back(from, to))
    }

    fn rows_of(&self, table: &Arc<Table>, pairs: Result<Merge, StoreError>) -> Scan {
        let (pairs, error) = pairs.map_or_else(|error| (None, Some(error)), |pairs| (Some(pairs), None));
        Scan { table: table.clone(), file: self.snapshot.file().to_string(), pairs, error }
    }

    /// The row keys in ranges of an index, in its order; the ranges must not overlap. They are read on demand, and a
    /// `RowReader` reads the rows.
    pub fn index_scan(&self, table: &Table, index: &Index, ranges: &[KeyRange]) -> IndexScan {
        let prefix = keys::index(table.id, index.id);
        let ranges = ranges.iter().map(|range| bounds(&prefix, range)).collect();
        IndexScan::new(self.snapshot.clone(), ranges)
    }

    /// The row keys that an index plan yields, in its direction.
    pub fn walk(&self, table: &Table, by: &IndexPlan) -> Box<dyn Iterator<Item = Result<RowKey, StoreError>> + Send> {
        let index = &table.indexes[by.index];
        if by.walk == Walk::Forward {
            return Box::new(self.index_scan(table, index, &by.ranges));
        }
        let prefix = keys::index(table.id, index.id);
        let stretches = by.ranges.iter().map(|range| bounds(&prefix, range)).collect();
        Box::new(ReverseIndexScan::new(self.snapshot.clone(), stretches, by.walk == Walk::BackwardByValues))
    }

    /// The approximate size of the table's `rows` rows with their keys, estimated from the first ones.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn bytes(&self, table: &Table, rows: u64) -> Result<u64, StoreError> {
        let prefix = keys::rows(table.id);
        let (mut sampled, mut bytes) = (0, 0);
        for pair in self.snapshot.range(prefix.clone(), keys::end(&prefix))?.take(SAMPLE) {
            let (key, record) = pair?;
            sampled += 1;
            bytes += (key.len() + record.len()) as u64;
        }
        Ok((bytes * rows).checked_div(sampled).unwrap_or(0))
    }

    /// The exact size of the table's rows and of the entries of each index, with their keys. It reads all of them.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn size(&self, table: &Table) -> Result<TableSize, StoreError> {
        let bytes = |prefix: Vec<u8>| {
            self.snapshot.range(prefix.clone(), keys::end(&prefix))?.try_fold(0, |bytes, pair| {
                ddb_world::throttle();
                pair.map(|(key, value)| bytes + (key.len() + value.len()) as u64)
            })
        };
        let index = |index: &Index| Ok((index.id, bytes(keys::index(table.id, index.id))?));
        let indexes = table.indexes.iter().map(index).collect::<Result<_, StoreError>>()?;
        Ok(TableSize { rows: bytes(keys::rows(table.id))?, indexes })
    }

    /// The indexes being built and the tables whose column types change, with their progress.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn builds(&self) -> Result<Vec<Build>, StoreError> {
        let mut builds = Vec::new();
        let progress = |record: &[u8]| decode::<Progress>(self.snapshot.file(), record);
        for table in self.shown() {
            for index in table.indexes.iter().filter(|index| index.state == IndexState::Building) {
                if let Some(Progress { rows, .. }) = self.snapshot.look(&keys::build(table.id, index.id), progress)? {
                    builds.push(Build { table: table.name.clone(), index: Some(index.name.clone()), rows });
                }
            }
            if table.is_checking_rows() {
                let rows = self.snapshot.look(&keys::types(table.id), progress)?.map_or(0, |progress| progress.rows);
                builds.push(Build { table: table.name.clone(), index: None, rows });
            }
        }
        Ok(builds)
    }

    /// Hashes everything that replicas have in common; equal for replicas that applied the same writes.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn digest(&self) -> Result<Digest, StoreError> {
        let mut hasher = Xxh3::new();
        let mut digest = Digest { hash: 0, tables: 0, rows: 0 };
        // These belong to the caller, and may differ between replicas that applied the same writes.
        let own = [keys::format(), keys::applied(), keys::membership()];
        let live: BTreeSet<_> = self.snapshot.schemas.values().map(|table| Some(table.id)).collect();
        for pair in ReplicatedPairs::new(&self.snapshot)? {
            let (key, value) = pair?;
            ddb_world::throttle();
            if own.contains(&key) {
                continue;
            }
            match key.first() {
                Some(&keys::TABLE) => digest.tables += 1,
                Some(&keys::ROW) if live.contains(&keys::table_id(&key)) => digest.rows += 1,
                _ => {}
            }
            if key.first() == Some(&keys::CHANGE) {
                self.hash_changes(&mut hasher, &key, value)?;
                continue;
            }
            for part in [&key, &value] {
                hasher.update(&(part.len() as u64).to_le_bytes());
                hasher.update(part);
            }
        }
        digest.hash = hasher.digest128();
        Ok(digest)
    }

    /// Hashes the records of a chunk of the change log. Replicas may divide the log into different chunks.
    fn hash_changes(&self, hasher: &mut Xxh3, key: &[u8], value: Vec<u8>) -> Result<(), StoreError> {
        let (file, oldest) = (self.snapshot.file(), self.history().map_or(0, |history| history.oldest));
        let chunk = Chunk::read(file, key, value)?;
        let mut records = &*chunk.records;
        while let Some(record) = take(file, &mut records)? {
            if record.head.revision > oldest {
                hasher.update(record.bytes);
            }
        }
        Ok(())
    }

    /// A whole copy as a stream of chunks, about 256 KiB each, for a `Receiver`.
    pub fn export(self) -> Export {
        Export::new(self.snapshot)
    }

    /// Schemas and rows of these tables, and perhaps all users and tokens, as a stream of frames of about 256 KiB, for
    /// `Contents`.
    pub fn contents(&self, tables: &[Arc<Table>], users: bool) -> Export {
        Export::of(ReplicatedPairs::only(&self.snapshot, tables, users))
    }
}

/// The bounds of a range whose keys all begin with `prefix`.
pub(crate) fn bounds(prefix: &[u8], range: &KeyRange) -> (Vec<u8>, Vec<u8>) {
    let to = range.to.as_ref().map_or_else(|| keys::end_of_part(prefix), |to| [prefix, to].concat());
    ([prefix, &range.from].concat(), to)
}

/// The size of a table in bytes, without the file's own overhead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableSize {
    /// Its rows.
    pub rows: u64,
    /// Its indexes, by id.
    pub indexes: BTreeMap<u32, u64>,
}

/// An index being built, or a table whose column types change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Build {
    /// The table's name.
    pub table: String,
    /// The index's name; `None` if types change.
    pub index: Option<String>,
    /// How many of the table's rows were added or checked.
    pub rows: u64,
}

/// An iterator over the rows of a table in a view.
pub struct Scan {
    table: Arc<Table>,
    file: String,
    pairs: Option<Merge>,
    error: Option<StoreError>,
}

impl Iterator for Scan {
    type Item = Result<(RowKey, Row), StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        if let Some(error) = self.error.take() {
            return Some(Err(error));
        }
        let pairs = self.pairs.as_mut()?;
        match pairs.advance() {
            Ok(false) => None,
            Ok(true) => {
                let key = keys::row_key(pairs.key());
                Some(decode_row(&self.file, &self.table, &key, pairs.value()).map(|row| (key, row)))
            }
            Err(error) => Some(Err(error)),
        }
    }
}

pub(crate) fn decode_row(file: &str, table: &Table, key: &RowKey, record: &[u8]) -> Result<Row, StoreError> {
    RowRecord::read(file, table, record).map(|record| record.into_row(table, key))
}

impl View {
    /// The memory that it keeps of a large transaction which was not in the file yet.
    pub fn large_bytes(&self) -> usize {
        self.snapshot().large_bytes()
    }

    /// Whether it has pieces of a large transaction.
    pub fn has_pieces(&self) -> bool {
        self.snapshot().schemas.keys().any(|name| StagedSteps::is_table(name))
    }
}
