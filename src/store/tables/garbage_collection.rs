//! Garbage collection: removes the data of dropped tables and indexes, and changes that are older than the history.
//! Each checkpoint removes a limited number of keys, as far as it has room for the pages that this copies.
//!
//! It is local to a node: replicas may differ in their progress, but no read shows it.

use super::change_log::{Logged, take};
use super::keys;
use super::records::decode;
use crate::engine::{Chunk, GarbageRoom, Pairs, Transaction};
use crate::error::StoreError;
use ddb_model::History;

/// The most rows and entries removed in one checkpoint.
pub(crate) const ROWS_PER_CHECKPOINT: usize = 50_000;

/// The number of keys read at a time.
const STEP: usize = 1_000;

/// The most chunks of the change log removed in one checkpoint: more than are written between two checkpoints.
const CHUNKS_PER_CHECKPOINT: usize = 2_500;

/// Removes garbage; returns whether there is more.
pub(crate) fn collect_garbage(transaction: &mut Transaction, room: &mut GarbageRoom<'_>) -> Result<bool, StoreError> {
    // In this order, as dropped tables free the most for their room.
    let (dropped, old) = (remove_dropped(transaction, room)?, trim_history(transaction, room)?);
    Ok(dropped || old)
}

/// Removes changes that are older than the history; returns whether there are more.
fn trim_history(transaction: &mut Transaction, room: &mut GarbageRoom<'_>) -> Result<bool, StoreError> {
    let history = transaction.with(|pairs| pairs.look(&keys::history(), |record| decode(pairs.file(), record)))?;
    let Some(History { oldest, .. }) = history else { return Ok(false) };
    // A chunk ends where the next one begins, so the last one may still be needed.
    let end = keys::changes_through(oldest + 1);
    let chunks = transaction.with(|pairs| pairs.first_keys(&[keys::CHANGE], &end, CHUNKS_PER_CHECKPOINT + 1))?;
    for chunk in chunks.iter().take(chunks.len().saturating_sub(1)) {
        let keys = transaction.with(|pairs| keys_of_chunk(pairs, chunk))?;
        if !delete_scattered(transaction, &keys, room)? {
            return Ok(true);
        }
        transaction.with(|pairs| pairs.delete(chunk))?;
    }
    Ok(chunks.len() > CHUNKS_PER_CHECKPOINT)
}

/// The keys that are still there of those that are removed with a chunk, in order.
fn keys_of_chunk(pairs: &Pairs, chunk: &[u8]) -> Result<Vec<Vec<u8>>, StoreError> {
    let file = pairs.file();
    let mut keys = Vec::new();
    for Related { key, deletion } in pairs.look(chunk, |value| related(file, chunk, value))?.unwrap_or_default() {
        // If the row was deleted again since, the tombstone belongs to that deletion.
        let is_own = |record: &[u8]| Ok(deletion.is_none() || Some(decode(file, record)?) == deletion);
        if pairs.look(&key, is_own)? == Some(true) {
            keys.push(key);
        }
    }
    keys.sort_unstable();
    keys.dedup();
    Ok(keys)
}

/// Deletes ascending keys, in a step for those of each page; returns whether there was room for all.
fn delete_scattered(
    transaction: &mut Transaction,
    mut keys: &[Vec<u8>],
    room: &mut GarbageRoom<'_>,
) -> Result<bool, StoreError> {
    while let Some(first) = keys.first()
        && room.take_step()
    {
        let end = transaction.with(|pairs| pairs.key_after_page(first))?;
        let (near, far) = keys.split_at(keys.partition_point(|key| end.as_ref().is_none_or(|end| key < end)));
        delete_all(transaction, near)?;
        keys = far;
    }
    Ok(keys.is_empty())
}

/// Deletes ascending keys.
fn delete_all(transaction: &mut Transaction, keys: &[Vec<u8>]) -> Result<(), StoreError> {
    transaction.change(keys.iter().map(|key| (key.as_slice(), None)))
}

/// A key that was written with a change, and is removed with it: an earlier schema or a tombstone.
struct Related {
    key: Vec<u8>,
    /// The revision of the deletion that left the tombstone.
    deletion: Option<u64>,
}

/// The keys that belong to the records of a chunk.
fn related(file: &str, key: &[u8], value: &[u8]) -> Result<Vec<Related>, StoreError> {
    let chunk = Chunk::read(file, key, value.to_vec())?;
    let (mut records, mut found) = (&*chunk.records, Vec::new());
    while let Some(record) = take(file, &mut records)? {
        let revision = record.head.revision;
        record.for_each(file, |change| {
            match change {
                Logged::Row(row) if row.tombstone.is_some() => {
                    found.push(Related { key: keys::tombstone(row.table, row.key), deletion: Some(revision) })
                }
                Logged::Row(_) | Logged::KeyChange { .. } => {}
                Logged::Table { table, .. } => {
                    found.push(Related { key: keys::schema(table, revision), deletion: None })
                }
            }
            Ok(())
        })?;
    }
    Ok(found)
}

/// Removes the data of dropped tables and indexes; returns whether there is more.
fn remove_dropped(transaction: &mut Transaction, room: &mut GarbageRoom<'_>) -> Result<bool, StoreError> {
    let mut left = ROWS_PER_CHECKPOINT;
    for marker in first_keys(transaction, &[keys::DROPPED], STEP)? {
        for prefix in keys::garbage_prefixes(&marker) {
            if !remove(transaction, &prefix, &mut left, room)? {
                return Ok(true);
            }
        }
        transaction.with(|pairs| pairs.delete(&marker))?;
    }
    Ok(!first_keys(transaction, &[keys::DROPPED], 1)?.is_empty())
}

/// Returns whether everything was removed; `left` is how many keys may still be removed.
fn remove(
    transaction: &mut Transaction,
    prefix: &[u8],
    left: &mut usize,
    room: &mut GarbageRoom<'_>,
) -> Result<bool, StoreError> {
    loop {
        let keys = first_keys(transaction, prefix, STEP.min(*left))?;
        if keys.is_empty() {
            return Ok(*left > 0);
        } else if !room.take_step() {
            return Ok(false);
        }
        delete_all(transaction, &keys)?;
        *left -= keys.len();
    }
}

fn first_keys(transaction: &mut Transaction, prefix: &[u8], limit: usize) -> Result<Vec<Vec<u8>>, StoreError> {
    transaction.with(|pairs| pairs.first_keys(prefix, &keys::end(prefix), limit))
}
