//! Tests of foreign keys that no stored index serves.

use ddb_model::{Operation, Write};

use super::cascades::{applies_inline, delete_parents, family};
use crate::Draft;
use crate::tests::{contents, delete, put};

#[test]
fn a_write_does_not_scan_the_child_for_each_parent() {
    let store = family("code:unique", 100, 1_000);
    // The budget is about four scans.
    assert!(applies_inline(&store, delete_parents(0..50)));
    let counts: Vec<u64> = store.view().tables().unwrap().iter().map(|(_, rows)| *rows).collect();
    assert_eq!(counts, [500, 50]);
}

#[test]
fn a_temporary_index_follows_writes_and_rollbacks() {
    let remove = |id: u32| Operation::Delete { table: "p".into(), row_id: id.to_string(), if_exists: false };
    let writes = [
        Write::Transaction { checks: Vec::new(), operations: [0, 1, 99].map(remove).into() },
        delete_parents(0..3),
        put("c", 100, &[("code", "k3")]),
        put("c", 3, &[("code", "k9")]),
        put("c", 9, &[("code", "k3")]),
        delete("c", 13),
        delete("p", 3),
    ];
    let [temporary, stored] = ["code:unique", "code:text:unique"].map(|code| {
        let mut draft = Draft::new(&family(code, 10, 30).view()).unwrap();
        let results = writes.each_ref().map(|write| draft.apply_whole(write).unwrap());
        assert_eq!(results, [false, true, true, true, true, true, true]);
        contents(&draft.view())
    });
    assert_eq!(temporary, stored);
}

#[test]
fn a_draft_counts_the_rows_that_a_cascade_deletes() {
    let view = family("code:unique", 10, 30).view();
    // The first draft binds the keys, and the second one finds them cached.
    for _ in 0..2 {
        let mut draft = Draft::new(&view).unwrap();
        assert!(draft.apply_whole(&delete("p", 3)).unwrap());
        let counts: Vec<u64> = draft.view().tables().unwrap().iter().map(|(_, rows)| *rows).collect();
        assert_eq!(counts, [27, 9]);
    }
}
