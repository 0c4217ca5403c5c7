//! Claims and fences of attempts, and their expiry.

use bytes::Bytes;

use crate::tables::keys;
use crate::tests::{apply, create, put};
use crate::{RaftMetadata, Store};
use ddb_model::{Answer, AttemptKey, EIGHTH_EDITION, Effect, FenceResult, Guard, Proposal, Reason, Script, Write};

const MINUTE: u64 = 60_000;
const START: u64 = 1_000 * MINUTE;

fn store() -> Store {
    let store = Store::in_memory().unwrap();
    apply(&store, [Write::RaiseEdition { to: EIGHTH_EDITION }, create("t", &["v"])]);
    store
}

fn apply_at(store: &Store, at_ms: u64, write: Write) -> Answer {
    store.apply(&[Proposal { write, key: None, at_ms }], RaftMetadata::default()).unwrap().remove(0)
}

fn commit(key: AttemptKey, table: &str, answer: &'static str) -> Write {
    let script = Script { steps: vec![put(table, 1, &[])], ..Script::empty() };
    script.into_write(Vec::new()).with_guard(Guard::Attempt { key, answers: vec![answer.into()] })
}

fn fence(store: &Store, at_ms: u64, key: AttemptKey) -> FenceResult {
    let Effect::Fenced(result) = apply_at(store, at_ms, Write::FenceAttempt(key)).unwrap().effect else { panic!() };
    result
}

fn records(store: &Store) -> usize {
    store.view().snapshot().range(vec![keys::ATTEMPT, 0], vec![keys::END]).unwrap().count()
}

#[test]
fn the_first_commit_that_succeeds_claims_the_key() {
    let (store, key) = (store(), AttemptKey::new(START, 1));
    apply_at(&store, START, commit(key, "missing", "refused")).unwrap_err();
    apply_at(&store, START, commit(key, "t", "first")).unwrap();
    apply_at(&store, START, commit(key, "t", "second")).unwrap();
    assert_eq!(fence(&store, START, key), FenceResult::Answered(Bytes::from("first")));
}

#[test]
fn a_fence_wins_once_and_takes_no_revision() {
    let (store, key) = (store(), AttemptKey::new(START, 1));
    let revision = store.view().revision();
    assert_eq!([fence(&store, START, key), fence(&store, START, key)], [FenceResult::Won, FenceResult::Lost]);
    let refusal = apply_at(&store, START, commit(key, "t", "late")).unwrap_err();
    assert_eq!(refusal.reason(), Some(&Reason::AttemptFenced {}));
    assert_eq!(store.view().revision(), revision);
}

#[test]
fn records_expire_after_ten_minutes_a_few_at_a_time() {
    let store = store();
    let commit_at = |at_ms, secret| apply_at(&store, at_ms, commit(AttemptKey::new(at_ms, secret), "t", "")).unwrap();
    (0..300).for_each(|secret| drop(commit_at(START, secret)));
    commit_at(START + 10 * MINUTE, 0);
    assert_eq!(records(&store), 301);
    commit_at(START + 11 * MINUTE, 0);
    assert_eq!(records(&store), 302 - 256);
    commit_at(START + 11 * MINUTE, 1);
    assert_eq!(records(&store), 3);
}

#[test]
fn a_clock_that_was_far_ahead_stops_no_attempt() {
    let store = store();
    for at_ms in [START + 100 * MINUTE, START + 120 * MINUTE, START, START + 11 * MINUTE] {
        apply_at(&store, at_ms, commit(AttemptKey::new(at_ms, 1), "t", "")).unwrap();
    }
    assert_eq!(records(&store), 2, "records expire as before");
}
