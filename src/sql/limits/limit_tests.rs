//! Large statements, and allocations that fail. What needs much memory is in `tests/long/sql_limits`, as all
//! tests of a process share its pool.

use super::watchdog::ALLOCATIONS_LEFT;
use crate::QueryCancellation;
use crate::dml::tables;
use crate::query::{LONG, ask_within};
use crate::transaction::shown;
use ddb_model::{Code, SqlParams, Value};

#[test]
fn deep_statements_are_refused_and_flat_ones_run() {
    let tables = tables("");
    let nested = |levels: usize, terms: usize| {
        format!("{}1{}", "(".repeat(levels), format!("{})", "+1".repeat(terms)).repeat(levels))
    };
    for text in [
        format!("UPDATE t SET a = {} WHERE id = 1", nested(196, 98)),
        format!("CREATE TABLE u (a DEFAULT {})", nested(196, 98)),
        format!("CREATE TABLE u (a DEFAULT ({}x))", "- ".repeat(39_000)),
        format!("CREATE INDEX i ON t ({})", nested(196, 98)),
        format!("CREATE INDEX i ON t ({}1{})", "CASE WHEN 1 THEN ".repeat(7_000), " END".repeat(7_000)),
        "DELETE FROM t WHERE a > 0 /*\0*/ AND id = 1".into(),
    ] {
        assert_eq!(tables.run(&text).unwrap_err().code, Code::BadSql, "{}", &text[..40]);
    }
    let branches: String = (0..6_000).map(|number| format!("WHEN {number} THEN {} ", number + 1)).collect();
    let flat = tables.run(&format!("UPDATE t SET a = CASE a {branches} END RETURNING a")).unwrap();
    assert_eq!(shown(&flat.results[0].rows), "11 31 21");
}

#[test]
fn many_operations_only_take_shorter_values() {
    let (tables, sum) = (tables(""), ["length(x)"; 100].join(" + "));
    let query = |bytes: usize, sums: usize| {
        let columns = vec![sum.as_str(); sums].join(", ");
        format!("WITH c(x) AS MATERIALIZED (SELECT zeroblob({bytes})) SELECT {columns} FROM c")
    };
    assert!(tables.run(&query(1_000_000, 100)).unwrap_err().message.contains("this many operations"));
    let done = tables.run(&format!("{}; {}", query(1_000, 100), query(1_000_000, 1))).unwrap();
    assert_eq!(shown(&done.results[1].rows), "100000000");
}

#[test]
fn many_parameters_keep_their_values_and_names() {
    let tables = tables("");
    let named = SqlParams::Named((1..=900).rev().map(|number| (format!("p{number}"), Value::Int(number))).collect());
    let listed = SqlParams::Listed((1..=900).map(Value::Int).collect());
    for (sign, params) in [(":p", &named), ("?", &listed), ("$", &listed)] {
        let rows: Vec<String> = (1..=900).map(|number| format!("({number}, {sign}{number}, {sign}1)")).collect();
        let text = format!("SELECT {sign}1, sum(column1 = column2), sum(column3) FROM (VALUES {})", rows.join(", "));
        assert_eq!(shown(&tables.run_with(&text, params.clone()).unwrap().results[0].rows), "1,900,900");
        let read = ask_within(&tables.store.view(), &text, params.clone(), QueryCancellation::new(LONG)).unwrap();
        assert_eq!(shown(&read.rows), "1,900,900");
        assert!(sign == "?" || read.columns[0].name == format!("{sign}1"));
    }
    let own = SqlParams::Named(vec![("_id".into(), Value::Int(7))]);
    let upsert = tables.run_with("INSERT INTO t VALUES (1, 0) ON CONFLICT DO UPDATE SET a = :_id RETURNING a", own);
    assert_eq!(shown(&upsert.unwrap().results[0].rows), "7");
}

/// rusqlite aborts the process at some failed allocations, so every `step`th one in turn is made to fail.
fn fail_allocations(step: usize) {
    let tables = tables(
        "CREATE TABLE e (id TEXT PRIMARY KEY, at TIMESTAMP, doc JSON); INSERT INTO e VALUES ('00', 'now', 'true')",
    );
    let script = "INSERT INTO e SELECT * FROM e WHERE id IN (hex(zeroblob(1)), zeroblob(2000)) ON CONFLICT DO UPDATE
        SET (at, doc) = (SELECT max(at, 'now'), json_patch('{}', '{}') FROM t WHERE a = sqrt(100) AND instr(a, 1.0) = 0)
        RETURNING length(zeroblob(2000) || id), doc";
    for allowed in (0..).step_by(step) {
        ALLOCATIONS_LEFT.set(allowed);
        match tables.run(script) {
            Ok(done) => return assert!(shown(&done.results[0].rows) == "0,{}" && allowed > 100, "{allowed}: {done:?}"),
            Err(failure) => assert!(failure.message.contains("memory"), "{allowed}: {failure}"),
        }
    }
}

#[test]
#[ignore = "slow"]
fn any_failed_allocation_is_an_error() {
    fail_allocations(1);
}

#[test]
fn a_sample_of_failed_allocations_gives_errors() {
    fail_allocations(97);
}

#[test]
fn only_the_panic_for_a_refused_allocation_is_expected() {
    use super::watchdog::{is_expected_panic, may_continue, supervise};

    let cancellation = std::sync::Arc::new(crate::QueryCancellation::new(std::time::Duration::from_secs(60)));
    let mut verdicts = Vec::new();
    let result: Result<(), ddb_model::Failure> = supervise(0, &cancellation, &Default::default(), || {
        verdicts.push(is_expected_panic("rusqlite/src/statement.rs"));
        ALLOCATIONS_LEFT.set(0);
        may_continue();
        verdicts.extend(["rusqlite/src/statement.rs", "src/sql/lib.rs"].map(is_expected_panic));
        Ok(())
    });
    assert!(result.is_err());
    assert_eq!(verdicts, [false, true, false]);
}
