//! Pins the bytes of the calls for SQL that protocol 6 added, and of their replies.

use std::time::Duration;

use ddb_model::{Actor, ColumnType, SqlColumn, SqlContext, SqlParams, SqlQuery, SqlResult, TypedResults, Value};
use ddb_shards::Call;

use crate::request::Route;
use crate::sql::ListSchemas;
use crate::transactions::ExecuteSql;

fn hex(message: &impl serde::Serialize) -> String {
    postcard::to_stdvec(message).unwrap().iter().map(|byte| format!("{byte:02x}")).collect()
}

fn line<C: Call>(call: &C, reply: &C::Reply) -> String {
    let decoded: C::Reply = postcard::from_bytes(&postcard::to_stdvec(reply).unwrap()).unwrap();
    assert_eq!(hex(&decoded), hex(reply));
    format!("{} {} {}\n", C::NAME, hex(call), hex(reply))
}

#[test]
fn calls_for_sql_keep_their_bytes() {
    let execute = ExecuteSql {
        actor: Actor::Trusted,
        query: SqlQuery { text: "q".into(), params: SqlParams::Listed(vec![Value::Int(7)]) },
        context: SqlContext { changes: 3, sqlite_types: true, read_uncommitted: true, ..SqlContext::default() },
        key: Some("k".into()),
        dry_run: false,
        timeout: Duration::from_secs(5),
        route: Route::default(),
        large_timeout: None,
    };
    let column = SqlColumn { declared_type: Some("DATE".into()), ..SqlColumn::new("a", ColumnType::Variant) };
    let result = SqlResult { columns: vec![column], rows: vec![vec![Value::Int(7)]], changed: Some(1) };
    let text = line(&execute, &(300, TypedResults(vec![result]), vec!["w".into()]))
        + &line(&ListSchemas { actor: Actor::Trusted }, &(2, vec![(vec![1, 2].into(), 9)]));
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/data/formats/protocol-6-calls.txt");
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        std::fs::write(path, &text).unwrap();
    }
    assert_eq!(text, std::fs::read_to_string(path).unwrap());
}
