//! Tests of cursors: each value equals that of the decoded row, whatever changes the table had and wherever the row is.

use ddb_disk::SimDisk;
use ddb_model::{Alteration, ColumnSpec, IndexSpec, KeyRange, RowKey, Table, Value, ValueRef, Write, covered_columns};

use crate::tests::{apply, create, delete, on, put};
use crate::{RowCursor, Store, View};

fn alter(change: Alteration) -> Write {
    Write::AlterTable { name: "t".into(), changes: vec![change] }
}

/// The rows of the cursor: id, revision, and the values, read in both directions.
fn shown(cursor: &mut RowCursor, table: &Table) -> Vec<(Value, u64, Vec<Value>)> {
    let owned = |value: ValueRef<'_>| match value {
        ValueRef::Null => Value::Null,
        ValueRef::Int(number) => Value::Int(number),
        ValueRef::Text(text) => Value::Text(text.into()),
        other => panic!("{other:?}"),
    };
    let mut rows = Vec::new();
    while cursor.advance().unwrap() {
        let mut values: Vec<Value> =
            (0..table.columns.len()).rev().map(|column| owned(cursor.value(column).unwrap())).collect();
        values.reverse();
        for (column, value) in values.iter().enumerate() {
            assert_eq!(owned(cursor.value(column).unwrap()), *value);
        }
        rows.push((owned(cursor.id().unwrap()), cursor.revision().unwrap(), values));
    }
    rows
}

fn same(view: &View) {
    let table = view.table("t").unwrap();
    let all = KeyRange::default();
    let mut wanted: Vec<_> = view.scan(&table, None).map(|row| row.unwrap().1).collect();
    let rows = |wanted: &[ddb_model::Row]| -> Vec<_> {
        wanted.iter().map(|row| (row.id.clone(), row.revision, row.values.clone())).collect()
    };
    let mut cursor = view.cursor(&table);
    cursor.scan(&all).unwrap();
    assert_eq!(shown(&mut cursor, &table), rows(&wanted));
    let keys: Vec<RowKey> = view.scan(&table, None).map(|row| row.unwrap().0).collect();
    cursor.look_up(keys);
    assert_eq!(shown(&mut cursor, &table), rows(&wanted));
    cursor.scan_back(&all).unwrap();
    wanted.reverse();
    assert_eq!(shown(&mut cursor, &table), rows(&wanted));
}

#[test]
fn a_cursor_shows_the_values_that_the_whole_row_has() {
    let store = on(&SimDisk::new());
    apply(&store, [create("t", &["id:int", "a:text", "b", "c:int"])]);
    apply(&store, (0..40).map(|n| put("t", n, &[("a", "7"), ("b", &"b".repeat(n * 9)), ("c", &n.to_string())])));
    apply(&store, (40..50).map(|n| put("t", n, &[("c", "300")])));
    let add = |spec: &str| alter(Alteration::Add(ColumnSpec::parse(spec).unwrap()));
    for change in [
        add("d:int:default=5"),
        add("e"),
        alter(Alteration::Drop { column: "e".into() }),
        add("f:text:default=new"),
        alter(Alteration::Drop { column: "b".into() }),
        alter(Alteration::retype("a".into(), "int").unwrap()),
    ] {
        same(&store.view());
        store.checkpoint().unwrap();
        apply(&store, [change, put("t", 3, &[("c", "33")]), put("t", 70, &[("d", "1")]), delete("t", 5)]);
        assert!(store.view().table("t").unwrap().awaited().is_none());
        same(&store.view());
    }
}

/// A table in which `n` is indexed, and has each value in six rows.
fn indexed() -> Store {
    let store = on(&SimDisk::new());
    let index = IndexSpec { name: None, columns: vec!["n".into()], unique: false };
    apply(
        &store,
        [create("t", &["id:int", "a:text", "n:int", "z:text"]), Write::CreateIndex { table: "t".into(), index }],
    );
    apply(&store, (0..18).map(|id| put("t", id, &[("a", "7"), ("n", &(id % 3).to_string()), ("z", "8")])));
    store
}

#[test]
fn dropped_column_is_skipped_even_if_it_was_retyped() {
    let store = indexed();
    // A retyped column has the greatest id, wherever it is.
    for column in ["a", "z"] {
        apply(&store, [alter(Alteration::retype(column.into(), "int").unwrap())]);
        apply(&store, [put("t", 1, &[(column, "5"), ("n", "1")])]);
        assert!(!store.view().table("t").unwrap().is_stored_in_order());
        same(&store.view());
        apply(&store, [alter(Alteration::Drop { column: column.into() })]);
        let table = store.view().table("t").unwrap();
        assert!(table.is_stored_in_order());
        assert_eq!(covered_columns(&table, &table.indexes[0]).count(), 1);
        same(&store.view());
    }
}

#[test]
fn row_of_an_entry_is_fetched_when_its_first_value_is_read() {
    let store = indexed();
    apply(&store, [alter(Alteration::Drop { column: "a".into() })]);
    let view = store.view();
    let table = view.table("t").unwrap();
    let all = [KeyRange::default()];
    let mut forward = view.cursor(&table);
    forward.look_up_entries(view.index_scan(&table, &table.indexes[0], &all));
    let mut backward = view.cursor(&table);
    backward.look_up_back(&table.indexes[0], &all, true);
    for mut cursor in [forward, backward] {
        for _ in 0..18 {
            assert!(cursor.advance().unwrap() && cursor.position().is_some());
            let ValueRef::Int(id) = cursor.id().unwrap() else { panic!("ids are integers") };
            assert!(cursor.fetched.get().is_none());
            apply(&store, [delete("t", id)]);
            assert_eq!(cursor.value(1).unwrap(), ValueRef::Int(id % 3));
        }
    }
}

#[test]
fn position_is_the_key_of_the_current_entry() {
    let store = indexed();
    let view = store.view();
    let table = view.table("t").unwrap();
    let index = &table.indexes[0];
    let check = |cursor: &mut RowCursor, omitted_bytes: usize| {
        while cursor.advance().unwrap() {
            let row = view.row(&table, &cursor.key()).unwrap().unwrap();
            let entry = index.entry(&table, &cursor.key(), &row.values).unwrap().unwrap().key;
            assert_eq!(cursor.position(), Some(&entry[..entry.len() - omitted_bytes]));
        }
    };
    let all = [KeyRange::default()];
    let mut cursor = view.cursor(&table);
    cursor.look_up_entries(view.index_scan(&table, index, &all));
    check(&mut cursor, 0);
    cursor.scan_covering(index, &all, 1, true);
    check(&mut cursor, 0);
    cursor.look_up_back(index, &all, false);
    check(&mut cursor, 0);
    cursor.look_up_back(index, &all, true);
    check(&mut cursor, size_of::<i64>());
}
