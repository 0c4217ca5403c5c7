//! Tests of shrinking the file: free space returns to the disk, and no step loses anything.

use std::io::ErrorKind;
use std::sync::Arc;

use crate::engine::database::Database;
use crate::engine::shrink::{Copied, copy};
use crate::files::pages;
use crate::tests::{apply, contents, create, delete, drop_table, on, put};
use crate::{RaftMetadata, Store};
use ddb_disk::{Disk as _, SimDisk};
use ddb_world::spawn_low_priority;

const MIB: u64 = 1 << 20;

/// Writes rows of nearly a mebibyte to table `t`, makes them durable, and removes all but `left`.
fn fill_and_empty(store: &Store, left: usize) {
    let rows = 18;
    let large = "x".repeat((1 << 20) - 1_000);
    apply(store, [create("t", &["v"]), create("u", &["v"])]);
    apply(store, (0..200).map(|n| put("u", n, &[("v", "stays")])));
    apply(store, (0..rows).map(|n| put("t", n, &[("v", &large)])));
    store.checkpoint().unwrap();
    apply(store, (left..rows).map(|n| delete("t", n)));
}

/// A throttled checkpoint.
async fn checkpoint_aside(store: &Store) -> RaftMetadata {
    let store = store.clone();
    spawn_low_priority(move || store.checkpoint()).await.unwrap().unwrap()
}

#[tokio::test]
async fn a_file_with_much_room_for_little_becomes_small_when_little_is_written() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("store");
    let store = Store::open(&path).unwrap();
    fill_and_empty(&store, 1);
    assert!(store.disk_bytes() > 18 * MIB);
    let (old, marks) = (store.view(), store.marks());
    let before = contents(&old);
    store.checkpoint().unwrap();
    assert!(store.disk_bytes() > 18 * MIB && store.is_untidy(), "somebody waited for this one");
    // There were no writes since.
    assert_eq!(checkpoint_aside(&store).await, marks);
    assert!(store.disk_bytes() < 6 * MIB, "{} bytes", store.disk_bytes());
    assert_eq!(std::fs::metadata(&path).unwrap().len() / MIB, store.disk_bytes() / MIB);
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 1);
    assert!(!store.is_untidy());
    assert!(!store.is_file_replaced());
    assert_eq!((contents(&old), contents(&store.view())), (before.clone(), before));

    apply(&store, [put("u", "later", &[]), drop_table("t")]);
    store.checkpoint().unwrap();
    let now = contents(&store.view());
    drop((store, old));
    assert_eq!(contents(&Store::open(&path).unwrap().view()), now);
}

#[tokio::test]
async fn a_file_in_use_stays_as_it_is() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::open(&directory.path().join("store")).unwrap();
    fill_and_empty(&store, 14);
    store.checkpoint().unwrap();
    checkpoint_aside(&store).await;
    assert!(store.disk_bytes() > 18 * MIB && !store.is_untidy());
}

#[test]
#[ignore = "slow"]
fn a_power_cut_on_the_way_to_a_smaller_file_loses_nothing() {
    let disk = SimDisk::new();
    let store = on(&disk);
    fill_and_empty(&store, 0);
    store.checkpoint().unwrap();
    let expected = (store.view().digest().unwrap(), store.marks());
    drop(store);
    for operations in 0.. {
        let disk = disk.after_power_loss(0);
        let store = on(&disk);
        disk.fail_after(operations, ErrorKind::Other);
        let shrink = || {
            let new = Database::open("new", Arc::new(pages(disk.create("new").ok()?))).ok()?;
            assert_eq!(copy(&store.snapshot().base, &new, || true).ok()?, Copied::Whole);
            disk.rename("new", "store").and_then(|()| disk.sync_dir()).ok()
        };
        let finished = shrink().is_some();
        for seed in 0..3 {
            let found = on(&disk.after_power_loss(seed));
            let state = (found.view().digest().unwrap(), found.marks());
            assert_eq!(state, expected, "cut after {operations} operations, seed {seed}");
            assert!(!finished || found.disk_bytes() < 6 * MIB);
        }
        if finished {
            assert!(operations > 5, "only {operations} operations");
            return;
        }
    }
}

#[test]
fn a_copy_ends_when_it_is_told_to_or_would_not_be_smaller() {
    let (disk, other) = (SimDisk::new(), SimDisk::new());
    let store = on(&disk);
    fill_and_empty(&store, 14);
    store.checkpoint().unwrap();
    let new = |name| Database::open(name, Arc::new(pages(other.create(name).unwrap()))).unwrap();
    let base = store.snapshot().base.clone();
    assert_eq!(copy(&base, &new("a"), || false).unwrap(), Copied::Stopped);
    assert_eq!(copy(&base, &new("b"), || true).unwrap(), Copied::Dense);
}
