//! Tests of cursors: each value equals that of the decoded row, whatever changes the table had and wherever the row is.

use ddb_disk::SimDisk;
use ddb_model::{Alteration, ColumnSpec, KeyRange, RowKey, Table, Value, ValueRef, Write};

use crate::tests::{apply, create, delete, on, put};
use crate::{RowCursor, View};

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
