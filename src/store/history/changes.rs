//! Reads the change log in a view: the changes of each revision, with the columns that the tables had at the time.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use ddb_model::{Changed, RevisionChanges, Row, RowChange, RowKey, SchemaChange, Table, Value};

use super::past_schemas::Schemas;
use crate::StoreError;
use crate::engine::{Chunk, ChunkScan, Snapshot};
use crate::read::View;
use crate::tables::{Head, Logged, LoggedRow, Record, RowRecord, TableChange, decode_table, max_record_bytes, take};

/// The most bytes of defaults in the changes of a revision. A row stores nothing for a later column, so no limit of writes counts them.
const MAX_DEFAULT_BYTES: usize = 32 << 20;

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
    /// changes are included, without changes. They are read lazily. Beyond `MAX_DEFAULT_BYTES`, a table counts as replaced.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn changes(&self, after: u64, wanted: impl Fn(&str) -> bool + Send + 'static) -> Result<Changes, StoreError> {
        let records = Records::new(self.snapshot(), after)?;
        Ok(Changes { records, schemas: Schemas::new(self.snapshot()), wanted: Box::new(wanted), has_values: true })
    }

    /// The user who wrote a revision, which is empty without logins; `None` if the history has no record of it.
    ///
    /// # Errors
    /// The store's file cannot be read, or is damaged.
    pub fn author_of(&self, revision: u64) -> Result<Option<String>, StoreError> {
        if self.history().is_none_or(|history| revision <= history.oldest) || revision > self.revision() {
            return Ok(None);
        }
        let mut records = Records::new(self.snapshot(), revision - 1)?;
        Ok(records.next()?.filter(|record| record.head.revision == revision).map(|record| record.head.by.into()))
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

    /// The most bytes of one write that the history keeps; after a larger one it begins anew.
    pub fn max_change_bytes(&self) -> u64 {
        max_record_bytes(self.edition(), self.history().map(|history| history.limits).unwrap_or_default())
    }
}

/// The records after a revision, in order.
pub(crate) struct Records {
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
    pub(crate) fn new(snapshot: &Snapshot, after: u64) -> Result<Records, StoreError> {
        let chunks = snapshot.log_since(after.saturating_add(1))?;
        let (file, end) = (snapshot.file().to_string(), snapshot.log.end());
        Ok(Records { chunks, after, file, rest: Bytes::new(), record: Bytes::new(), place: end, end })
    }

    /// The position of the last record in the log.
    pub(crate) fn place(&self) -> u64 {
        self.place
    }

    /// The next record, or the next part of one.
    pub(crate) fn next(&mut self) -> Result<Option<Record<'_>>, StoreError> {
        self.next_if(|_| true)
    }

    /// The next part of the same revision's record, if there is one.
    pub(super) fn next_continuation(&mut self) -> Result<Option<Record<'_>>, StoreError> {
        self.next_if(|head| head.is_continuation)
    }

    fn next_if(&mut self, is_taken: impl Fn(Head<'_>) -> bool) -> Result<Option<Record<'_>>, StoreError> {
        let length = loop {
            let mut rest = &*self.rest;
            let Some(record) = take(&self.file, &mut rest)? else {
                let Some(Chunk { offset, records, .. }) = self.chunks.next().transpose()? else { return Ok(None) };
                (self.end, self.rest) = (offset + records.len() as u64, records);
                continue;
            };
            let length = record.bytes.len();
            if record.head.revision > self.after {
                if !is_taken(record.head) {
                    return Ok(None);
                }
                break length;
            }
            drop(self.rest.split_to(length));
        };
        self.place = self.end - self.rest.len() as u64;
        self.record = self.rest.split_to(length);
        self.current()
    }

    /// The last record that was read.
    pub(crate) fn current(&self) -> Result<Option<Record<'_>>, StoreError> {
        take(&self.file, &mut &*self.record)
    }
}

/// The changes of consecutive revisions.
pub struct Changes {
    records: Records,
    schemas: Schemas,
    wanted: Box<dyn Fn(&str) -> bool + Send>,
    has_values: bool,
}

impl Changes {
    /// The same with rows that have no values.
    #[doc(hidden)]
    pub fn without_values(self) -> Changes {
        Changes { has_values: false, ..self }
    }

    /// The parts of the next revision's record. Of several, those with nothing but unwanted rows are left out.
    fn next_parts(&mut self) -> Result<Vec<Bytes>, StoreError> {
        let Changes { records, schemas, wanted, .. } = self;
        let (file, mut parts) = (records.file.clone(), Vec::new());
        let Some(revision) = records.next()?.map(|record| record.head.revision) else { return Ok(parts) };
        parts.push(records.record.clone());
        // A table that this revision creates has no earlier schema.
        let mut is_wanted = |change: &Logged<'_>| match change {
            Logged::Row(row) => schemas.at(row.table, revision - 1).map_or(true, |table| wanted(&table.name)),
            Logged::Table { .. } => true,
        };
        while let Some(part) = records.next_continuation()? {
            if part.changes(&file)?.iter().any(&mut is_wanted) {
                parts.push(records.record.clone());
            }
        }
        Ok(parts)
    }

    fn read(&mut self) -> Result<Option<RevisionChanges>, StoreError> {
        let parts = self.next_parts()?;
        let Changes { records, schemas, wanted, has_values } = self;
        let (file, mut head, mut logged) = (records.file.as_str(), None, Vec::new());
        for part in &parts {
            let Some(record) = take(file, &mut &**part)? else { continue };
            logged.extend(record.changes(file)?);
            head = Some(record.head);
        }
        let Some(Head { revision, at_ms, command, by, .. }) = head else { return Ok(None) };
        let (mut changes, mut defaults, mut replaced) = (Vec::new(), 0, BTreeMap::new());
        for change in in_feed_order(file, revision, logged)? {
            match change {
                Logged::Row(row) => {
                    // Changes of the schema within this revision follow in their turn.
                    let table = schemas.at(row.table, revision - 1)?;
                    // A row that only existed within the write is left out.
                    if !wanted(&table.name)
                        || row.before.is_none() && row.after.is_none()
                        || replaced.contains_key(&table.id)
                    {
                        continue;
                    }
                    let mut change = row_change(file, table, row)?;
                    if !*has_values {
                        change.before.iter_mut().chain(&mut change.after).for_each(|row| row.values = Vec::new());
                    }
                    let bytes = change.before.as_ref().map_or(0, |row| default_bytes(&change.table, row));
                    if defaults + bytes > MAX_DEFAULT_BYTES {
                        replaced.insert(change.table.id, change.table);
                    } else {
                        defaults += bytes;
                        changes.push(Changed::Row(change));
                    }
                }
                Logged::Table { table: id, change, schema } => {
                    if let Some((table, change)) = schemas.change(id, revision, change, schema)?
                        && wanted(&table.name)
                    {
                        changes.push(Changed::Schema(table, change));
                    }
                }
            }
        }
        changes.retain(|change| !matches!(change, Changed::Row(row) if replaced.contains_key(&row.table.id)));
        changes.extend(replaced.into_values().map(|table| Changed::Schema(table, SchemaChange::Replaced)));
        Ok(Some(RevisionChanges { revision, at_ms, command, by: by.into(), changes }))
    }
}

/// The size of a row's values in the columns that were added after it was written.
fn default_bytes(table: &Table, row: &Row) -> usize {
    let added = table.columns.iter().zip(&row.values).filter(|(column, _)| column.since > row.revision);
    added.map(|(_, value)| value.size() - Value::Null.size()).sum()
}

/// The changes of a revision, each row at a place where the schema has all its columns. A record has a row once, at its
/// first change and with its last values, which may be in a column that the transaction added in between.
fn in_feed_order<'r>(file: &str, revision: u64, changes: Vec<Logged<'r>>) -> Result<Vec<Logged<'r>>, StoreError> {
    let mut widened_at = BTreeMap::new();
    for (position, change) in changes.iter().enumerate() {
        if let Logged::Table { table, change: TableChange::Altered | TableChange::Kept, schema } = change
            && decode_table(file, schema)?.columns.iter().any(|column| column.since == revision)
        {
            widened_at.insert(*table, position);
        }
    }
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

pub(super) fn row_change(file: &str, table: Arc<Table>, row: LoggedRow<'_>) -> Result<RowChange, StoreError> {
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
