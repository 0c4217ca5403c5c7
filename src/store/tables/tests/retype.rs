//! Tests of changes of a column's type in tables that take several steps, with writes and copies in between.

use ddb_model::{
    Alteration, Answer, Cell, Code, Effect, Failure, IndexSpec, IndexState, KeyRange, OnConflict, PutRow, Value, Write,
};

use crate::tests::{apply, create, delete, drop_table, plain, put};
use crate::{RaftMetadata, Store};

/// More rows than are checked within the write that changes a type.
const ROWS: u64 = 2_300;

fn one(store: &Store, write: Write) -> Answer {
    store.apply(&[plain(write)], RaftMetadata::default()).unwrap().remove(0)
}

fn retype(column: &str, kind: &str) -> Write {
    Write::AlterTable { name: "t".into(), changes: vec![Alteration::retype(column.into(), kind).unwrap()] }
}

fn step(rows: u32) -> Write {
    Write::FitRows { table: "t".into(), rows }
}

/// A table with numeric texts, and an index on them.
fn filled(unique: &str) -> Store {
    let store = Store::in_memory().unwrap();
    apply(&store, [create("t", &["id:int", &format!("n:text{unique}"), "m"])]);
    let row = |n: u64| PutRow {
        line: n,
        row_id: n.to_string(),
        cells: vec![(1, Cell::Text(n.to_string())), (2, Cell::Text((n % 7).to_string()))],
    };
    let columns = ["id", "n", "m"].map(String::from).to_vec();
    let rows = (0..ROWS).map(row).collect();
    one(&store, Write::PutRows { table: "t".into(), columns, rows, on_conflict: OnConflict::Error }).unwrap();
    store
}

/// The values of column n, and the row ids in the order of its index.
fn seen(store: &Store) -> (Vec<Value>, Vec<String>) {
    let view = store.view();
    let table = view.table("t").unwrap();
    let values = view.scan(&table, None).map(|row| row.unwrap().1.values[1].clone()).collect();
    let keys = view.index_scan(&table, &table.indexes[0], &[KeyRange::default()]);
    (values, keys.map(|key| key.unwrap().text(&table)).collect())
}

/// A copy of this store.
fn copy(store: &Store) -> Store {
    let copy = Store::in_memory().unwrap();
    let mut receiver = copy.receive().unwrap();
    store.view().export().for_each(|chunk| receiver.write(&chunk.unwrap()).unwrap());
    copy.install(receiver.finish().unwrap()).unwrap();
    copy
}

fn refused(answer: Answer, code: Code, said: &str) {
    let Failure { code: own, message, .. } = answer.unwrap_err();
    assert!(own == code && message.contains(said), "{own:?} {message}");
}

#[test]
fn a_large_table_changes_its_types_while_it_is_written_and_copied() {
    let store = filled(":unique");
    assert!(matches!(one(&store, retype("n", "int")).unwrap().effect, Effect::Altering(_)));
    assert_eq!(store.view().builds().unwrap()[0].rows, 1_000);
    assert_eq!(seen(&store).1[..3], ["0", "1", "10"], "until all rows fit, they are texts");
    refused(one(&store, retype("m", "int")), Code::BadRequest, "still being changed");
    // Writes in the meantime have to fit both types, and be unique in both, whether or not their row was already
    // checked.
    refused(one(&store, put("t", 5, &[("n", "five")])), Code::TypeMismatch, "is about to get");
    refused(one(&store, put("t", 5, &[("n", "06")])), Code::UniqueViolation, "row \"6\"");
    apply(&store, [put("t", 5, &[("n", "-5")]), put("t", 2_200, &[("n", "5")]), put("t", 9_000, &[("n", "9000")])]);
    apply(&store, [delete("t", 7)]);
    let other = copy(&store);
    for store in [&store, &other] {
        while !store.view().builds().unwrap().is_empty() {
            apply(store, [step(500)]);
        }
        let (values, keys) = seen(store);
        let mut wanted: Vec<i64> = (0..2_300).filter(|n| *n != 7).chain([9_000]).collect();
        let number = |id: i64| match id {
            5 => -5,
            2_200 => 5,
            id => id,
        };
        assert_eq!(values, wanted.iter().map(|id| Value::Int(number(*id))).collect::<Vec<_>>());
        wanted.sort_by_key(|id| number(*id));
        assert_eq!(keys, wanted.iter().map(ToString::to_string).collect::<Vec<_>>());
        refused(one(store, put("t", 1, &[("n", "2")])), Code::UniqueViolation, "row \"2\"");
        refused(one(store, step(1)), Code::BadRequest, "no column");
    }
    assert_eq!(store.view().digest().unwrap(), other.view().digest().unwrap());
}

#[test]
fn a_row_that_does_not_fit_leaves_all_as_it_was() {
    for (unique, last, said) in
        [("", "x", "row \"2299\" of table \"t\" has text \"x\""), (":unique", "03", "row \"3\"")]
    {
        let store = filled(unique);
        if unique.is_empty() {
            let index = IndexSpec { name: None, columns: vec!["n".into()], unique: false };
            apply(&store, [Write::CreateIndex { table: "t".into(), index }]);
            apply(&store, vec![Write::BuildIndex { table: "t".into(), index: "n".into(), rows: 3_000 }; 2]);
        }
        apply(&store, [put("t", 2_299, &[("n", last)])]);
        let before = seen(&store);
        one(&store, retype("n", "int")).unwrap();
        apply(&store, vec![step(1_000); 2]);
        let view = store.view();
        let table = view.table("t").unwrap();
        let why = table.retype_refusal().unwrap().to_string();
        assert!(why.contains(said), "{why}");
        assert_eq!((seen(&store), &table.indexes[0].state), (before, &IndexState::Ready));
        assert!(view.builds().unwrap().is_empty());
        // The next change starts over, and the old one is forgotten.
        apply(&store, [put("t", 2_299, &[("n", "-1")])]);
        one(&store, retype("n", "float")).unwrap();
        apply(&store, vec![step(1_000); 2]);
        assert_eq!(seen(&store).0[2_299], Value::Float(-1.0));
        assert_eq!(store.view().table("t").unwrap().retype_refusal(), None);
        assert_eq!(store.view().digest().unwrap(), copy(&store).view().digest().unwrap());
    }
}

#[test]
fn a_table_that_is_dropped_on_the_way_leaves_nothing() {
    let store = filled("");
    one(&store, retype("n", "int")).unwrap();
    apply(&store, [drop_table("t")]);
    assert!(store.view().builds().unwrap().is_empty());
    refused(one(&store, step(10)), Code::TableNotFound, "does not exist");
}
