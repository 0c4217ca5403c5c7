//! Tests of giving free pages back to the disk.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use crate::Store;
use crate::tests::{apply, contents, create, delete, drop_table, put};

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
    store.release_free_pages().unwrap();
    assert_eq!(allocated_mib(&path), 6);
    assert_eq!(contents(&old), before);

    drop(old);
    store.release_free_pages().unwrap();
    assert_eq!(allocated_mib(&path), 0);
    drop(store);
    assert_eq!(contents(&Store::open(&path).unwrap().view()), before[1..]);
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
        store.release_free_pages().unwrap();
        for (view, expected) in views.iter().chain([&(store.view(), model.view())]) {
            assert!(contents(view) == contents(expected), "round {round}");
        }
    }
}
