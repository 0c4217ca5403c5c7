//! Tests of dropped tables that are retained.

use ddb_model::{Code, RestoreStep, Write};

use crate::tables::keys;
use crate::tests::{apply, contents, create, drop_table, put};
use crate::{Store, UndoScope};

fn filled(edition: u32) -> Store {
    let store = Store::in_memory().unwrap();
    apply(&store, [Write::RaiseEdition { to: edition }]);
    apply(&store, [create("t", &["id:int", "v:text:unique"]), put("t", 1, &[("v", "a")])]);
    store
}

/// The write that reverts the last revision.
fn undrop(store: &Store) -> Write {
    let from = store.view().revision();
    let scope = UndoScope { from, to: None, table: None, by: None, skips_conflicts: false, part: None };
    Write::Undrop(
        store.view().plan_undrop(&scope, &mut crate::PlanMemory::new(&|_, _| Ok(()))).unwrap().unwrap().undrop,
    )
}

fn refusal(store: &Store, writes: impl IntoIterator<Item = Write>) -> Code {
    apply(store, writes).pop().unwrap().unwrap_err().code
}

fn has_data(store: &Store) -> bool {
    store.checkpoint().unwrap();
    let spaces = [keys::ROW, keys::INDEX, keys::COUNT, keys::RETAINED];
    spaces.into_iter().any(|space| store.snapshot().base.scan(&[space], &[space + 1]).unwrap().next().is_some())
}

#[test]
fn snapshot_carries_retained_rows_indexes_and_count() {
    let (store, expected, copy) = (filled(4), filled(4), Store::in_memory().unwrap());
    apply(&expected, [put("t", 2, &[])]);
    apply(&store, [put("t", 2, &[]), drop_table("t")]);
    assert!(has_data(&store));
    let mut receiver = copy.receive().unwrap();
    store.view().export().for_each(|chunk| receiver.write(&chunk.unwrap()).unwrap());
    copy.install(receiver.finish().unwrap()).unwrap();
    let digest = copy.view().digest().unwrap();
    assert_eq!((digest, digest.tables, digest.rows), (store.view().digest().unwrap(), 0, 0));
    assert_eq!(refusal(&copy, [undrop(&copy), put("t", 3, &[("v", "a")])]), Code::UniqueViolation);
    assert_eq!(contents(&copy.view()), contents(&expected.view()));
}

#[test]
fn each_purge_frees_the_data() {
    for purge in [
        Write::TrimHistory { through: 3 },
        Write::PurgeTable { name: "t".into() },
        Write::PurgeRetained { tables: vec![(3, 0)] },
        Write::Restore(RestoreStep::Show { restore: "r".into(), tables: 0, whole: true, replace: false }),
    ] {
        let store = filled(4);
        apply(&store, [drop_table("t")]);
        apply(&store, [Write::TrimHistory { through: 2 }]);
        assert!(has_data(&store));
        assert_eq!([0, 1_000].map(|room| store.view().retained_beyond(room).unwrap().len()), [1, 0]);
        assert_eq!(refusal(&store, [purge, undrop(&store)]), Code::Conflict);
        assert!(!has_data(&store));
    }
}

#[test]
fn edition_3_retains_nothing() {
    let store = filled(3);
    apply(&store, [drop_table("t")]);
    assert!(!has_data(&store));
}

#[test]
fn write_after_the_plan_is_a_conflict() {
    let store = filled(4);
    let copy = RestoreStep::CopyWhole { restore: "r".into(), table: "t".into() };
    apply(&store, [copy, RestoreStep::Replace { restore: "r".into(), table: "t".into() }].map(Write::Restore));
    let planned = undrop(&store);
    assert_eq!(refusal(&store, [put("t", 5, &[]), planned.clone()]), Code::Conflict);
    assert_eq!(refusal(&store, [planned]), Code::Conflict);
    apply(&store, [drop_table("t")]);
    assert_eq!(refusal(&store, [create("t", &["v"]), undrop(&store)]), Code::Conflict);
}
