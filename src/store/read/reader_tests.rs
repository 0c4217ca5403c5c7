//! Tests of reading rows by their keys when these are close together, from the file and with changes in memory.

use ddb_disk::SimDisk;
use ddb_model::RowKey;

use crate::tests::{apply, create, delete, on, put};

#[test]
fn a_reader_finds_each_row_wherever_the_one_before_was() {
    let disk = SimDisk::new();
    let store = on(&disk);
    apply(&store, [create("t", &["v"])]);
    let mut ids: Vec<String> = ('a'..='z').map(|last| format!("k{last}")).collect();
    // Between some of them are so many rows that they are in different pages.
    ids.extend(["kc", "kd", "kx"].iter().flat_map(|id| (0..100).map(move |n| format!("{id}-{n:03}"))));
    apply(&store, ids.iter().map(|id| put("t", id, &[("v", id)])));
    apply(&store, ["kb", "ke", "kf", "kz"].map(|id| delete("t", id)));
    store.checkpoint().unwrap();
    drop(store);
    // After reopening, nothing is in memory.
    let store = on(&disk);
    let in_file = store.view();
    apply(&store, ["kg", "kz"].map(|id| put("t", id, &[("v", "new")])));
    apply(&store, ["kh", "ki"].map(|id| delete("t", id)));
    for view in [in_file, store.view()] {
        let table = view.table("t").unwrap();
        let same = |lasts: Vec<u8>| {
            let keys = lasts.iter().map(|last| RowKey(vec![b'k', *last]));
            let row = |key: RowKey| view.row(&table, &key).unwrap().map(|row| (key, row));
            let read: Vec<_> = view.rows_under(&table, keys.clone().map(Ok)).map(Result::unwrap).collect();
            assert_eq!(read, keys.filter_map(row).collect::<Vec<_>>(), "{lasts:?}");
        };
        for step in [1, 2, 3, 7, 25] {
            let rising = (b'a'..=b'z').step_by(step);
            same(rising.clone().chain(rising.clone().rev()).chain(rising.flat_map(|last| [last, last])).collect());
        }
        // Forwards in the file, back to a key that is in memory in the second view, and forwards again.
        same(b"jklgj".to_vec());
    }
}

#[test]
fn a_batch_that_would_block_has_no_effect_and_can_be_repeated() {
    let store = on(&SimDisk::new());
    let rows = |value: &'static str| (0..300).map(move |id| put("t", id, &[("v", &value.repeat(200))]));
    apply(&store, [create("t", &["v"])].into_iter().chain(rows("a")));
    store.checkpoint_and_keep(0).unwrap();
    let before = store.view().digest().unwrap();
    // It empties the page cache.
    store.set_memory(0);
    let batch: Vec<_> = rows("b").map(crate::tests::plain).collect();
    assert!(crate::try_nonblocking(|| store.apply(&batch, <_>::default())).is_none());
    assert_eq!(store.view().digest().unwrap(), before);
    assert!(store.apply(&batch, <_>::default()).unwrap().iter().all(Result::is_ok));
    assert_eq!(store.view().revision(), 601);
}
