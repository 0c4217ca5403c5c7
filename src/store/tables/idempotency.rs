//! Idempotency keys: storing the answers of writes, and expiring them.
//!
//! Time is taken from the stamps of writes, so every replica removes the same keys at the same write: those that are
//! older than ten minutes and not among the newest hundred thousand.
//!
//! A restore of all tables invalidates all keys at once: older answers are stored separately from newer ones, and are
//! removed gradually.
//!
//! From edition 3 on, each user has separate keys while logins are required. The first answer to a key is stored under
//! the key alone, so that a retry finds it even if logins were turned on or off meanwhile. Other users' answers to the
//! same key are stored under the user and the key.

use std::collections::BTreeSet;

use ddb_model::{
    Answer, Applied, CopiedAnswer, Effect, Failure, IdempotencyKey, Principal, Reason, Refusal, WriteCost,
    placement_key,
};

use super::apply::Outcome;
use super::attempts;
use super::batch::Batch;
use super::catalog::Catalog;
use super::keys;
use super::records::{Arrival, Counters, Kept, Remembered, decode, encode, take};
use crate::error::StoreError;

/// Younger keys are never removed.
pub(crate) const KEEP_MS: u64 = 10 * 60 * 1000;

/// This many of the newest keys are never removed.
pub(crate) const KEEP_KEYS: u64 = 100_000;

/// The most keys removed when one is added: more than one, so that a backlog shrinks.
const FORGET_AT_ONCE: usize = 4;

/// The most keys that one piece of a move looks at.
const EXPORTED_AT_ONCE: u64 = 20_000;

/// The store's key of the answer to the idempotency key with this number.
fn place(catalog: &Catalog, number: u64, key: &str) -> Vec<u8> {
    let times = catalog.forgotten.partition_point(|from| *from <= number);
    keys::answer(times as u32, key)
}

/// Invalidates all existing keys.
pub(crate) fn forget_all(catalog: &mut Catalog, batch: &mut Batch<'_>) -> Result<(), StoreError> {
    catalog.forgotten.push(catalog.counters.next_answer);
    batch.put(keys::forgotten(), encode(batch.file(), &catalog.forgotten)?);
    Ok(())
}

/// The user whose keys count; `None` if keys are shared.
fn owner(catalog: &Catalog) -> Option<&str> {
    catalog.asks.as_ref().and_then(Principal::user).filter(|_| catalog.edition.separates_idempotency_keys())
}

fn look(catalog: &Catalog, batch: &Batch<'_>, key: &str) -> Result<Option<Remembered>, StoreError> {
    batch.look(&place(catalog, catalog.counters.next_answer, key), |record| decode(batch.file(), record))
}

/// A key that another user had first. Neither names nor keys contain spaces.
fn qualified(user: &str, key: &str) -> String {
    format!("{user} {key}")
}

/// What is stored under a key for the user of the write, `Catalog::asks`.
fn find(catalog: &Catalog, batch: &Batch<'_>, key: &str) -> Result<Option<Remembered>, StoreError> {
    let Some(user) = owner(catalog) else { return look(catalog, batch, key) };
    if let Some(own) = look(catalog, batch, &qualified(user, key))? {
        return Ok(Some(own));
    }
    Ok(look(catalog, batch, key)?.filter(|first| !matches!(&first.answer, Kept::Owned(other, _) if other != user)))
}

fn answer(catalog: &Catalog, kept: Kept) -> Answer {
    let stored = match kept {
        Kept::Owned(_, kept) => answer(catalog, *kept),
        Kept::Refused(refusal) => Err(catalog.failure(&refusal)),
        kept => kept.into(),
    };
    stored.map_err(|failure| Failure { settled: true, ..failure })
}

/// The stored answer to an idempotency key; `None` for a new one.
pub(crate) fn recall(catalog: &Catalog, batch: &Batch<'_>, key: &IdempotencyKey) -> Result<Option<Answer>, StoreError> {
    Ok(find(catalog, batch, &key.key)?.map(|known| match known.digest == key.digest {
        true => answer(catalog, known.answer),
        false => Err(Refusal::from(Reason::KeyReused { key: key.key.clone() }).into()),
    }))
}

/// The digest and the answer of the write under a key.
pub(crate) fn stored(catalog: &Catalog, batch: &Batch<'_>, key: &str) -> Result<Option<(u128, Answer)>, StoreError> {
    Ok(find(catalog, batch, key)?.map(|known| (known.digest, answer(catalog, known.answer))))
}

/// Stores the result of a write and removes some old ones. A retry gets the first answer.
pub(crate) fn remember(
    catalog: &mut Catalog,
    batch: &mut Batch<'_>,
    key: &IdempotencyKey,
    outcome: Outcome,
    names: &[(String, bool)],
) -> Result<Answer, StoreError> {
    let mut kept = match outcome {
        Ok(applied) => Kept::Applied(applied),
        Err(refusal) if !catalog.edition.stores_refusals_as_facts() => Kept::Worded(refusal.worded(catalog.edition)),
        Err(refusal) => Kept::Refused(refusal),
    };
    let mut arrival = Arrival { at_ms: catalog.counters.now_ms, key: key.key.clone() };
    if let Some(user) = owner(catalog) {
        kept = Kept::Owned(user.into(), Box::new(kept));
        if look(catalog, batch, &key.key)?.is_some() {
            arrival.key = qualified(user, &key.key);
        }
    }
    let record = Remembered { digest: key.digest, answer: kept };
    let names = catalog.shard.is_some().then(|| names.iter().map(|(name, _)| placement_key(name)).collect());
    append(catalog, batch, &arrival, names, encode(batch.file(), &record)?)?;
    Ok(answer(catalog, record.answer))
}

/// Stores a key that only serves to be copied by the moves of these names, or by all moves.
pub(super) fn add_marker(
    catalog: &mut Catalog,
    batch: &mut Batch<'_>,
    key: String,
    names: Option<BTreeSet<String>>,
) -> Result<(), StoreError> {
    // A key that is stored twice would lose its record with its first arrival.
    if look(catalog, batch, &key)?.is_some() {
        return Ok(());
    }
    let record = Remembered { digest: 0, answer: Kept::Applied(Applied { revision: 0, effect: Effect::Built }) };
    append(catalog, batch, &Arrival { at_ms: catalog.counters.now_ms, key }, names, encode(batch.file(), &record)?)
}

/// Stores the record of an answer, with the names that its write concerned if they are known, and removes some old ones.
fn append(
    catalog: &mut Catalog,
    batch: &mut Batch<'_>,
    arrival: &Arrival,
    names: Option<BTreeSet<String>>,
    record: Vec<u8>,
) -> Result<(), StoreError> {
    let number = catalog.counters.next_answer;
    catalog.meter.write += WriteCost::pair(arrival.key.len() + record.len());
    batch.put(place(catalog, number, &arrival.key), record);
    let order = match names {
        Some(names) => encode(batch.file(), &(arrival, names))?,
        None => encode(batch.file(), arrival)?,
    };
    batch.put(keys::order(number), order);
    catalog.counters.next_answer += 1;
    for _ in 0..FORGET_AT_ONCE {
        let Counters { first_answer, next_answer, now_ms, .. } = catalog.counters;
        if next_answer - first_answer <= KEEP_KEYS {
            break;
        }
        let order = keys::order(first_answer);
        let Some(oldest) = batch.look(&order, |record| decode::<Arrival>(batch.file(), record))? else {
            return Err(StoreError::damaged(batch.file(), "an idempotency key is missing"));
        };
        // A key stamped by a clock that was far ahead does not have to wait for that time.
        if now_ms.abs_diff(oldest.at_ms) <= KEEP_MS {
            break;
        }
        batch.delete(place(catalog, first_answer, &oldest.key));
        batch.delete(order);
        catalog.meter.write.keys += 1;
        catalog.counters.first_answer += 1;
    }
    Ok(())
}

/// The answers from number `next` on that may concern these names, up to about `most_bytes`; advances `next`.
pub(crate) fn export(
    catalog: &Catalog,
    batch: &Batch<'_>,
    names: &BTreeSet<String>,
    next: &mut u64,
    most_bytes: usize,
) -> Result<Vec<CopiedAnswer>, StoreError> {
    let (file, mut answers, mut bytes) = (batch.file(), Vec::new(), 0);
    let missing = || StoreError::damaged(file, "an idempotency key is missing");
    *next = (*next).max(catalog.counters.first_answer).max(catalog.forgotten.last().copied().unwrap_or(0));
    let end = catalog.counters.next_answer.min(*next + EXPORTED_AT_ONCE);
    while *next < end && bytes < most_bytes {
        let read = |mut record: &[u8]| {
            let Arrival { key, .. } = take(file, &mut record)?;
            Ok((key, (!record.is_empty()).then(|| decode::<Vec<String>>(file, record)).transpose()?))
        };
        let (key, tables) = batch.look(&keys::order(*next), read)?.ok_or_else(missing)?;
        if tables.as_ref().is_none_or(|tables| tables.iter().any(|table| names.contains(table))) {
            let record = batch.look(&place(catalog, *next, &key), |own| Ok(own.to_vec()))?.ok_or_else(missing)?;
            bytes += key.len() + record.len();
            answers.push(CopiedAnswer { key, tables: tables.unwrap_or_default(), record: record.into() });
        }
        *next += 1;
    }
    Ok(answers)
}

/// Stores an answer of another shard, unless its user has one under that key.
pub(crate) fn import(catalog: &mut Catalog, batch: &mut Batch<'_>, copied: &CopiedAnswer) -> Result<(), StoreError> {
    attempts::import_marker(catalog, batch, &copied.key)?;
    let mut key = copied.key.clone();
    if let Kept::Owned(user, _) = decode::<Remembered>(batch.file(), &copied.record)?.answer
        && !key.contains(' ')
        && matches!(look(catalog, batch, &key)?, Some(Remembered { answer: Kept::Owned(other, _), .. }) if other != user)
    {
        key = qualified(&user, &key);
    }
    if look(catalog, batch, &key)?.is_some() {
        return Ok(());
    }
    let names = (!copied.tables.is_empty()).then(|| copied.tables.iter().cloned().collect());
    append(catalog, batch, &Arrival { at_ms: catalog.counters.now_ms, key }, names, copied.record.to_vec())
}
