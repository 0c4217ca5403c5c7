//! Reads the change log in a view: the changes of each revision, with the columns that the tables had at the time.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use crate::model::{Changed, RevisionChanges, Row, RowChange, RowKey, SchemaChange, Table, is_hidden};

use super::StoreError;
use super::engine::change_log::{Chunk, ChunkScan};
use super::engine::snapshot::Snapshot;
use super::tables::change_record::{Logged, LoggedRow, Record, TableChange, take};
use super::tables::keys;
use super::tables::records::{RowRecord, decode_table};
use super::view::View;

/// The extent of the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogSize {
    /// When its first change was written, in milliseconds since 1970; `None` if it is empty.
    pub since_ms: Option<u64>,
    /// The size of its changes in bytes.
    pub bytes: u64,
}

impl View {
    /// The changes of the revisions after `after` in tables whose names are `wanted`, in order. Revisions without such
    /// changes are included, without changes. They are read lazily.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn changes(&self, after: u64, wanted: impl Fn(&str) -> bool + Send + 'static) -> Result<Changes, StoreError> {
        let records = Records::new(self.snapshot(), after)?;
        Ok(Changes { records, schemas: Schemas::new(self.snapshot()), wanted: Box::new(wanted) })
    }

    /// The extent of the history.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn history_size(&self) -> Result<LogSize, StoreError> {
        let oldest = self.history().map_or(0, |history| history.oldest);
        let mut records = Records::new(self.snapshot(), oldest)?;
        let since_ms = records.next()?.map(|record| record.head.at_ms);
        let first = records.place;
        Ok(LogSize { since_ms, bytes: self.snapshot().log.end() - first.min(self.snapshot().log.end()) })
    }

    /// When a revision was written, in milliseconds since 1970; `None` if the history does not have it.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn time_of(&self, revision: u64) -> Result<Option<u64>, StoreError> {
        let oldest = self.history().map_or(self.revision(), |history| history.oldest);
        let Some(before) = revision.checked_sub(1).filter(|before| *before >= oldest) else { return Ok(None) };
        let mut records = Records::new(self.snapshot(), before)?;
        let found = records.next()?.map(|record| (record.head.revision, record.head.at_ms));
        Ok(found.filter(|(found, _)| *found == revision).map(|(_, at_ms)| at_ms))
    }

    /// The last revision written up to the time `at_ms`; `None` if that is before the history.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn revision_at(&self, at_ms: u64) -> Result<Option<u64>, StoreError> {
        let Some(history) = self.history() else { return Ok(None) };
        let found = self.last_record(|time, _| time <= at_ms)?;
        Ok(found.or((history.oldest == 0).then_some(0)))
    }

    /// The last revision whose records are followed by more than `bytes` bytes of history; `None` if there is none.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn revision_before_last(&self, bytes: u64) -> Result<Option<u64>, StoreError> {
        let end = self.snapshot().log.end();
        self.last_record(|_, place| end.saturating_sub(place) > bytes)
    }

    /// The revision of the last record for which `holds` returns true, given its time and its position in the log. It
    /// must be true for all records up to one, and false for all later ones.
    fn last_record(&self, holds: impl Fn(u64, u64) -> bool) -> Result<Option<u64>, StoreError> {
        let oldest = self.history().map_or(0, |history| history.oldest);
        // A binary search over revisions, because records are found by them.
        let (mut low, mut high) = (oldest, self.revision());
        let mut found = None;
        while low < high {
            let middle = low + (high - low) / 2;
            let mut records = Records::new(self.snapshot(), middle)?;
            let next = records.next()?.map(|record| (record.head.revision, record.head.at_ms));
            match next.filter(|(_, at_ms)| holds(*at_ms, records.place)) {
                Some((revision, _)) => (found, low) = (Some(revision), revision),
                None => high = middle,
            }
        }
        Ok(found)
    }
}

/// The records after a revision, in order.
pub(super) struct Records {
    chunks: ChunkScan,
    after: u64,
    file: String,
    /// The unread part of a chunk.
    rest: Bytes,
    /// The last record that was read.
    record: Bytes,
    /// The position of that record in the log.
    place: u64,
    /// The position of the end of `rest`.
    end: u64,
}

impl Records {
    pub(super) fn new(snapshot: &Arc<Snapshot>, after: u64) -> Result<Records, StoreError> {
        let chunks = snapshot.log_since(after.saturating_add(1))?;
        let (file, end) = (snapshot.file().to_string(), snapshot.log.end());
        Ok(Records { chunks, after, file, rest: Bytes::new(), record: Bytes::new(), place: end, end })
    }

    pub(super) fn next(&mut self) -> Result<Option<Record<'_>>, StoreError> {
        let length = loop {
            let mut rest = &*self.rest;
            let Some(record) = take(&self.file, &mut rest)? else {
                let Some(Chunk { offset, records, .. }) = self.chunks.next().transpose()? else { return Ok(None) };
                (self.end, self.rest) = (offset + records.len() as u64, records);
                continue;
            };
            let length = record.bytes.len();
            if record.head.revision > self.after {
                break length;
            }
            drop(self.rest.split_to(length));
        };
        self.place = self.end - self.rest.len() as u64;
        self.record = self.rest.split_to(length);
        take(&self.file, &mut &*self.record)
    }
}

/// The schemas of tables, collected while the log is read.
struct Schemas {
    snapshot: Arc<Snapshot>,
    known: BTreeMap<u32, Arc<Table>>,
}

impl Schemas {
    fn new(snapshot: &Arc<Snapshot>) -> Schemas {
        Schemas { snapshot: snapshot.clone(), known: BTreeMap::new() }
    }

    /// The schema of a table at a revision. Revisions must increase from call to call, and all changes of schemas be
    /// passed on.
    fn at(&mut self, id: u32, revision: u64) -> Result<Arc<Table>, StoreError> {
        if let Some(table) = self.known.get(&id) {
            return Ok(table.clone());
        }
        let table = schema_at(&self.snapshot, id, revision)?;
        self.known.insert(id, table.clone());
        Ok(table)
    }
}

/// The schema of a table at a revision.
pub(super) fn schema_at(snapshot: &Snapshot, id: u32, revision: u64) -> Result<Arc<Table>, StoreError> {
    let now = snapshot.schemas.values().find(|table| table.id == id && !is_hidden(&table.name));
    if let Some(now) = now.filter(|table| table.revision <= revision) {
        return Ok(now.clone());
    }
    let end = keys::end(&keys::schema(id, u64::MAX)[..5]);
    match snapshot.range(keys::schema(id, revision.saturating_add(1)), end)?.next() {
        Some(pair) => Ok(Arc::new(decode_table(snapshot.file(), &pair?.1)?)),
        None => now.cloned().ok_or_else(|| {
            StoreError::damaged(snapshot.file(), format!("the history has rows of table {id}, and not its columns"))
        }),
    }
}

/// The changes of consecutive revisions.
pub struct Changes {
    records: Records,
    schemas: Schemas,
    wanted: Box<dyn Fn(&str) -> bool + Send>,
}

impl Changes {
    fn read(&mut self) -> Result<Option<RevisionChanges>, StoreError> {
        let Changes { records, schemas, wanted } = self;
        let file = records.file.clone();
        let Some(record) = records.next()? else { return Ok(None) };
        let head = record.head;
        let mut changes = Vec::new();
        for change in in_feed_order(&file, &record)? {
            match change {
                Logged::Row(row) => {
                    // Changes of the schema within this revision follow in their turn.
                    let table = schemas.at(row.table, head.revision - 1)?;
                    // A row that only existed within the write is left out.
                    if wanted(&table.name) && (row.before.is_some() || row.after.is_some()) {
                        changes.push(Changed::Row(row_change(&file, table, row)?));
                    }
                }
                Logged::Table { table: id, change, schema } => {
                    let table = Arc::new(decode_table(&file, schema)?);
                    schemas.known.insert(id, table.clone());
                    let change = match change {
                        TableChange::Created => SchemaChange::Created,
                        TableChange::Altered => SchemaChange::Altered,
                        TableChange::Dropped => SchemaChange::Dropped,
                        TableChange::Replaced => SchemaChange::Replaced,
                        TableChange::Kept => continue,
                    };
                    if wanted(&table.name) {
                        changes.push(Changed::Schema(table, change));
                    }
                }
            }
        }
        let (revision, at_ms, command, by) = (head.revision, head.at_ms, head.command, head.by.to_string());
        Ok(Some(RevisionChanges { revision, at_ms, command, by, changes }))
    }
}

/// The changes of a record, each row at a place where the schema has all its columns. A record has a row once, at its
/// first change and with its last values, which may be in a column that the transaction added in between.
fn in_feed_order<'r>(file: &str, record: &Record<'r>) -> Result<Vec<Logged<'r>>, StoreError> {
    let (mut changes, mut widened_at) = (Vec::new(), BTreeMap::new());
    record.for_each(file, |change| {
        if let Logged::Table { table, change: TableChange::Altered, schema } = change
            && decode_table(file, schema)?.columns.iter().any(|column| column.since == record.head.revision)
        {
            widened_at.insert(table, changes.len());
        }
        changes.push(change);
        Ok(())
    })?;
    if widened_at.is_empty() {
        return Ok(changes);
    }
    let mut numbered: Vec<_> = changes.into_iter().enumerate().collect();
    numbered.sort_by_key(|(position, change)| match change {
        Logged::Row(row) if row.after.is_some() => {
            (widened_at.get(&row.table).map_or(*position, |at| *at.max(position)), true)
        }
        Logged::Row(_) | Logged::Table { .. } => (*position, false),
    });
    Ok(numbered.into_iter().map(|(_, change)| change).collect())
}

fn row_change(file: &str, table: Arc<Table>, row: LoggedRow<'_>) -> Result<RowChange, StoreError> {
    let key = RowKey(row.key.to_vec());
    let image = |record: Option<&[u8]>| -> Result<Option<Row>, StoreError> {
        let read = |record| RowRecord::read(file, &table, record).map(|row| row.into_row(&table, &key));
        record.map(read).transpose()
    };
    let (before, after) = (image(row.before)?, image(row.after)?);
    Ok(RowChange { id: key.id(&table), before, after, expired: row.expired, table })
}

impl Iterator for Changes {
    type Item = Result<RevisionChanges, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().transpose()
    }
}
