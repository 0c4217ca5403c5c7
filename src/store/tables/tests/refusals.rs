//! Tests of remembered refusals: stored as text in edition 1, as facts since edition 2.

use ddb_model::{Answer, Code, Edition, IdempotencyKey, IndexSpec, IndexState, Proposal, Write};

use super::goldens;
use crate::tables::keys;
use crate::tables::records::{Kept, Remembered, decode};
use crate::tests::{apply, create, keyed, plain, put};
use crate::transfer::{Frame, parse};
use crate::{RaftMetadata, Store};

fn in_second_edition() -> Store {
    let store = Store::in_memory().unwrap();
    raise(&store);
    store
}

fn raise(store: &Store) {
    apply(store, [Write::RaiseEdition { to: 2 }]);
    assert_eq!(store.view().edition(), 2);
}

/// A copy of this store.
fn copy(store: &Store) -> Store {
    let copy = Store::in_memory().unwrap();
    let mut receiver = copy.receive().unwrap();
    store.view().export().for_each(|chunk| receiver.write(&chunk.unwrap()).unwrap());
    copy.install(receiver.finish().unwrap()).unwrap();
    copy
}

/// The answers that a store remembers.
fn remembered(store: &Store) -> Vec<Kept> {
    let chunks: Vec<Vec<u8>> = store.view().export().map(Result::unwrap).collect();
    let mut kept = Vec::new();
    for chunk in &chunks {
        if let Some((Frame::Pairs(pairs), _)) = parse(chunk).unwrap() {
            let answers = pairs.into_iter().filter(|(key, _)| key[0] == keys::ANSWER);
            kept.extend(answers.map(|(_, record)| decode::<Remembered>("store", record).unwrap().answer));
        }
    }
    kept
}

/// The writes of the goldens, with a new key for each that has none.
fn scripts() -> Vec<Vec<Proposal>> {
    let scripts = goldens::writes().into_iter().map(|(_, batches)| batches.concat());
    let key = |(place, mut proposal): (usize, Proposal)| {
        proposal.key.get_or_insert_with(|| IdempotencyKey { key: format!("own {place}"), digest: place as u128 });
        Proposal { at_ms: 0, ..proposal }
    };
    scripts.filter(|all| all.len() < 10_000).map(|all| all.into_iter().enumerate().map(key).collect()).collect()
}

fn answers(store: &Store, writes: &[Proposal]) -> Vec<Answer> {
    store.apply(writes, RaftMetadata::default()).unwrap()
}

#[test]
#[ignore = "slow"]
fn a_repeated_write_gets_its_first_answer_in_each_edition_and_from_a_copy() {
    let mut refused = 0;
    for writes in scripts() {
        let (first, second) = (Store::in_memory().unwrap(), in_second_edition());
        for store in [&first, &second] {
            let said = answers(store, &writes);
            assert_eq!(answers(store, &writes), said);
            assert_eq!(answers(&copy(store), &writes), said);
            refused += said.iter().filter(|answer| answer.is_err()).count();
            // Refusals stored as text stay text, and every later edition can read them.
            raise(store);
            assert_eq!(answers(store, &writes), said);
        }
        assert!(remembered(&first).iter().all(|kept| !matches!(kept, Kept::Refused(_))));
        assert!(remembered(&second).iter().all(|kept| !matches!(kept, Kept::Worded(_))));
    }
    assert!(refused > 200, "{refused}");
}

#[test]
fn the_first_edition_keeps_the_words_of_release_0_1_and_the_second_has_those_of_today() {
    let index = IndexSpec { name: None, columns: vec!["id".into()], unique: false };
    let write = keyed("k", 0, Write::CreateIndex { table: "t".into(), index });
    for (store, words) in [
        (Store::in_memory().unwrap(), "is the row id, by which rows are found without an index; nothing was created"),
        (in_second_edition(), "is the row id and needs no index; nothing was created"),
    ] {
        apply(&store, [create("t", &["id"])]);
        for store in [&store, &store, &copy(&store)] {
            let failure = answers(store, std::slice::from_ref(&write)).remove(0).unwrap_err();
            assert_eq!((failure.code, failure.message), (Code::BadRequest, format!("column \"id\" {words}")));
        }
    }
}

#[test]
fn an_index_that_cannot_be_built_keeps_the_reason_as_facts_from_the_second_edition_on() {
    let states = [Store::in_memory().unwrap(), in_second_edition()].map(|store| {
        apply(&store, [create("t", &["a"]), put("t", 1, &[("a", "x")]), put("t", 2, &[("a", "x")])]);
        let index = IndexSpec { name: Some("i".into()), columns: vec!["a".into()], unique: true };
        let build = Write::BuildIndex { table: "t".into(), index: "i".into(), rows: 9 };
        let writes = [Write::CreateIndex { table: "t".into(), index }, build].map(plain);
        assert!(answers(&store, &writes).iter().all(Result::is_ok));
        copy(&store).view().table("t").unwrap().indexes[0].state.clone()
    });
    let [IndexState::Failed(words), IndexState::Refused(refusal)] = states else { panic!("{states:?}") };
    assert_eq!(words, "rows \"1\" and \"2\" of table \"t\" have the same values");
    assert_eq!(refusal.why(Edition(2)), words);
}
