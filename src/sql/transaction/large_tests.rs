//! Tests large transactions: their pieces, their limit, and their conflicts.

use std::sync::Arc;
use std::time::Duration;

use super::tests::Tables;
use crate::query::NOW_MS;
use crate::{
    ExecutionContext, LargeLimits, NewIds, QueryCancellation, ScriptOutput, SqlError, Statements, Transaction,
};
use ddb_model::{Answer, Code, Failure, SqlParams, SqlQuery, Thresholds};

impl Tables {
    pub(super) fn run_large(&self, text: &str, bytes: usize) -> Result<ScriptOutput, Failure> {
        let work = Statements::parse(&SqlQuery { text: text.into(), params: SqlParams::Listed(Vec::new()) })?.into();
        let ids = NewIds::new(|| rand::random::<u64>().to_string());
        let mut transaction = Transaction::begin(self.store.view(), ids, NOW_MS).unwrap();
        transaction.make_large(LargeLimits { bytes, transaction: rand::random() });
        let cancellation = &Arc::new(QueryCancellation::new(Duration::from_secs(300)));
        match transaction.execute_all(&work, ExecutionContext { cancellation, choices: 0 }) {
            Err(SqlError::Refused(failure)) => Err(failure),
            result => Ok(result.unwrap().0),
        }
    }

    pub(crate) fn commit(&self, output: ScriptOutput) -> Answer {
        output
            .pieces
            .into_iter()
            .flat_map(|pieces| pieces.into_writes())
            .for_each(|piece| drop(self.apply(piece, None).unwrap()));
        self.apply(output.script.into_checked_write(output.filters, output.reads, output.guards), None)
    }
}

fn filled(rows: usize) -> Tables {
    let tables = Tables::with(
        "CREATE TABLE p (id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1);
        CREATE TABLE t (id INTEGER PRIMARY KEY, p INT REFERENCES p ON DELETE CASCADE, n INT)",
    );
    let fill = format!(
        "WITH s(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM s LIMIT {rows}) INSERT INTO t SELECT x, 1, x FROM s"
    );
    tables.commit(tables.run_large(&fill, 1 << 30).unwrap()).unwrap();
    tables
}

#[test]
#[ignore = "slow"]
fn each_small_limit_yields_to_memory() {
    let tables = filled(10_001);
    for (text, query, expected) in [
        ("UPDATE t SET n = n + 1", "SELECT min(n), max(n) FROM t", "2,10002"),
        ("SELECT 1; CREATE UNIQUE INDEX i ON t (n)", "SELECT id FROM t WHERE n = 7", "6"),
        ("DELETE FROM p", "SELECT count(*) FROM t", "0"),
    ] {
        assert!(tables.run(text).unwrap_err().needs_large_transaction(), "{text}");
        let refusal = tables.run_large(text, 1 << 20).unwrap_err();
        assert!(refusal.code == Code::TooLarge && refusal.hint.unwrap().contains("transaction_mb"), "{text}");
        let before = tables.store.view().revision();
        assert_eq!(tables.commit(tables.run_large(text, 64 << 20).unwrap()).unwrap().revision, before + 1);
        assert_eq!(tables.line(query), expected);
    }
}

#[test]
fn missing_piece_or_concurrent_write_leaves_nothing() {
    Thresholds { script_rows: 2, batch_rows: 2, seen_rows: 2, ..Thresholds::NONE }.install();
    let tables = filled(50);
    let mut output = tables.run_large("UPDATE t SET n = 0", 1 << 20).unwrap();
    output.pieces.take().unwrap().into_writes().take(3).for_each(|piece| drop(tables.apply(piece, None).unwrap()));
    assert_eq!(tables.commit(output).unwrap_err().code, Code::Conflict);
    let outputs = ["UPDATE t SET n = 0", "SELECT 1; CREATE UNIQUE INDEX i ON t (n)", "ALTER TABLE t ADD g AS (n)"]
        .map(|text| tables.run_large(text, 1 << 20).unwrap());
    tables.write("INSERT INTO t VALUES (99, 1, 5)").unwrap();
    outputs.into_iter().for_each(|output| assert_eq!(tables.commit(output).unwrap_err().code, Code::Conflict));
    assert_eq!(tables.line("SELECT sum(n) FROM t"), "1280");
}

#[test]
fn pieces_are_no_change_of_the_catalog() {
    let tables = filled(3);
    tables.commit(tables.run_large("UPDATE t SET n = (SELECT count(*) FROM sqlite_master)", 1 << 20).unwrap()).unwrap();
    assert_eq!(tables.line("SELECT n FROM t"), "2 2 2");
}
