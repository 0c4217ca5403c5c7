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
        let results = draft.apply_to("p", &writes).unwrap();
        assert!(results[0].is_err() && results[1..].iter().all(Result::is_ok), "{results:?}");
        contents(&draft.view())
    });
    assert_eq!(temporary, stored);
}
