//! `DEFAULT (expression)` for commands, and what undo, moves and restores keep of a driver's tables.

use serde_json::json;

use crate::harness::Cluster;
use crate::scripts::{stderr_of, stdout_of};
use crate::security::{ask, closed, token};
use crate::shards::three_shards;

/// Runs a shell script in which `sql` prints rows without a header.
#[track_caller]
fn run(cluster: &Cluster, script: &str) -> String {
    let prelude = r#"sql() { ddb -q sql --write --yes --sqlite-types=off -o csv -- "$@" > rows
        grep -q ",revision$" rows || tail -n +2 rows; }
        random='NOT NULL DEFAULT (hex(randomblob(8)))'"#;
    stdout_of(cluster, &format!("{prelude}\n{script}"))
}

#[tokio::test]
async fn each_new_or_replaced_row_gets_its_own_value() {
    let cluster = Cluster::start(1).await;
    let script = r#"sql "CREATE TABLE t (id TEXT PRIMARY KEY $random, code TEXT $random, n INT DEFAULT (6 * 7), v INT)"
        ddb -q insert t a v=1; ddb -q insert t --generate-id v=2 > id
        echo '{"insert":{"table":"t","row_id":"b","data":{"n":null}}}' > txn
        printf 'id,v\nc,3\nd,4\n' > t.csv; printf 'v\n5\n6\n' > new.csv
        for option in --dry-run ''; do
            ddb txn -f txn $option; ddb import t t.csv $option; ddb import t new.csv --append $option
        done > said
        sql 'SELECT count(DISTINCT code), sum(length(id) = 16), sum(n = 42) FROM t'
        code=$(sql "SELECT code FROM t WHERE id = 'c'")
        for way in same skip update replace; do
            ddb -q import t t.csv --on-conflict $way; sql "SELECT count(*) FROM t WHERE code = '$code'"
        done
        ddb -q import t t.csv --replace-table --yes; sql 'SELECT count(DISTINCT code) FROM t'"#;
    assert_eq!(run(&cluster, script), "7,3,6\n1\n1\n1\n0\n2\n");
}

#[tokio::test]
async fn an_import_by_key_keeps_the_values_of_merged_rows() {
    let script = r#"sql "CREATE TABLE t (k INT PRIMARY KEY, code TEXT UNIQUE $random); INSERT INTO t VALUES (1, 'old')"
        printf 'k\n1\n2\n3\n2\n' > t.csv
        for way in 'update --dry-run' update same replace; do
            ddb import t t.csv --on-conflict $way > said; sql "SELECT count(code), sum(code = 'old') FROM t"
        done"#;
    assert_eq!(run(&Cluster::start(1).await, script), "1,1\n3,1\n3,1\n3,0\n");
}

#[tokio::test]
async fn a_default_that_cannot_be_computed_refuses_the_write() {
    let cluster = Cluster::start(1).await;
    let script = r#"sql "CREATE TABLE p (id INTEGER PRIMARY KEY, a TEXT DEFAULT (json('{')), b INT DEFAULT (upper('x')));
        CREATE TABLE c (p INT DEFAULT (1 + 1) REFERENCES p ON DELETE SET DEFAULT)"
        ddb -q insert p 1 a=1 b=1; ddb -q insert c 1 p=1"#;
    run(&cluster, script);
    for (command, said) in
        [("insert p 2 b=1", "malformed JSON"), ("insert p 2 a=1", "\"b\""), ("delete p 1", "SET DEFAULT")]
    {
        let error = stderr_of(&cluster, &format!("ddb {command} || exit 1"), 1);
        assert!(error.contains(said), "{error}");
    }
    assert_eq!(run(&cluster, "sql 'SELECT id, p FROM p, c'"), "1,1\n");
}

#[tokio::test]
async fn followers_use_the_latest_default_and_retries_get_the_first_answer() {
    let cluster = closed(3).await;
    let (owner, inserter) =
        (token(&cluster, "owner", "admin"), format!("Bearer {}", token(&cluster, "app", "insert:t")));
    let sql = async |query: &str| {
        ask(&cluster, 1, &owner, ("POST", "/v1/sql"), Some(json!({"query": query, "write": true}))).await.expect(200)
    };
    let insert = async |node, round: u64| {
        let headers = [("authorization", &*inserter), ("idempotency-key", &round.to_string())];
        let answer = cluster.send(node, "POST", "/v1/tables/t/rows", &headers, Some(json!({"data": {"round": round}})));
        answer.await.expect("an answer").expect(201).json
    };
    sql("CREATE TABLE t (id TEXT PRIMARY KEY DEFAULT (hex(randomblob(8))), n INT, round INT, CHECK (n IS round))")
        .await;
    for round in 0..10 {
        sql(&format!("ALTER TABLE t ALTER COLUMN n SET DEFAULT (abs({round}))")).await;
        let first = insert(2, round).await;
        assert_eq!(insert(3, round).await, first);
        sql("ALTER TABLE t ALTER COLUMN n SET DEFAULT (json('{'))").await;
        assert_eq!(insert(1, round).await, first);
    }
    assert_eq!(cluster.verify_as(&owner).await["nodes"][0]["rows"], 10);
}

#[tokio::test]
#[ignore = "slow"]
async fn defaults_and_declarations_follow_a_table_through_shards() {
    let shards = three_shards().await;
    let script = r#"sql "-- ddb dump of release 0.4
        PRAGMA sqlite_types = ON; CREATE TABLE t (id INTEGER PRIMARY KEY, code TEXT $random, at DateTime);
            CREATE TABLE pairs (a INT, id INT, PRIMARY KEY (a, id))"
        ddb -q table move t pairs --shards 1 --yes; ddb -q insert t 1 at=5
        ddb -q table move t --shards 1,2 --yes; ddb -q insert t 2 at=5
        (echo id; seq 3 20) > t.csv; ddb import t t.csv --dry-run > said; ddb -q import t t.csv
        sql 'CREATE INDEX by_at ON t(at)'; sql 'ALTER TABLE t ADD more Json'; sql 'ALTER TABLE t RENAME TO u'
        ddb -q backup all.ddb; sql 'PRAGMA user_version = 3'; ddb -q restore all.ddb --replace --yes; sql 'PRAGMA user_version'
        sql 'PRAGMA user_version = 4'; ddb -q backup 4.ddb; ddb -q restore 4.ddb --replace --yes; sql 'PRAGMA user_version'
        ddb -q insert u --generate-id at=5 > id; ddb sql -o csv 'SELECT count(DISTINCT code) AS n FROM u'
        sql "SELECT name FROM sqlite_master WHERE sql GLOB '*at DateTime, more Json)' OR sql GLOB '*u?(at)' ORDER BY 1""#;
    assert_eq!(run(&shards[0], script), "0\n4\nn\n21\nby_at\nu\n");
    for a in 1..=2 {
        shards[0].post(1, "/v1/tables/pairs/rows", json!({"data": {"a": a, "id": 7}})).await.expect(201);
    }
}

#[tokio::test]
async fn a_moved_table_keeps_its_default_and_declaration() {
    let shards = three_shards().await;
    let script = r#"export DDB_TIMEOUT=60s
        sql "-- ddb dump of release 0.4
        PRAGMA sqlite_types = ON; CREATE TABLE t (id INTEGER PRIMARY KEY, code TEXT $random, at DateTime)"
        ddb -q table move t --shards 1 --yes; ddb -q insert t 1 at=5; ddb -q insert t 2 at=5
        sql 'SELECT count(DISTINCT code) FROM t'
        sql "SELECT name FROM sqlite_master WHERE sql GLOB '*at DateTime)'""#;
    assert_eq!(run(&shards[0], script), "2\nt\n");
}

#[tokio::test]
async fn undo_and_restore_keep_declarations_and_the_user_version() {
    let script = r#"sql "-- ddb dump of release 0.4
        PRAGMA sqlite_types = ON; CREATE TABLE t (id Uuid $random, \"a.b\" Json)"; ddb -q insert t 1 id=x
        state() { sql 'SELECT sql, t.* FROM sqlite_master, t'; }
        undo() { ddb -q undo --yes "$(ddb "$@" -o json | sed -n 's/.*"revision": *\([0-9]*\).*/\1/p')"; }
        before=$(state)
        undo delete t 1; undo table drop t --yes; test "$(state)" = "$before"
        ddb -q backup 0.ddb; sql 'PRAGMA user_version = 4'; ddb -q backup 4.ddb
        for file in 4.ddb 0.ddb; do
            sql 'PRAGMA user_version = 9; DROP TABLE t'; ddb -q restore $file
            test "$(state)" = "$before"; sql 'PRAGMA user_version'
        done"#;
    assert_eq!(run(&Cluster::start(1).await, script), "4\n0\n");
}
