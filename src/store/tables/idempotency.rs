//! Idempotency keys: storing the answers of writes, and expiring them.
//!
//! Time is taken from the stamps of writes, so every replica removes the same keys at the same write: those that are
//! older than ten minutes and not among the newest hundred thousand.
//!
//! A restore of all tables invalidates all keys at once: older answers are stored separately from newer ones, and are
//! removed gradually.

use crate::model::{Answer, IdempotencyKey, Reason, Refusal, SECOND_EDITION};

use super::apply::Outcome;
use super::batch::Batch;
use super::catalog::Catalog;
use super::keys;
use super::records::{Arrival, Counters, Kept, Remembered, decode, encode};
use crate::store::error::StoreError;

/// Younger keys are never removed.
pub(crate) const KEEP_MS: u64 = 10 * 60 * 1000;

/// This many of the newest keys are never removed.
pub(crate) const KEEP_KEYS: u64 = 100_000;

/// The most keys removed when one is added: more than one, so that a backlog shrinks.
const FORGET_AT_ONCE: usize = 4;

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

/// The stored answer to an idempotency key; `None` for a new one.
pub(crate) fn recall(catalog: &Catalog, batch: &Batch<'_>, key: &IdempotencyKey) -> Result<Option<Answer>, StoreError> {
    let place = place(catalog, catalog.counters.next_answer, &key.key);
    let known: Option<Remembered> = batch.look(&place, |record| decode(batch.file(), record))?;
    Ok(known.map(|known| match known.digest == key.digest {
        true => known.answer.into(),
        false => Err(Refusal::from(Reason::KeyReused { key: key.key.clone() }).into()),
    }))
}

/// The digest and the answer of the write under a key.
pub(crate) fn stored(catalog: &Catalog, batch: &Batch<'_>, key: &str) -> Result<Option<(u128, Answer)>, StoreError> {
    let place = place(catalog, catalog.counters.next_answer, key);
    let known: Option<Remembered> = batch.look(&place, |record| decode(batch.file(), record))?;
    Ok(known.map(|known| (known.digest, known.answer.into())))
}

/// Stores the result of a write and removes some old ones. A retry gets the first answer.
pub(crate) fn remember(
    catalog: &mut Catalog,
    batch: &mut Batch<'_>,
    key: &IdempotencyKey,
    outcome: Outcome,
) -> Result<Answer, StoreError> {
    let answer = match outcome {
        Ok(applied) => Kept::Applied(applied),
        Err(refusal) if catalog.edition < SECOND_EDITION => Kept::Worded(refusal.worded(catalog.edition)),
        Err(refusal) => Kept::Refused(refusal),
    };
    let record = Remembered { digest: key.digest, answer };
    let arrival = Arrival { at_ms: catalog.counters.now_ms, key: key.key.clone() };
    let number = catalog.counters.next_answer;
    batch.put(place(catalog, number, &key.key), encode(batch.file(), &record)?);
    batch.put(keys::order(number), encode(batch.file(), &arrival)?);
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
        catalog.counters.first_answer += 1;
    }
    Ok(record.answer.into())
}
