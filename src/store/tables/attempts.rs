//! What became of the attempts of a proxy: claimed by a commit, or fenced by a repetition.
//!
//! A key without a record must mean that nothing has happened under it, although records expire. So a key has its time, and
//! is refused well before its record could be gone. A clock may also go back, so no key is taken whose time is at or before
//! that of an expired record. Only a clock that is behind even that time starts afresh; otherwise one that had been far ahead
//! would stop all attempts for as long.
//!
//! Records sort by their time, and so expire from the front. A repetition fences every shard, but shards come and go. So a
//! fence, and a claim in a shard that can be removed, also leave a *marker* among the idempotency keys, which moves copy.

use std::collections::BTreeSet;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::apply::Outcome;
use super::batch::Batch;
use super::catalog::Catalog;
use super::idempotency::{self, KEEP_MS};
use super::keys;
use super::records::{decode, encode};
use crate::error::StoreError;
use ddb_model::{
    Applied, AttemptKey, Effect, FenceResult, KEY_LIFETIME_MS, MAIN, Principal, Reason, WriteCost, placement_key,
};
use ddb_mutants::{Mutant, on};

/// How far the time of a key may be ahead of the leader's.
const MAX_AHEAD_MS: u64 = 60_000;

/// How often expired records are looked for, unless the last search has left some.
const SWEEP_INTERVAL_MS: u64 = 1_000;

/// The most records that one write removes, and about their most bytes.
const SWEEP_RECORDS: usize = 256;
const SWEEP_BYTES: usize = 1 << 20;

/// These begin the idempotency keys of markers. The key of a client is visible ASCII.
const CLAIM_MARKER: char = '\u{1}';
const FENCE_MARKER: char = '\u{2}';

#[derive(Serialize, Deserialize)]
enum Record {
    Fenced,
    Claimed {
        /// `None` without logins.
        user: Option<String>,
        answer: Option<Bytes>,
    },
}

#[derive(Default, Serialize, Deserialize)]
struct Expiry {
    /// The time in the key of the last record that was removed.
    removed_ms: u64,
    /// When no expired record was last left.
    swept_ms: u64,
}

fn find(batch: &Batch<'_>, key: AttemptKey) -> Result<Option<Record>, StoreError> {
    batch.look(&keys::attempt(key), |record| decode(batch.file(), record))
}

fn expiry(batch: &Batch<'_>, now_ms: u64) -> Result<Expiry, StoreError> {
    let stored = batch.look(&keys::attempt_expiry(), |record| decode::<Expiry>(batch.file(), record))?;
    Ok(stored.filter(|expiry| expiry.removed_ms < now_ms).unwrap_or_default())
}

fn user(catalog: &Catalog) -> Option<&str> {
    catalog.asks.as_ref().and_then(Principal::user)
}

/// Whether the lack of a record shows that a key is unused.
fn is_in_time(catalog: &Catalog, batch: &Batch<'_>, key: AttemptKey) -> Result<bool, StoreError> {
    let now_ms = catalog.counters.now_ms;
    let window = now_ms.saturating_sub(KEY_LIFETIME_MS)..=now_ms.saturating_add(MAX_AHEAD_MS);
    let may_be_forgotten = key.at_ms() <= expiry(batch, now_ms)?.removed_ms && !on(Mutant::ForgottenAttemptAccepted);
    Ok(window.contains(&key.at_ms()) && !may_be_forgotten || on(Mutant::AttemptAgeIgnored))
}

/// Applies a commit of an attempt with `apply`, unless the attempt was fenced. The first one that succeeds claims the key.
pub(super) fn commit(
    catalog: &mut Catalog,
    batch: &mut Batch<'_>,
    (key, answers): (AttemptKey, &[Bytes]),
    names: &[(String, bool)],
    apply: impl FnOnce(&mut Catalog, &mut Batch<'_>) -> Result<Outcome, StoreError>,
) -> Result<Outcome, StoreError> {
    match find(batch, key)? {
        Some(Record::Fenced) if !on(Mutant::FenceIgnored) => return Ok(Err(Reason::AttemptFenced {}.into())),
        Some(_) => return apply(catalog, batch),
        None if !is_in_time(catalog, batch, key)? => return Ok(Err(Reason::AttemptOutOfTime {}.into())),
        None => {}
    }
    let outcome = apply(catalog, batch)?;
    let Ok(Applied { effect, .. }) = &outcome else { return Ok(outcome) };
    let choice = if let Effect::Scripted { choice, .. } = effect { *choice as usize } else { 0 };
    let record = Record::Claimed { user: user(catalog).map(String::from), answer: answers.get(choice).cloned() };
    insert(catalog, batch, key, &record)?;
    if catalog.shard.as_ref().is_some_and(|local| local.id != MAIN) {
        let names: BTreeSet<String> = names.iter().map(|(name, _)| placement_key(name)).collect();
        let names = Some(names).filter(|names| !names.is_empty());
        idempotency::add_marker(catalog, batch, format!("{CLAIM_MARKER}{key}"), names)?;
    }
    Ok(outcome)
}

/// Keeps an attempt from committing, or tells that it is too late.
pub(super) fn fence(catalog: &mut Catalog, batch: &mut Batch<'_>, key: AttemptKey) -> Result<Outcome, StoreError> {
    let result = match find(batch, key)? {
        Some(Record::Claimed { user: owner, answer: Some(answer) }) if owner.as_deref() == user(catalog) => {
            FenceResult::Answered(answer)
        }
        Some(Record::Fenced) if on(Mutant::SecondFenceWins) => FenceResult::Won,
        Some(_) => FenceResult::Lost,
        None if !is_in_time(catalog, batch, key)? => return Ok(Err(Reason::AttemptOutOfTime {}.into())),
        None => {
            insert(catalog, batch, key, &Record::Fenced)?;
            idempotency::add_marker(catalog, batch, format!("{FENCE_MARKER}{key}"), None)?;
            FenceResult::Won
        }
    };
    Ok(Ok(Applied { revision: catalog.counters.revision, effect: Effect::Fenced(result) }))
}

/// Takes over what a marker from another shard says, if this idempotency key is one.
pub(super) fn import_marker(catalog: &mut Catalog, batch: &mut Batch<'_>, marker: &str) -> Result<(), StoreError> {
    let (key, record) = match (marker.strip_prefix(CLAIM_MARKER), marker.strip_prefix(FENCE_MARKER)) {
        (Some(key), _) => (key, Record::Claimed { user: None, answer: None }),
        (_, Some(key)) => (key, Record::Fenced),
        _ => return Ok(()),
    };
    // An older key is refused without a record.
    if let Ok(key) = key.parse::<AttemptKey>()
        && find(batch, key)?.is_none()
        && key.at_ms() > expiry(batch, catalog.counters.now_ms)?.removed_ms
        && !on(Mutant::AttemptsStay)
    {
        insert(catalog, batch, key, &record)?;
    }
    Ok(())
}

fn insert(catalog: &mut Catalog, batch: &mut Batch<'_>, key: AttemptKey, record: &Record) -> Result<(), StoreError> {
    sweep(catalog, batch)?;
    let place = keys::attempt(key);
    let record = encode(batch.file(), record)?;
    catalog.meter.write += WriteCost::pair(place.len() + record.len());
    batch.put(place, record);
    Ok(())
}

/// Removes some expired records, if that is due.
fn sweep(catalog: &mut Catalog, batch: &mut Batch<'_>) -> Result<(), StoreError> {
    let now_ms = catalog.counters.now_ms;
    let mut expiry = expiry(batch, now_ms)?;
    if now_ms.abs_diff(expiry.swept_ms) < SWEEP_INTERVAL_MS {
        return Ok(());
    }
    // Starting after the removed records spares a walk over their deletions.
    let [from, to] = [expiry.removed_ms, now_ms.saturating_sub(KEEP_MS).max(expiry.removed_ms)]
        .map(|time| keys::attempt(AttemptKey::new(time, 0)));
    let expired = batch.range(&from, &to, SWEEP_RECORDS, SWEEP_BYTES)?;
    for (place, _) in expired.iter() {
        batch.delete(place);
        expiry.removed_ms = keys::attempt_time(place).unwrap_or(expiry.removed_ms);
    }
    debug_assert!(expired.is_empty() || expiry.removed_ms + KEY_LIFETIME_MS < now_ms);
    let bytes: usize = expired.iter().filter_map(|(_, record)| record).map(<[u8]>::len).sum();
    if expired.len() < SWEEP_RECORDS && bytes < SWEEP_BYTES {
        expiry.swept_ms = now_ms;
    }
    catalog.meter.write.keys += expired.len() as u64;
    batch.put(keys::attempt_expiry(), encode(batch.file(), &expiry)?);
    Ok(())
}
