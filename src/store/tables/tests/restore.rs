//! Tests of restores: the tables become visible all at once.

use ddb_model::{Alteration, Code, RestoreStep, RowKey, Table, Value, Write, hidden_name};

use crate::tests::{apply, contents, create, keyed, put};
use crate::{RaftMetadata, Store};

fn step(store: &Store, step: RestoreStep) -> Result<u64, Code> {
    let answer = apply(store, [Write::Restore(step)]).remove(0);
    answer.map(|applied| applied.revision).map_err(|failure| failure.code)
}

/// Puts the contents of `from` into hidden tables of restore `r`, at `revision`.
fn fill(store: &Store, from: &Store, revision: u64) -> u64 {
    let view = from.view();
    let tables: Vec<_> = view.tables().unwrap().into_iter().map(|(table, _)| table).collect();
    let mut reader = crate::Contents::default();
    for frame in view.contents(&tables, false) {
        for held in reader.take(&frame.unwrap()).unwrap() {
            let name = held.table().unwrap().name.clone();
            if let Some(next) = held.step("r", &name, revision) {
                step(store, next).unwrap();
            }
        }
    }
    assert!(reader.is_whole());
    tables.len() as u64
}

fn source() -> Store {
    let store = Store::in_memory().unwrap();
    apply(&store, [create("t", &["id:int", "v:text:unique"]), create("u", &["v"])]);
    apply(&store, (0..50).map(|n| put("t", n, &[("v", &format!("v{n}"))])));
    store
}

fn show(tables: u64, whole: bool, replace: bool) -> RestoreStep {
    RestoreStep::Show { restore: "r".into(), tables, whole, replace }
}

#[test]
fn tables_appear_at_once_with_their_indexes_and_new_revisions() {
    let (source, store) = (source(), Store::in_memory().unwrap());
    let old = keyed("k", 1, create("t", &["w"]));
    assert!(store.apply(std::slice::from_ref(&old), RaftMetadata::default()).unwrap()[0].is_ok());
    let before = contents(&store.view());
    let revision = step(&store, RestoreStep::Begin { least: 1_000 }).unwrap();
    let tables = fill(&store, &source, revision);
    assert_eq!((revision, store.view().revision()), (1_000, 1_000));
    assert_eq!(contents(&store.view()), before, "nobody sees them");
    assert!(store.view().table(&hidden_name("r", "t")).is_err());
    assert_eq!(apply(&store, [put(&hidden_name("r", "t"), 1, &[])])[0].as_ref().unwrap_err().code, Code::TableNotFound);
    assert_eq!(store.view().restores().unwrap().len(), 1);
    assert_eq!(step(&store, show(tables, true, false)), Err(Code::NotEmpty));
    assert_eq!(step(&store, show(tables, true, true)), Ok(1_001));

    let (now, then) = (contents(&store.view()), contents(&source.view()));
    assert_eq!(now.len(), 2);
    for ((name, count, rows), (known, wanted, old)) in now.iter().zip(&then) {
        assert_eq!((name, count, rows.len()), (known, wanted, old.len()));
        assert!(rows.iter().zip(old).all(|((key, row), (old, was))| key == old && row.values == was.values));
        assert!(rows.iter().all(|(_, row)| row.revision == 1_000));
    }
    let taken = apply(&store, [put("t", 99, &[("v", "v7")])]).remove(0);
    assert_eq!(taken.unwrap_err().code, Code::UniqueViolation);
    // The idempotency key can be used again, and its old answer is forgotten.
    let again = store.apply(&[keyed("k", 2, create("new", &["v"]))], RaftMetadata::default()).unwrap();
    assert!(again[0].is_ok(), "{again:?}");
    let copy = Store::in_memory().unwrap();
    let mut receiver = copy.receive().unwrap();
    store.view().export().for_each(|chunk| receiver.write(&chunk.unwrap()).unwrap());
    copy.install(receiver.finish().unwrap()).unwrap();
    let repeated = copy.apply(&[keyed("k", 3, create("new", &["v"]))], RaftMetadata::default()).unwrap();
    assert_eq!(repeated, again, "a copy forgets the same");
}

#[test]
fn what_is_given_up_leaves_nothing_and_cannot_go_on() {
    let (source, store) = (source(), Store::in_memory().unwrap());
    apply(&store, [create("mine", &["v"]), put("mine", 1, &[])]);
    let before = contents(&store.view());
    let revision = step(&store, RestoreStep::Begin { least: 0 }).unwrap();
    let tables = fill(&store, &source, revision);
    assert!(step(&store, RestoreStep::Abandon { restore: "r".into() }).is_ok());
    assert!(store.view().restores().unwrap().is_empty());
    assert_eq!(store.view().digest().unwrap().tables, 1);
    assert_eq!(contents(&store.view()), before);
    assert_eq!(step(&store, show(tables, false, false)), Err(Code::NotFound));
    let rows = vec![(RowKey(b"1".to_vec()), Vec::new())];
    assert_eq!(step(&store, RestoreStep::Rows { table: hidden_name("r", "u"), rows }), Err(Code::NotFound));
    let table = Table::clone(&store.view().table("mine").unwrap());
    assert!(step(&store, RestoreStep::Table(table)).is_err(), "a table that everybody sees is none of a restore");
}

#[test]
fn columns_that_changed_their_types_come_back_as_they_are() {
    let (source, store) = (Store::in_memory().unwrap(), Store::in_memory().unwrap());
    let retype = |column: &str| Write::AlterTable {
        name: "t".into(),
        changes: vec![Alteration::retype(column.into(), "int").unwrap()],
    };
    apply(&source, [create("t", &["id:int", "n:text", "m:text"])]);
    apply(&source, (0..1_500).map(|n| put("t", n, &[("n", &n.to_string()), ("m", "7")])));
    let look = || Write::FitRows { table: "t".into(), rows: 1_000 };
    assert!(apply(&source, [retype("n"), look(), retype("m")]).iter().all(Result::is_ok));
    assert!(source.view().table("t").unwrap().awaited().is_some(), "the second change has not come to its end");

    let revision = step(&store, RestoreStep::Begin { least: 0 }).unwrap();
    let tables = fill(&store, &source, revision);
    step(&store, show(tables, true, false)).unwrap();
    let values = |store: &Store| {
        let rows = contents(&store.view()).remove(0).2;
        rows.into_iter().map(|(_, row)| row.values).collect::<Vec<_>>()
    };
    assert_eq!(values(&store), values(&source));
    assert_eq!(values(&store)[1_499][1..], [Value::Int(1_499), Value::Text("7".into())]);
    // The interrupted change of types can be requested again.
    assert!(apply(&store, [retype("m"), look()]).iter().all(Result::is_ok));
    assert_eq!(values(&store)[0][2], Value::Int(7));
}

#[test]
fn ids_continue_after_a_replacement_that_has_generated_lower_ones() {
    let store = Store::in_memory().unwrap();
    apply(&store, [Write::RaiseEdition { to: 3 }, create("t", &["id:int"]), put("t", 50, &[])]);
    let (restore, table) = (|| "r".to_string(), || "t".to_string());
    step(&store, RestoreStep::CopyWhole { restore: restore(), table: table() }).unwrap();
    let rows = vec![ddb_model::PutRow { line: 1, row_id: String::new(), cells: vec![] }];
    let (hidden, on_conflict) = (hidden_name("r", "t"), Default::default());
    apply(
        &store,
        [Write::AppendRows { table: hidden, columns: vec![], rows, on_conflict, text_ids: vec!["u".into()] }],
    );
    step(&store, RestoreStep::Replace { restore: restore(), table: table() }).unwrap();
    apply(&store, [Write::InsertNew { table: table(), row_id: String::new(), cells: vec![] }]);
    let ids: Vec<Value> = contents(&store.view()).remove(0).2.into_iter().map(|(_, row)| row.id).collect();
    assert_eq!(ids, [Value::Int(1), Value::Int(51)]);
}

#[test]
fn whole_restore_leaves_a_later_table_only_before_the_eighth_edition() {
    let names = |store: &Store| Vec::from_iter(store.view().shown().map(|table| table.name.clone()));
    let filled = |edition| {
        let store = Store::in_memory().unwrap();
        apply(&store, [Write::RaiseEdition { to: edition }, create("t", &["w"]), create("ddb_locks", &["w"])]);
        let tables = fill(&store, &source(), step(&store, RestoreStep::Begin { least: 0 }).unwrap());
        apply(&store, [create("later", &["w"])]);
        (store, tables)
    };
    let (store, tables) = filled(7);
    step(&store, show(tables, true, true)).unwrap();
    assert_eq!(names(&store), ["ddb_locks", "later", "t", "u"]);

    let (store, tables) = filled(8);
    assert_eq!(step(&store, show(tables, true, true)), Err(Code::NotEmpty));
    assert_eq!(names(&store), ["ddb_locks", "later", "t"]);
    let before = store.view().revision();
    assert_eq!(step(&store, RestoreStep::ShowAlone { restore: "r".into(), tables, access: None }), Ok(before + 1));
    assert_eq!(names(&store), ["ddb_locks", "t", "u"]);
}
