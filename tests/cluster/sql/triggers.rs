//! Triggers beside each kind of write.

use futures::future::join_all;
use serde_json::json;

use crate::harness::{Cluster, eventually};
use crate::start::check;

/// `audited` creates `t` with the given columns and its triggers. `fired` prints what they have logged since its last call.
pub(crate) const AUDIT: &str = r#"audited() { sql "CREATE TABLE t (${1:-id INTEGER PRIMARY KEY, n INT, note TEXT});
        CREATE TABLE audit (id INTEGER PRIMARY KEY, what TEXT);
        CREATE TRIGGER added AFTER INSERT ON t BEGIN INSERT INTO audit (what) VALUES ('+' || NEW.n); END;
        CREATE TRIGGER changed AFTER UPDATE OF n ON t BEGIN INSERT INTO audit (what) VALUES (OLD.n || '>' || ifnull(NEW.n, '')); END;
        CREATE TRIGGER removed AFTER DELETE ON t BEGIN INSERT INTO audit (what) VALUES ('-' || OLD.n); END;
        CREATE TRIGGER guard BEFORE INSERT ON t BEGIN
            SELECT RAISE(ABORT, 'too small') WHERE NEW.n < 0; SELECT RAISE(IGNORE) WHERE NEW.n = 0; END"; }
    fired() { rows 'SELECT what FROM audit ORDER BY id'; sql 'DELETE FROM audit' > said; }
    triggers() { rows "SELECT name FROM sqlite_master WHERE type = 'trigger' AND tbl_name = '$1' ORDER BY 1"; }"#;

#[tokio::test]
async fn commands_fire_triggers() {
    let transcript = r#"audited
        ddb table show t ~> 0 trigger changed AFTER UPDATE OF n ON t
        ddb -q insert t 1 n=1; ddb -q insert t --generate-id n=2; fired => 2 +1 +2
        ddb -q update t 3 n+=3 --upsert; ddb -q update t 3 n+=1 --upsert; ddb -q update t 3 note=a; fired => +3 3>4
        ddb update t 1 n=5 --if n=1 --returning n -o raw; fired => 5 1>5
        ddb -q update t --where n.ge=4 n+=2 --yes; fired => 5>7 4>6
        ddb update t --all --order n --limit 1 n=9 --keys-only; ddb delete t --all --limit 1 --keys-only; fired => 2 1 2>9 -7
        ddb update t --all n=1 --dry-run; ddb delete t --all --dry-run
        ddb insert t 2 n=1 ~> 5 exists
        ddb update t 2 n=1 --if-revision 1 ~> 5
        ddb delete t 7 ~> 4
        ddb insert t 7 n=-1 ~> 8 too small
        ddb insert t 7 n=0 ~> 8 ignored
        sql 'INSERT INTO t (n) VALUES (1), (-1)' ~> 8 too small
        lines '{"replace":{"table":"t","row_id":"2","data":{"note":"b"}}}' '{"get":{"table":"t","row_id":"2"}}' > good
        (cat good; lines '{"insert":{"table":"t","row_id":"7","data":{"n":-1}}}') > bad; ddb txn -f bad ~> 8 too small
        ddb txn -f bad --dry-run ~> 8 too small
        ddb txn -f good --dry-run > said; fired =>
        ddb txn -f good > said; ddb -q delete t 3; fired => 9> -6
        ddb txn -- ddb sql --write 'INSERT INTO t (n) VALUES (0), (8)' > said; ddb -q delete t --where n=8 --yes; fired => +8 -8
        sql "CREATE TRIGGER archived AFTER UPDATE OF note ON t BEGIN DELETE FROM t WHERE id = NEW.id; END"
        ddb update t 2 note=done --returning id ~> 0 a trigger has removed it
        ddb -q table drop audit --yes; ddb insert t 9 n=9 ~> 4 audit"#;
    check(&Cluster::start(1).await, AUDIT, transcript);
}

#[tokio::test]
#[ignore = "slow"]
async fn imports_fire_triggers() {
    let transcript = r#"lines $key,n 1,1 2,2 > a.csv; lines $key,n 2,5 3,3 > b.csv; lines $key,n 6,6 7,-1 8,0 9,9 > bad.csv
        ddb import t a.csv --on-conflict skip --dry-run > said; fired =>
        ddb -q import t a.csv --on-conflict same; ddb -q import t a.csv --on-conflict same; fired => +1 +2
        for way in skip update replace; do ddb -q import t b.csv --on-conflict $way; done; fired => +3 2>5 3>3 5>5 3>3
        lines $key,note 1,a | ddb -q import t - --on-conflict update; fired =>
        ddb import t bad.csv --on-conflict skip --dry-run ~> 8 line 3
        ddb import t bad.csv --on-conflict skip ~> 8 too small
        ddb import t bad.csv --on-conflict skip --max-errors 2 2>&1 | grep -o "^line [0-9]" => line 3 line 4
        fired => +6 +9"#;
    for (key, columns) in [("id", ""), ("k", "k TEXT PRIMARY KEY, n INT, note TEXT")] {
        check(&Cluster::start(1).await, AUDIT, &format!("audited '{columns}'\n@ key={key}\n{transcript}"));
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn batches_shrink_if_their_triggers_write_much() {
    let transcript = r#"sql --sqlite-types=off 'CREATE TABLE t (id INTEGER PRIMARY KEY, n INT); CREATE TABLE u (k INT PRIMARY KEY, n INT); CREATE TABLE big (v TEXT)'
        @ body='BEGIN INSERT INTO big VALUES (hex(zeroblob(50000))); END'
        sql "CREATE TRIGGER a INSERT ON t $body; CREATE TRIGGER b UPDATE ON t $body; CREATE TRIGGER c INSERT ON u $body"
        (echo id; seq 50) > t.csv; ddb import t t.csv --dry-run ~> 0 50 rows
        mark ddb import t t.csv; ddb search big --count; undo -q; ddb search big --count => 50 0
        (echo n; seq 50) | ddb -q import t - --append; ddb -q update t --all n+=1 --yes; rows 'SELECT sum(n) FROM t' => 1325
        (echo k; seq 50) | ddb -q import u - --on-conflict update; ddb search u --count; ddb search big --count => 50 150
        ddb update t --all --limit 50 n=0 ~> 8 ddb sql --write"#;
    check(&Cluster::start(1).await, "", transcript);
}

#[tokio::test]
async fn foreign_key_actions_of_commands_fire_triggers() {
    let transcript = r#"sql 'CREATE TABLE p (id INTEGER PRIMARY KEY, n INT UNIQUE); INSERT INTO p VALUES (1, 1), (2, 2), (3, 3)'
        audited 'id INTEGER PRIMARY KEY, n INT REFERENCES p (n) ON UPDATE CASCADE ON DELETE CASCADE'
        lines n 1 2 3 | ddb -q import t - --append; fired => +1 +2 +3
        ddb -q update p 1 n=5; lines id,n 2,6 | ddb -q import p - --on-conflict update; fired => 1>5 2>6
        ddb -q delete p 1; ddb -q delete p --where n=6 --yes; fired => -5 -6
        ddb table drop p --yes ~> 5 foreign key"#;
    check(&Cluster::start(1).await, AUDIT, transcript);
}

#[tokio::test]
async fn replacement_needs_no_triggers() {
    let cluster = Cluster::start(1).await;
    let transcript = r#"audited; lines id,n 1,-1 > t.csv; ddb import t t.csv --replace-table --yes ~> 2 --no-triggers
        ddb -q import t t.csv --replace-table --no-triggers --yes; ddb -q update t 1 n=2; fired => -1>2"#;
    check(&cluster, AUDIT, transcript);
    cluster.request(1, "PUT", "/v1/tables/audit/replacements/r", None).await.expect(200);
    check(&cluster, "", "sql 'CREATE TRIGGER late DELETE ON audit BEGIN SELECT 1; END'");
    let ended = cluster.request(1, "POST", "/v1/tables/audit/replacements/r?yes=true", None).await;
    assert_eq!(ended.code(), "revision_mismatch");
}

#[tokio::test]
async fn expiry_fires_triggers_and_reports_refused_rows() {
    let cluster = Cluster::start(1).await;
    let transcript = r#"export DDB_SQLITE_TYPES=off; audited 'id TEXT PRIMARY KEY, n INT, until TIMESTAMP'; ddb table alter t ttl until
        sql "CREATE TRIGGER keep BEFORE DELETE ON t WHEN OLD.n = 1 BEGIN SELECT RAISE(FAIL, 'kept'); END"
        lines id,n,until held,1,2020-01-01T00:00:00Z free,2,2020-01-02T00:00:00Z | ddb import t -"#;
    check(&cluster, AUDIT, transcript);
    let has_alarm = async || cluster.get(1, "/v1/status").await.text.contains("expiry_overdue");
    cluster.says(1, r#""held" in table "t""#).await;
    eventually("the alarm is raised", async || has_alarm().await.then_some(())).await;
    check(&cluster, AUDIT, "fired; ddb search t --keys-only => +1 +2 -2 held\nsql 'DROP TRIGGER keep'");
    eventually("the alarm clears", async || (!has_alarm().await).then_some(())).await;
    check(&cluster, AUDIT, "fired => -1\nddb history t ~> 0 expire");
}

#[tokio::test]
async fn history_and_undo_treat_a_trigger_and_its_cause_as_one_revision() {
    let transcript = r#"audited; mark ddb insert t 1 n=1
        for table in t audit; do ddb history $table 1 -o csv | grep -c "Z,$(cat revision),"; done => 1 1
        ddb watch --all --since $(($(cat revision) - 1)) --no-follow -o jsonl | grep '"t"' | grep -c '"audit"' => 1
        undo ~> 0 does not fire triggers: added, changed, guard, removed
        ddb search t --count; fired => 0
        mark ddb table drop t --yes; triggers t =>
        undo ~> 0 these triggers also use tables that stay as they are: "added", "changed", "removed"
        ddb -q insert t 2 n=2; fired => +2"#;
    check(&Cluster::start(1).await, AUDIT, transcript);
}

#[tokio::test]
async fn restore_brings_triggers_back_without_firing_them() {
    let transcript = r#"audited; ddb insert t 1 n=1; ddb backup all.ddb; sql 'DROP TABLE t; DROP TABLE audit'
        ddb restore all.ddb --table audit --dry-run ~> 0 left out: "added", "changed", "removed"
        ddb -q restore all.ddb 2>&1; ddb -q insert t 2 n=2; fired => +1 +2
        ddb restore all.ddb --table t --as copy ~> 0 left out: "added", "changed", "guard", "removed"
        ddb -q insert copy 3 n=-3; triggers copy; fired =>
        ddb restore all.ddb --table t --replace --yes ~> 0 tables that stay as they are
        ddb restore all.ddb --table audit --replace --yes ~> 0 tables that stay as they are
        sql 'CREATE TRIGGER late DELETE ON t BEGIN SELECT 1; END'
        ddb restore all.ddb --table t,audit --replace --yes ~> 0 dropped with the replaced tables: "late"
        ddb table rename t old; ddb restore all.ddb --table t ~> 0 triggers with the same names
        ddb -q insert old 4 n=4; ddb -q insert t 5 n=5; fired => +1 +4 +5"#;
    check(&Cluster::start(1).await, AUDIT, transcript);
}

#[tokio::test]
async fn renames_by_commands_change_triggers_and_are_refused_under_views() {
    let transcript = r#"export DDB_SQLITE_TYPES=off; audited; sql 'CREATE TABLE plain (a, b); CREATE VIEW v AS SELECT n FROM t; CREATE VIEW w AS SELECT a FROM plain'
        ddb -q table alter plain rename b to c 2>&1 =>
        ddb table alter plain rename a to b ~> 2 view "w" depends on it
        ddb table rename plain other ~> 2 view "w" depends on it
        ddb table alter t rename n to m add n:int drop note ~> 2 view "v" depends on it
        sql 'DROP VIEW v'; ddb table alter t rename n to m add n:int drop note; ddb table rename t u
        ddb table rename audit log; ddb table alter log rename what to event
        ddb table alter u drop m --yes ~> 2 trigger
        ddb -q insert u 1 m=1; ddb -q update u 1 m=2; ddb -q update u 1 n=3; rows 'SELECT event FROM log' => +1 1>2"#;
    check(&Cluster::start(1).await, AUDIT, transcript);
}

#[tokio::test]
#[ignore = "slow"]
async fn concurrent_and_repeated_writes_fire_once_each() {
    let cluster = Cluster::start(3).await;
    check(&cluster, AUDIT, "audited; ddb insert t 1 n=1; fired");
    let twice = async |node: u64, key: String, (method, path): (&str, &str), body: serde_json::Value| {
        let (headers, path) = ([("idempotency-key", &*key)], format!("{path}?timeout=60s"));
        let send =
            async |node| cluster.send(node, method, &path, &headers, Some(body.clone())).await.expect("an answer");
        let (first, second) = tokio::join!(send(node), send(node % 3 + 1));
        assert_eq!(first.json, second.json);
        first
    };
    let (insert, update) = (("POST", "/v1/tables/t/rows"), ("PATCH", "/v1/tables/t/rows/1"));
    let writer = async |node| {
        for round in 0..5 {
            twice(node, format!("i{node}{round}"), insert, json!({"data": {"n": 100 * node + round}}))
                .await
                .expect(201);
            twice(node, format!("u{node}{round}"), update, json!({"increment": {"n": 1}})).await.expect(200);
            let sql = json!({"query": "UPDATE t SET n = n + 1 WHERE id = 1", "write": true});
            twice(node, format!("s{node}{round}"), ("POST", "/v1/sql"), sql).await.expect(200);
        }
    };
    join_all([1, 2, 3].map(&writer)).await;
    for _ in 0..2 {
        let refused = twice(1, "refused".into(), insert, json!({"data": {"n": -1}})).await.expect(422);
        assert_eq!((refused.code(), &refused.json["error"]["message"]), ("trigger_violation", &json!("too small")));
        check(&cluster, "", "sql 'DROP TRIGGER IF EXISTS guard'");
    }
    check(
        &cluster,
        "",
        "rows 'SELECT count(*), count(DISTINCT what) FROM audit'; rows 'SELECT count(*), min(n) FROM t' => 45,45 16,31",
    );
    cluster.verify().await;
}

#[tokio::test]
async fn undo_of_many_rows_keeps_causes_and_effects_in_one_revision() {
    let transcript = r#"audited; sql 'WITH s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s LIMIT 600) INSERT INTO t (n) SELECT n FROM s'
        ddb -q undo 2 --yes; ddb search t --count --at 3; ddb search audit --count --at 3 => 0 0
        ddb insert t 1 n=1; ddb update t 1 n=2
        ddb watch t n=1 --since 4 --no-follow --exec cat | grep -c '"op":"delete".*"why":"filter"' => 1"#;
    check(&Cluster::start(1).await, AUDIT, transcript);
}
