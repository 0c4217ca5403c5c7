//! The encoding of stored values: postcard records, and how rows are encoded.

use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::shards::LocalShard;
use ddb_model::{Answer, Applied, Edition, Failure, History, Refusal, Row, RowKey, Table, Value, ValueRef};

use super::cells::{self, read_value, write_number, write_value};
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
    pub(crate) edition: Edition,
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
            edition: Edition::INITIAL,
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
        let edition = get(&keys::edition())?.map_or(Ok(Edition::INITIAL), |own| decode(file, &own).map(Edition))?;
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

pub(crate) fn encode(file: &str, record: &impl Serialize) -> Result<Vec<u8>, StoreError> {
    let out = Vec::with_capacity(RECORD_BYTES);
    postcard::serialize_with_flavor(record, out)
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

/// Replaces `record` by that of a row, whose values are in the table's column order. It has them by column id, without
/// nulls.
pub(crate) fn encode_row(table: &Table, revision: u64, values: &[Value], record: &mut Vec<u8>) {
    let cells = || table.columns.iter().zip(values).filter(|(_, value)| !matches!(value, Value::Null));
    record.clear();
    record.reserve(RECORD_BYTES);
    write_number(revision, record);
    write_number(cells().count() as u64, record);
    for (column, value) in cells() {
        write_number(column.id.into(), record);
        write_value(value.into(), record);
    }
}

/// Decodes a record into column order, and returns its revision. The memory of the earlier `values` is used again. A
/// column that `is_wanted` rejects by its position may be left null.
pub(crate) fn decode_row(
    file: &str,
    table: &Table,
    record: &[u8],
    values: &mut Vec<Value>,
    is_wanted: impl Fn(usize) -> bool,
) -> Result<u64, StoreError> {
    let invalid = || StoreError::damaged(file, "a record is invalid");
    let mut at = 0;
    let revision = cells::number(record, &mut at).ok_or_else(invalid)?;
    let count = cells::number(record, &mut at).ok_or_else(invalid)?;
    values.resize_with(table.columns.len(), || Value::Null);
    // The values from here on are still those of the earlier row.
    let mut stale = 0;
    let mut clear_up_to = |values: &mut [Value], place: usize| {
        values[stale.min(place)..place].fill_with(|| Value::Null);
        stale = stale.max(place + 1);
    };
    for _ in 0..count {
        let id = cells::number(record, &mut at).and_then(|id| u32::try_from(id).ok()).ok_or_else(invalid)?;
        let place = table.place_of(id);
        if place.is_some_and(|place| !is_wanted(place)) {
            cells::pass(record, &mut at).ok_or_else(invalid)?;
            continue;
        }
        let value = read_value(record, &mut at).ok_or_else(invalid)?;
        if let Some(place) = place {
            clear_up_to(values, place);
            assign(&mut values[place], value);
            continue;
        }
        let mut earlier = Value::Null;
        assign(&mut earlier, value);
        let carried = table.carried(id, earlier);
        if let Some((place, value)) =
            carried.map_err(|value| StoreError::damaged(file, format!("{value} does not fit its column")))?
        {
            clear_up_to(values, place);
            values[place] = value;
        }
    }
    values[stale..].fill_with(|| Value::Null);
    // Columns added later have no stored value.
    for (place, own) in values.iter_mut().enumerate() {
        if let Some(default) = table.before_it_was_there(place, revision) {
            assign(own, default.into());
        }
    }
    Ok(revision)
}

/// Replaces a value, in its own memory if the new one is of the same kind.
#[inline]
pub(crate) fn assign(slot: &mut Value, value: ValueRef<'_>) {
    match (&mut *slot, value) {
        (Value::Text(own), ValueRef::Text(text)) | (Value::Json(own), ValueRef::Json(text)) => text.clone_into(own),
        (Value::Bytes(own), ValueRef::Bytes(bytes)) => bytes.clone_into(own),
        (_, ValueRef::Null) => *slot = Value::Null,
        (_, ValueRef::Bool(truth)) => *slot = Value::Bool(truth),
        (_, ValueRef::Int(number)) => *slot = Value::Int(number),
        (_, ValueRef::Float(number)) => *slot = Value::Float(number),
        (_, ValueRef::Text(text)) => *slot = Value::Text(text.into()),
        (_, ValueRef::Json(text)) => *slot = Value::Json(text.into()),
        (_, ValueRef::Bytes(bytes)) => *slot = Value::Bytes(bytes.into()),
        (_, ValueRef::Decimal(number)) => *slot = Value::Decimal(number),
    }
}

impl RowRecord {
    /// Decodes a record into column order.
    pub(crate) fn read(file: &str, table: &Table, record: &[u8]) -> Result<RowRecord, StoreError> {
        let mut values = Vec::with_capacity(table.columns.len());
        let revision = decode_row(file, table, record, &mut values, |_| true)?;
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
