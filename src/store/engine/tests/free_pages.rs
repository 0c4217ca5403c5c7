//! Tests of giving free pages back to the disk.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Instant;

use crate::engine::database::SLOW_READER_TIME;
use crate::tests::{apply, contents, create, delete, drop_table, put};
use crate::{Store, View};

fn allocated_mib(path: &Path) -> u64 {
    (path.metadata().unwrap().blocks() * 512) >> 20
}

#[test]
fn free_pages_return_to_the_disk_once_no_view_reads_them() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("store");
    let store = Store::open(&path).unwrap();
    apply(&store, [create("t", &["v"]), create("u", &["v"])]);
    apply(&store, (0..100).map(|n| put("t", n, &[("v", &"x".repeat(60_000))])));
    apply(&store, (0..500).map(|n| put("u", n, &[("v", &"y".repeat(500))])));
    store.checkpoint_and_keep(0).unwrap();
    let old = store.view();
    let before = contents(&old);
    apply(&store, [drop_table("t")]);
    store.checkpoint_and_keep(0).unwrap();
    store.release_free_pages(None).unwrap();
    assert_eq!(allocated_mib(&path), 6);
    assert_eq!(contents(&old), before);

    drop(old);
    store.release_free_pages(None).unwrap();
    assert_eq!(allocated_mib(&path), 0);
    drop(store);
    assert_eq!(contents(&Store::open(&path).unwrap().view()), before[1..]);
}

/// A store with a dropped table of 6 MiB, and a view that still has it.
fn with_view_of_dropped_table(path: &Path, empties_cache: bool) -> (Store, View) {
    let store = Store::open(path).unwrap();
    apply(&store, [create("t", &["v"]), create("u", &["v"]), put("u", 1, &[("v", "stays")])]);
    apply(&store, (0..100).map(|n| put("t", n, &[("v", &"x".repeat(60_000))])));
    store.checkpoint_and_keep(0).unwrap();
    let old = store.view();
    assert!(!empties_cache || store.release_write_caches().unwrap());
    apply(&store, [drop_table("t")]);
    store.checkpoint_and_keep(0).unwrap();
    (store, old)
}

fn is_ended(view: &View) -> bool {
    let error = view.scan(&view.table("t").unwrap(), None).find_map(Result::err);
    error.inspect(|error| assert!(error.is_of_ended_view(), "{error}")).is_some()
}

#[test]
fn a_slow_reader_is_ended_if_it_keeps_too_much() {
    for empties_cache in [false, true] {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("store");
        let (store, old) = with_view_of_dropped_table(&path, empties_cache);
        let (began, current) = (Instant::now(), store.view());
        store.release_free_pages(Some((0, began))).unwrap();
        assert!(!is_ended(&old), "it is not slow yet");
        let later = Instant::now() + SLOW_READER_TIME;
        store.release_free_pages(Some((8 << 20, later))).unwrap();
        assert!(!is_ended(&old) && allocated_mib(&path) == 6, "there is room for it");
        store.release_free_pages(Some((4 << 20, later))).unwrap();
        assert!(is_ended(&old) && allocated_mib(&path) == 0);

        let before = contents(&current);
        drop((old, current));
        apply(&store, [create("v", &["v"])]);
        store.checkpoint_and_keep(0).unwrap();
        drop(store);
        assert_eq!(contents(&Store::open(&path).unwrap().view())[..1], before);
    }
}

#[test]
fn a_slow_reader_of_a_replaced_file_is_ended() {
    let directory = tempfile::tempdir().unwrap();
    let (store, old) = with_view_of_dropped_table(&directory.path().join("store"), false);
    let mut receiver = store.receive().unwrap();
    crate::Export::new(store.snapshot()).for_each(|frame| receiver.write(&frame.unwrap()).unwrap());
    store.install(receiver.finish().unwrap()).unwrap();
    store.release_free_pages(Some((0, Instant::now()))).unwrap();
    assert!(!is_ended(&old));
    store.release_free_pages(Some((4 << 20, Instant::now() + SLOW_READER_TIME))).unwrap();
    assert!(is_ended(&old));
    assert_eq!(contents(&store.view()).len(), 1);
}

#[test]
#[ignore = "slow"]
fn a_file_with_holes_takes_writes_and_restarts() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("store");
    let (mut store, model) = (Store::open(&path).unwrap(), Store::in_memory().unwrap());
    for own in [&store, &model] {
        apply(own, [create("t", &["v"])]);
    }
    let mut views = std::collections::VecDeque::new();
    for round in 0..30 {
        let value = "x".repeat([900, 9_000, 3_000][round % 3]);
        let write = |n: usize| if n % 5 < round % 5 { delete("t", n) } else { put("t", n, &[("v", &value)]) };
        for own in [&store, &model] {
            apply(own, (0..1_500).step_by(1 + round % 4).map(write));
        }
        store.checkpoint_and_keep(0).unwrap();
        views.push_front((store.view(), model.view()));
        views.truncate(round % 3);
        if round % 7 == 6 {
            views.clear();
            drop(store);
            store = Store::open(&path).unwrap();
        }
        store.release_free_pages(None).unwrap();
        for (view, expected) in views.iter().chain([&(store.view(), model.view())]) {
            assert!(contents(view) == contents(expected), "round {round}");
        }
    }
}
