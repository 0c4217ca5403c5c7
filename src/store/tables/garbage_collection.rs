//! Garbage collection: removes the data of dropped tables and indexes, and changes that are older than the history.
//! Each checkpoint removes a limited number of keys.
//!
//! It is local to a node: replicas may differ in their progress, but no read shows it.

use super::change_log::{Logged, take};
use super::keys;
use super::records::decode;
use crate::engine::{Chunk, Pairs};
use crate::error::StoreError;
use ddb_model::History;

/// The most rows and entries removed in one checkpoint.
pub(crate) const ROWS_PER_CHECKPOINT: usize = 50_000;

/// The number of keys read at a time.
const STEP: usize = 1_000;

/// The most chunks of the change log removed in one checkpoint: more than are written between two checkpoints.
const CHUNKS_PER_CHECKPOINT: usize = 1_000;

/// Removes garbage; returns whether there is more.
pub(crate) fn collect_garbage(pairs: &mut Pairs) -> Result<bool, StoreError> {
    let (old, dropped) = (trim_history(pairs)?, remove_dropped(pairs)?);
    Ok(old || dropped)
}

/// Removes changes that are older than the history; returns whether there are more.
fn trim_history(pairs: &mut Pairs) -> Result<bool, StoreError> {
    let file = &pairs.file().to_string();
    let history = pairs.look(&keys::history(), |record| decode::<History>(file, record))?;
    let Some(History { oldest, .. }) = history else { return Ok(false) };
    // A chunk ends where the next one begins, so the last one may still be needed.
    let chunks = pairs.first_keys(&[keys::CHANGE], &keys::changes_through(oldest + 1), CHUNKS_PER_CHECKPOINT + 1)?;
    for chunk in chunks.iter().take(chunks.len().saturating_sub(1)) {
        for Related { key, deletion } in pairs.look(chunk, |value| related(file, chunk, value))?.unwrap_or_default() {
            // If the row was deleted again since, the tombstone belongs to that deletion.
            if deletion.is_none() || pairs.look(&key, |record| decode(file, record))? == deletion {
                pairs.delete(&key)?;
            }
        }
        pairs.delete(chunk)?;
    }
    Ok(chunks.len() > CHUNKS_PER_CHECKPOINT)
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
                Logged::Row(_) => {}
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
fn remove_dropped(pairs: &mut Pairs) -> Result<bool, StoreError> {
    let mut left = ROWS_PER_CHECKPOINT;
    let space = [keys::DROPPED];
    for marker in pairs.first_keys(&space, &keys::end(&space), STEP)? {
        for prefix in keys::garbage_prefixes(&marker) {
            if !remove(pairs, &prefix, &mut left)? {
                return Ok(true);
            }
        }
        pairs.delete(&marker)?;
    }
    Ok(!pairs.first_keys(&space, &keys::end(&space), 1)?.is_empty())
}

/// Returns whether everything was removed; `left` is how many keys may still be removed.
fn remove(pairs: &mut Pairs, prefix: &[u8], left: &mut usize) -> Result<bool, StoreError> {
    loop {
        let keys = pairs.first_keys(prefix, &keys::end(prefix), STEP.min(*left))?;
        if keys.is_empty() {
            return Ok(*left > 0);
        }
        for key in &keys {
            pairs.delete(key)?;
        }
        *left -= keys.len();
    }
}
