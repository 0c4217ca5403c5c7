//! Tests of queries with more rows than the interval between checks, or the memory for groups.

use std::sync::Arc;

use super::run;
use super::tests::{Collected, LONG, ask, ask_within};
use crate::QueryCancellation;
use ddb_model::{Cell, Code, ColumnSpec, Precondition, Proposal, PutMode, SqlParams, SqlQuery, Value, Write};
use ddb_store::{RaftMetadata, Store, View};

const ROWS: i64 = 12_000;

/// A table of rows with a number, the number as text, and one of seven days.
fn many() -> View {
    let store = Store::in_memory().unwrap();
    let columns = ["id:int", "n:int", "s:text", "d:date"].map(|column| ColumnSpec::parse(column).unwrap()).to_vec();
    let row = |n: i64| {
        let cells = [("n", Value::Int(n)), ("s", Value::Text(format!("row {n:05}")))];
        let day = ("d", Value::Text(format!("2001-01-0{}", n % 7 + 1)));
        let cells = cells.into_iter().chain([day]).map(|(name, value)| (name.into(), Cell::Exact(value))).collect();
        Write::Put {
            table: "t".into(),
            row_id: n.to_string(),
            cells,
            mode: PutMode::Insert,
            when: Precondition::Always,
        }
    };
    let writes = std::iter::once(Write::CreateTable { name: "t".into(), columns }).chain((0..ROWS).map(row));
    let proposals: Vec<Proposal> = writes.map(|write| Proposal { write, key: None, at_ms: 0 }).collect();
    assert!(store.apply(&proposals, RaftMetadata::default()).unwrap().iter().all(Result::is_ok));
    store.view()
}

#[test]
fn more_groups_than_there_is_room_for_are_left_to_sqlite() {
    let view = many();
    let found = ask(&view, "SELECT s, count(*), max(n) FROM t GROUP BY s").unwrap();
    assert_eq!(found.rows.len(), ROWS as usize);
    assert_eq!(found.rows[7], [Value::Text("row 00007".into()), Value::Int(1), Value::Int(7)]);
    let days = ask(&view, "SELECT d, count(*) FROM t GROUP BY d HAVING count(*) > 1714").unwrap().rows;
    assert_eq!(days[0], [Value::Text("2001-01-01".into()), Value::Int(1715)]);
    // After its first row a statement cannot start over.
    let late = ask(&view, "SELECT 0, 0, 0 UNION ALL SELECT s, count(*), max(n) FROM t GROUP BY s LIMIT 100").unwrap();
    assert_eq!(late.rows[1..], found.rows[..99]);
}

#[test]
fn a_query_ends_at_its_gate_while_sqlite_gets_no_rows() {
    let view = many();
    for text in ["SELECT s FROM t WHERE n < 0", "SELECT d, count(*) FROM t GROUP BY d"] {
        let closed = QueryCancellation::new(LONG);
        closed.close();
        let failure = ask_within(&view, text, SqlParams::Listed(vec![]), closed).map(|_| ()).unwrap_err();
        assert!(failure.code == Code::Timeout && failure.message.contains("client has gone"), "{text}: {failure}");
        let query = SqlQuery { text: text.into(), params: SqlParams::Listed(vec![]) };
        assert!(run(&view, &query, &Arc::new(QueryCancellation::new(LONG)), 0, &mut Collected::default()).is_ok());
    }
}
