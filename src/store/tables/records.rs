//! The encoding of stored values: postcard records, and how rows are encoded.

use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::shards::LocalShard;
use ddb_model::{Answer, Applied, FIRST_EDITION, Failure, History, Refusal, Row, RowKey, Table, Value};

use super::keys;
use crate::error::StoreError;

/// The initial capacity of a record, which is sufficient for most.
const RECORD_BYTES: usize = 256;

/// In place of the id of the expiry column, if options follow.
const NO_TTL: u32 = u32::MAX;

/// The caller's metadata for a batch, which the store does not interpret.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RaftMetadata {
    /// The applied position in the caller's log.
    pub applied: Option<Vec<u8>>,
    /// The caller's membership.
    pub membership: Option<Vec<u8>>,
}

/// The metadata that becomes visible with a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CommitState {
    pub(crate) revision: u64,
    pub(crate) edition: u32,
    /// The extent of the change log; `None` before the edition that has one.
    pub(crate) history: Option<History>,
    pub(crate) marks: RaftMetadata,
    pub(crate) shard: Option<Arc<LocalShard>>,
    /// The disk cost of all writes that had a budget.
    pub(crate) disk_total: u64,
}

impl Default for CommitState {
    fn default() -> CommitState {
        CommitState {
            revision: 0,
            edition: FIRST_EDITION,
            history: None,
            marks: RaftMetadata::default(),
            shard: None,
            disk_total: 0,
        }
    }
}

impl CommitState {
    /// Loads it from the store.
    pub(crate) fn load(
        file: &str,
        get: impl Fn(&[u8]) -> Result<Option<Vec<u8>>, StoreError>,
    ) -> Result<CommitState, StoreError> {
        let counters: Counters = get(&keys::counters())?.map_or(Ok(Counters::default()), |own| decode(file, &own))?;
        let edition = get(&keys::edition())?.map_or(Ok(FIRST_EDITION), |own| decode(file, &own))?;
        let history = get(&keys::history())?.map(|own| decode(file, &own)).transpose()?;
        let marks = RaftMetadata { applied: get(&keys::applied())?, membership: get(&keys::membership())? };
        let shard = get(&keys::shard())?.map(|own| decode(file, &own).map(Arc::new)).transpose()?;
        let disk_total = get(&keys::disk_total())?.map_or(Ok(0), |own| decode(file, &own))?;
        Ok(CommitState { revision: counters.revision, edition, history, marks, shard, disk_total })
    }
}

/// The counters of the group.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Counters {
    /// The revision of the last successful write.
    pub(crate) revision: u64,
    /// The id of the next table.
    pub(crate) next_table: u32,
    /// The latest time stamp of any write, in milliseconds since 1970.
    pub(crate) now_ms: u64,
    /// The number of the oldest stored idempotency key.
    pub(crate) first_answer: u64,
    /// The number of the next idempotency key.
    pub(crate) next_answer: u64,
}

/// The progress of building an index.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// The last row added.
    pub(crate) after: Option<RowKey>,
    /// The number of rows added.
    pub(crate) rows: u64,
}

/// The stored answer for an idempotency key.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Remembered {
    pub(crate) digest: u128,
    pub(crate) answer: Kept,
}

/// A stored answer.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Kept {
    /// The write succeeded.
    Applied(Applied),
    /// A refusal as text, which edition 1 stores.
    Worded(Failure),
    /// A refusal as facts.
    Refused(Refusal),
    /// One of the others, with the user whose idempotency key it is; from edition 3 on, while logins are required.
    Owned(String, Box<Kept>),
}

impl From<Kept> for Answer {
    fn from(kept: Kept) -> Answer {
        match kept {
            Kept::Applied(applied) => Ok(applied),
            Kept::Worded(failure) => Err(failure),
            Kept::Refused(refusal) => Err(refusal.into()),
            Kept::Owned(_, kept) => (*kept).into(),
        }
    }
}

/// An idempotency key in the order of arrival. In a shard, the names that its write concerned follow.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Arrival {
    pub(crate) at_ms: u64,
    pub(crate) key: String,
}

/// A row as it is read.
#[derive(Debug)]
pub(crate) struct RowRecord {
    pub(crate) revision: u64,
    /// In the table's column order; the `id` column is null, as the id is in the key.
    pub(crate) values: Vec<Value>,
}

/// A row to be written: values by column id, without nulls.
#[derive(Serialize)]
struct RowRef<'a> {
    revision: u64,
    cells: Vec<(u32, &'a Value)>,
}

pub(crate) fn encode(file: &str, record: &impl Serialize) -> Result<Vec<u8>, StoreError> {
    let out = Vec::with_capacity(RECORD_BYTES);
    postcard::to_extend(record, out)
        .map_err(|error| StoreError::damaged(file, format!("cannot write a record: {error}")))
}

pub(crate) fn decode<T: DeserializeOwned>(file: &str, mut bytes: &[u8]) -> Result<T, StoreError> {
    take(file, &mut bytes)
}

/// Decodes a value from the start of `bytes`, which then has the rest.
pub(super) fn take<'b, T: Deserialize<'b>>(file: &str, bytes: &mut &'b [u8]) -> Result<T, StoreError> {
    let (taken, rest) = postcard::take_from_bytes(bytes)
        .map_err(|error| StoreError::damaged(file, format!("a record is invalid: {error}")))?;
    *bytes = rest;
    Ok(taken)
}

/// The record of a table: its schema in the format of release 0.1, followed by newer parts.
pub(crate) fn encode_table(file: &str, table: &Table) -> Result<Vec<u8>, StoreError> {
    let mut record = encode(file, table)?;
    let has_options = !table.options().is_empty();
    if table.retype().is_some() || table.ttl.is_some() || has_options {
        record.extend(encode(file, &table.retype().cloned().unwrap_or_default())?);
    }
    if table.ttl.is_some() || has_options {
        record.extend(encode(file, &table.ttl.unwrap_or(NO_TTL))?);
    }
    if has_options {
        record.extend(encode(file, &table.options())?);
    }
    Ok(record)
}

pub(crate) fn decode_table(file: &str, mut record: &[u8]) -> Result<Table, StoreError> {
    let table: Table = take(file, &mut record)?;
    let mut table = if record.is_empty() { table } else { table.with(take(file, &mut record)?) };
    if !record.is_empty() {
        table.ttl = Some(take(file, &mut record)?).filter(|id| *id != NO_TTL);
    }
    Ok(if record.is_empty() { table } else { table.with_options(take(file, &mut record)?) })
}

/// The revision at the beginning of a row's record.
pub(crate) fn row_revision(file: &str, mut record: &[u8]) -> Result<u64, StoreError> {
    take(file, &mut record)
}

/// The hash of the values in a row's record, if it was written after `revision`.
pub(crate) fn digest_if_later(file: &str, mut record: &[u8], revision: u64) -> Result<Option<u128>, StoreError> {
    let own: u64 = take(file, &mut record)?;
    Ok((own > revision).then(|| xxhash_rust::xxh3::xxh3_128(record)))
}

/// The record of a row; the values are in the table's column order.
pub(crate) fn encode_row(file: &str, table: &Table, revision: u64, values: &[Value]) -> Result<Vec<u8>, StoreError> {
    let cells = table.columns.iter().zip(values);
    let cells = cells.filter(|(_, value)| **value != Value::Null).map(|(column, value)| (column.id, value)).collect();
    encode(file, &RowRef { revision, cells })
}

impl RowRecord {
    /// Decodes a record into column order.
    pub(crate) fn read(file: &str, table: &Table, mut record: &[u8]) -> Result<RowRecord, StoreError> {
        let revision = take(file, &mut record)?;
        let mut values = vec![Value::Null; table.columns.len()];
        let cells: usize = take(file, &mut record)?;
        for _ in 0..cells {
            let (id, value): (u32, Value) = take(file, &mut record)?;
            let carried = match table.place_of(id) {
                Some(place) => Some((place, value)),
                None => table
                    .carried(id, value)
                    .map_err(|value| StoreError::damaged(file, format!("{value} does not fit its column")))?,
            };
            if let Some((place, value)) = carried {
                values[place] = value;
            }
        }
        // Columns added later have no stored value.
        for (place, own) in values.iter_mut().enumerate() {
            if let Some(default) = table.before_it_was_there(place, revision) {
                own.clone_from(default);
            }
        }
        Ok(RowRecord { revision, values })
    }

    /// The row with its id filled in.
    pub(crate) fn into_row(self, table: &Table, key: &RowKey) -> Row {
        let id = key.id(table);
        let RowRecord { revision, mut values } = self;
        if let Some(column) = table.id_column() {
            values[column] = id.clone();
        }
        Row { id, values, revision }
    }
}
