//! Tests of how much work the actions of foreign keys do, and on which thread.

use ddb_model::{Change, ColumnSpec, Write};

use crate::tests::{apply, plain, put};
use crate::{Store, try_nonblocking};

/// A store with the tables `p` and `c`, which refers to it by `code`. The ids of both begin at 0.
pub(super) fn family(code: &str, parents: usize, children: usize) -> Store {
    let create = |name: &str, code: &str| {
        Write::create_table(
            name.into(),
            ["id:int", code].map(|spec| ColumnSpec::parse(spec).unwrap()).into(),
            None,
            false,
        )
    };
    let schema = [
        Write::RaiseEdition { to: 3 },
        create("p", code),
        create("c", "code:text:references=p.code:on-delete=cascade"),
    ];
    let rows = |table, count| (0..count).map(move |id| put(table, id, &[("code", &format!("k{}", id % parents))]));
    let store = Store::in_memory().unwrap();
    let writes = schema.into_iter().chain(rows("p", parents)).chain(rows("c", children));
    assert!(apply(&store, writes).iter().all(Result::is_ok));
    // Sorting the new keys would block.
    store.view().digest().unwrap();
    store
}

pub(super) fn delete_parents(ids: std::ops::Range<usize>) -> Write {
    let row_ids = ids.map(|id| id.to_string()).collect();
    Write::ChangeRows { table: "p".into(), row_ids, filters: Vec::new(), change: Change::Delete, last: true }
}

/// Applies a write if it stays within the budget of a thread that must not block.
pub(super) fn applies_inline(store: &Store, write: Write) -> bool {
    try_nonblocking(|| store.apply(&[plain(write)], <_>::default())).is_some_and(|answers| answers.unwrap()[0].is_ok())
}

#[test]
fn a_long_cascade_leaves_the_nonblocking_thread_without_effect() {
    let store = family("code:text:unique", 50, 5_000);
    assert!(applies_inline(&store, delete_parents(0..1)));
    let before = store.view().digest().unwrap();
    assert!(!applies_inline(&store, delete_parents(1..50)));
    assert_eq!(store.view().digest().unwrap(), before);
    assert!(apply(&store, [delete_parents(1..50)])[0].is_ok());
    assert!(store.view().tables().unwrap().iter().all(|(_, rows)| *rows == 0));
}
