//! Reads the change log in a view: the changes of each revision, with the columns that the tables had at the time.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use ddb_model::{Changed, Column, RevisionChanges, Row, RowChange, RowKey, SchemaChange, Table, Value};

use super::past_schemas::Schemas;
use crate::StoreError;
use crate::engine::{Chunk, ChunkScan, Snapshot};
use crate::read::View;
use crate::tables::{Head, Logged, LoggedRow, Record, RowRecord, TableChange, decode_table, max_record_bytes, take};

/// The most bytes of defaults in the changes of a revision. A row stores nothing for a later column, so no limit of writes counts them.
const MAX_DEFAULT_BYTES: usize = 32 << 20;

/// A record up to this size is read without estimating its memory.
const SMALL_RECORD_BYTES: usize = 32 << 10;

/// The most changes in one item of `Changes::without_values`.
const MAX_KEY_CHANGES: usize = 4_096;

/// A revision whose changes exceed the memory limit of their reader.
#[derive(Clone, Copy, Debug)]
pub struct OversizedRevision {
    /// The number of the revision.
    pub revision: u64,
    /// The estimated memory for decoding its changes and writing them as JSON.
    pub bytes: usize,
}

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
        Ok(Changes {
            records,
            schemas: Schemas::new(self.snapshot()),
            wanted: Box::new(wanted),
            has_values: true,
            resume_at: 0,
            memory_limit: None,
            oversized: None,
            redefined: Vec::new(),
        })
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
        max_record_bytes(self.snapshot().tip.edition, self.history().map(|history| history.limits).unwrap_or_default())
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
    /// The offset of the next change in the current record, if an item has ended within it.
    resume_at: usize,
    memory_limit: Option<usize>,
    oversized: Option<OversizedRevision>,
    redefined: Vec<String>,
}

impl Changes {
    /// The same with rows that have no values. A large revision comes in several items, to bound the memory.
    pub fn without_values(self) -> Changes {
        Changes { has_values: false, ..self }
    }

    /// Ends the iteration at a revision that needs more memory than this; `oversized` then returns it.
    pub fn with_memory_limit(self, memory_limit: Option<usize>) -> Changes {
        Changes { memory_limit, ..self }
    }

    /// The revision at which the memory limit has ended the iteration.
    pub fn oversized(&self) -> Option<OversizedRevision> {
        self.oversized
    }

    /// The wanted views and exact tables whose definitions the last item has changed without a change of their columns. Only
    /// `without_values` finds them.
    pub fn redefined(&self) -> &[String] {
        &self.redefined
    }

    /// The parts of the next revision's record. Of several, those with nothing but unwanted rows are left out.
    fn next_parts(&mut self) -> Result<Vec<Bytes>, StoreError> {
        let Changes { records, schemas, wanted, has_values, resume_at, memory_limit, oversized, .. } = self;
        if *resume_at > 0 {
            return Ok(vec![records.record.clone()]);
        }
        let file = records.file.clone();
        let Some(first) = records.next()?.filter(|_| oversized.is_none()) else { return Ok(Vec::new()) };
        let revision = first.head.revision;
        // Zero if nothing in the part is wanted.
        let mut memory_of = |part: Record<'_>| -> Result<usize, StoreError> {
            let mut of_change = |change: &Logged<'_>| match change {
                Logged::Row(row) => match schemas.at(row.table, revision - 1) {
                    Ok(table) if !wanted(&table.name) => 0,
                    // A table that this revision creates has no earlier schema.
                    table => row_memory(table.ok().as_deref(), row),
                },
                Logged::KeyChange { .. } => 0,
                Logged::Table { schema, .. } => size_of::<Table>() + schema.len(),
            };
            let bytes = part.iter(&file).map(|change| Ok(of_change(&change?))).sum::<Result<usize, StoreError>>()?;
            Ok(if bytes > 0 { bytes + part.bytes.len() } else { 0 })
        };
        let is_estimated = memory_limit.is_some() && first.bytes.len() > SMALL_RECORD_BYTES;
        let mut bytes = if is_estimated { memory_of(first)? } else { 0 };
        let (limit, mut parts) = (memory_limit.unwrap_or(usize::MAX), vec![records.record.clone()]);
        while *has_values && let Some(part) = records.next_continuation()? {
            let part_memory = memory_of(part)?;
            bytes += part_memory;
            if part_memory > 0 && bytes <= limit {
                parts.push(records.record.clone());
            }
        }
        if bytes > limit {
            *oversized = Some(OversizedRevision { revision, bytes });
            parts.clear();
        }
        Ok(parts)
    }

    fn read(&mut self) -> Result<Option<RevisionChanges>, StoreError> {
        let parts = self.next_parts()?;
        let Changes { records, schemas, wanted, has_values, resume_at, redefined, .. } = self;
        redefined.clear();
        let (file, mut head, mut logged) = (records.file.as_str(), None, Vec::new());
        for part in &parts {
            let Some(record) = take(file, &mut &**part)? else { continue };
            let mut offset = std::mem::take(resume_at);
            while let Some(change) = record.change_at(file, &mut offset)? {
                logged.push(change);
                if !*has_values && logged.len() == MAX_KEY_CHANGES {
                    *resume_at = offset;
                    break;
                }
            }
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
                    let change = if *has_values { row_change(file, table, row)? } else { key_change(table, row) };
                    let bytes = change.before.as_ref().map_or(0, |row| default_bytes(&change.table, row));
                    if defaults + bytes > MAX_DEFAULT_BYTES {
                        replaced.insert(change.table.id, change.table);
                    } else {
                        defaults += bytes;
                        changes.push(Changed::Row(change));
                    }
                }
                Logged::KeyChange { .. } => {}
                Logged::Table { table: id, change, schema } => {
                    if !*has_values {
                        redefined.extend(schemas.redefined(id, revision, change, schema)?.filter(|name| wanted(name)));
                    }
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
        let changes = if *has_values { super::by_name::with_names(changes) } else { changes };
        Ok(Some(RevisionChanges { revision, at_ms, command, by: by.into(), changes }))
    }
}

/// The estimated memory of a changed row: decoded once, and twice in a growing buffer of JSON.
fn row_memory(table: Option<&Table>, row: &LoggedRow<'_>) -> usize {
    const UNKNOWN_COLUMNS_BYTES: usize = 1 << 10;
    let of_column = |column: &Column| size_of::<Value>() + 2 * (column.name.len() + r#""":null,"#.len());
    let columns = table.map_or(UNKNOWN_COLUMNS_BYTES, |table| table.columns.iter().map(of_column).sum());
    let images = row.before.into_iter().chain(row.after).map(|image| 3 * (row.key.len() + image.len()) + columns);
    3 * size_of::<Changed>() + images.sum::<usize>()
}

/// A change whose rows have only their id.
fn key_change(table: Arc<Table>, row: LoggedRow<'_>) -> RowChange {
    let id = RowKey(row.key.to_vec()).id(&table);
    let image = |_| Row { id: id.clone(), values: Vec::new(), revision: 0 };
    RowChange { before: row.before.map(image), after: row.after.map(image), id, expired: row.expired, table }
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
        Logged::Row(_) | Logged::KeyChange { .. } | Logged::Table { .. } => (*position, false),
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
