//! Generated columns after each kind of write.

use serde_json::json;

use crate::harness::Cluster;
use crate::start::check;

/// `state` prints the generated values, by their index.
const PRELUDE: &str = r#"create() { sql "CREATE TABLE t ($1, twice INT NOT NULL AS (ifnull(n, 0) * 2) STORED); CREATE INDEX i ON t (twice)"; }
    state() { rows 'SELECT twice FROM t WHERE twice >= 0 ORDER BY twice'; }"#;

#[tokio::test]
async fn commands_refuse_given_values() {
    let cluster = Cluster::start(1).await;
    let transcript = r#"create 'id INTEGER PRIMARY KEY, n INT'; ddb table show t ~> 0 not-null generated as (
        ddb -q insert t 1 n=1; ddb -q insert t 2 n=002; ddb -q update t 3 --upsert n+=3; state => 2 4 6
        ddb insert t 4 n=4 twice=8 ~> 8 cannot set generated column "twice"
        ddb insert t --generate-id twice=8 ~> 8 generated column
        ddb update t 4 --upsert twice+=1 ~> 8 generated column
        ddb update t 1 n=5 twice:=null ~> 8 generated column
        ddb update t --where twice.ge=4 n+=2 twice=x --yes ~> 8 generated column
        ddb update t --all --limit 1 twice=1 ~> 8 generated column
        ddb shell -c 'BEGIN; update t 1 twice=1; COMMIT;' ~> 8 generated column
        ddb -q update t --where twice.ge=4 n+=2 --yes; state => 2 8 10
        ddb update t --all --limit 1 n=6 --returning twice -o raw; ddb update t 2 n=7 --returning twice -o raw => 12 14
        lines '{"replace":{"table":"t","row_id":"3","data":{"twice":[]}}}' > txn; mark ddb txn -f txn; state => 0 12 14
        sql 'ALTER TABLE t ADD next INT AS (id + twice)'; sql 'UPDATE t SET id = 9 WHERE id = 1'
        mark ddb delete t --all --yes; undo -q; rows 'SELECT next FROM t' => 16 3 21
        sql 'UPDATE t SET twice = 1' ~> 2 generated
        ddb table alter t drop n --yes ~> 2 twice
        ddb table alter t rename n to m; ddb backup t.ddb; ddb table drop t --yes; ddb restore t.ddb --table t --as u
        mark ddb table drop u --yes; undo; ddb table rename u t
        ddb -q update t 3 m=1; state => 2 12 14"#;
    check(&cluster, PRELUDE, transcript);
    assert_eq!(cluster.get(1, "/v1/tables/t").await.json["generated"][1], json!({"name": "next", "sql": "id + twice"}));
}

#[tokio::test]
#[ignore = "slow"]
async fn imports_ignore_given_values() {
    let transcript = r#"lines $key,n 1,1 | ddb -q import t - --on-conflict skip; state => 2
        lines $key,n,twice 1,1,many 2,2, | ddb -q import t - --on-conflict same; state => 2 4
        lines $key,n,twice 1,3,0 | ddb -q import t - --on-conflict update; state => 4 6
        lines '{"'$key'":2,"n":4,"twice":"x"}' | ddb -q import t - --on-conflict replace; state => 6 8
        ddb export t -o csv | sed 's/,4,8/,5,8/' | ddb -q import t - --replace-table --yes; state => 6 10"#;
    for (key, kind) in [("id", "INTEGER"), ("k", "INT")] {
        let cluster = Cluster::start(1).await;
        check(&cluster, PRELUDE, &format!("create '{key} {kind} PRIMARY KEY, n INT'\n@ key={key}\n{transcript}"));
        let upload = cluster.http.post(cluster.url(1, "/v1/tables/t/import?format=auto&on_conflict=skip"));
        let answer = upload.header("content-type", "text/csv").body(format!("{key};n;twice\n7;7;many\n")).send().await;
        assert_eq!(answer.expect("an answer").status(), 200);
        check(&cluster, PRELUDE, "state => 6 10 14");
    }
}

#[tokio::test]
async fn foreign_key_actions_compute_them_again() {
    let transcript = r#"sql 'CREATE TABLE p (id INTEGER PRIMARY KEY, n INT UNIQUE); INSERT INTO p VALUES (1, 1), (2, 2)'
        create 'n INT REFERENCES p (n) ON UPDATE CASCADE ON DELETE SET NULL'; sql 'INSERT INTO t VALUES (1), (2)'
        ddb -q update p 1 n=5; mark ddb delete p 2; state => 0 10
        undo -q; state => 4 10"#;
    check(&Cluster::start(1).await, PRELUDE, transcript);
}

#[tokio::test]
async fn adding_one_does_not_block_the_undo_of_earlier_changes() {
    let transcript = r"sql 'CREATE TABLE u (id INTEGER PRIMARY KEY, a INT); INSERT INTO u VALUES (1, 1)'
        mark sql 'UPDATE u SET a = 2'; sql 'ALTER TABLE u ADD g INT AS (a * 2)'; undo
        rows 'SELECT a, g FROM u' => 1,2";
    check(&Cluster::start(1).await, "", transcript);
}
