//! `ddb sql` and `ddb migrate` carry out a write as SQLite does, whatever the other rows look like.

use crate::harness::Cluster;
use crate::start::check;

/// Dates among words, seconds among milliseconds, and "never" both as a number and as a word.
const SETUP: &str = "
    CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT, at TIMESTAMP, day DATE, expires INTEGER, until DATETIME, mark INT);
    INSERT INTO t VALUES (1, 'Anna', 1700000000, '2026-01-31', 9223372036854775807, 'never', 0),
                         (2, 'Zoe', 1700000000000, '2026-02-15', 1000000000, '2026-01-05 10:00:00', 0),
                         (3, '2001-09-11', 1800000000, '2026-04-30', 253402300799, '2026-02-01 00:00:00', 0)";

/// Each condition, with the ids of the rows that SQLite takes.
const CONDITIONS: [(&str, &str); 8] = [
    ("name < 'M'", "1 3"),
    ("name < 'm'", "1 2 3"),
    ("day BETWEEN '2026-02-01' AND '2026-02-30'", "2"),
    ("day >= '2026-04-01' AND day <= '2026-04-31'", "3"),
    ("day < '9999-99-99'", "1 2 3"),
    ("expires > unixepoch()", "1 3"),
    ("until <> 'never'", "2 3"),
    ("until >= '2026-01' AND until < '2026-01~'", "2"),
];

const REPAIR: &str = "UPDATE t SET at = at * 1000 WHERE at < 1000000000000";
const REPAIRED: &str = "1700000000000 1700000000000 1800000000000";

/// Sends all writes by the shell function `send`, which `prelude` defines.
async fn check_writes(prelude: &str) {
    let cluster = Cluster::start(1).await;
    cluster.ddb(&["sql", "--write", SETUP]).assert().success();
    let mut transcript = String::new();
    for (number, (condition, ids)) in (1..).zip(CONDITIONS) {
        transcript += &format!(
            "send {number} \"UPDATE t SET mark = {number} WHERE {condition}\"; \
             rows 'SELECT id FROM t WHERE mark = {number} ORDER BY id' => {ids}\n"
        );
    }
    transcript += &format!(
        "send 20 \"{REPAIR}\"; rows 'SELECT at FROM t ORDER BY id' => {REPAIRED}
        send 21 \"DELETE FROM t WHERE at < datetime('now')\" ~> 8 only because
        send 21 \"DELETE FROM t WHERE day > 'now'\" ~> 8 not as a time
        sql -q \"DELETE FROM t WHERE CASE :b WHEN 'now' THEN 0 ELSE day < :b END\" --param b=now
        rows 'SELECT count(*) FROM t' => 3"
    );
    check(&cluster, prelude, &transcript);
}

#[tokio::test]
async fn sql_writes_take_the_rows_of_sqlite() {
    check_writes(r#"send() { sql -q "$2"; }"#).await;
}

#[tokio::test]
async fn migrations_take_the_rows_of_sqlite() {
    check_writes(r#"send() { mkdir -p steps; lines "$2;" > "steps/$1_step.sql"; ddb migrate steps >&2; }"#).await;
}
