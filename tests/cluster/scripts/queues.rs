//! Counters, queues and plain values, as scripts use them.

use serde_json::json;

use super::scripts::{Script, lines_of, run_under_leader_kills, stderr_of, stdout_of};
use crate::harness::{Cluster, eventually};

#[tokio::test]
#[ignore = "slow"]
async fn eight_workers_take_1000_jobs_once_each_while_leaders_are_killed() {
    let mut cluster = Cluster::start(3).await;
    let prepare = "ddb table create jobs id:int n:int state:text:default=queued tries:int
        ddb table index jobs add state; (echo n; seq 1000) | ddb import jobs - --append";
    stdout_of(&cluster, prepare);
    let worker = "while :; do
        ddb update jobs --where state=queued --limit 1 state=done tries+=1 --wait 1s --keys-only --timeout 60s >> taken ||
            exit $(($? - 4))
    done";
    run_under_leader_kills(&mut cluster, worker, 8, "taken", &[100, 300, 500, 700, 900]).await;
    let mut taken: Vec<u32> = lines_of(&cluster, "taken").iter().map(|id| id.parse().unwrap()).collect();
    taken.sort_unstable();
    assert_eq!(taken, (1..=1000).collect::<Vec<_>>());
    let tries =
        stdout_of(&cluster, "ddb sql 'SELECT min(tries), max(tries), count(tries) FROM jobs' -o raw --timeout 60s");
    assert_eq!(tries, "1\t1\t1000\n");
}

#[tokio::test]
async fn a_waiting_worker_gets_a_row_that_is_inserted_or_becomes_due() {
    let cluster = Cluster::start(1).await;
    stdout_of(&cluster, "ddb table create jobs id state due:timestamp");
    let take = "ddb update jobs --where state=queued --where due.le=now --limit 1 state=running --keys-only --wait";
    assert!(stderr_of(&cluster, &format!("{take} 100ms"), 4).contains("after 100ms"));
    for (id, due) in [("now", "now"), ("later", "+1s")] {
        let feeds = async || {
            let metrics = cluster.get(1, "/metrics").await.text;
            metrics
                .lines()
                .find(|line| line.starts_with("ddb_http_requests_total") && line.contains("/changes"))
                .map(String::from)
        };
        let before = feeds().await;
        let worker = Script::start(&cluster, &format!("exec {take} 2m"));
        eventually("the worker follows the feed", async || (feeds().await != before).then_some(())).await;
        stdout_of(
            &cluster,
            &format!("ddb insert jobs other-{id} state=paused; ddb insert jobs {id} state=queued due={due}"),
        );
        assert_eq!(worker.finish(0).0, format!("{id}\n"));
    }
    stderr_of(&cluster, "ddb update jobs --where state=queued state=x --wait 1s", 2);
}

#[tokio::test]
async fn increments_are_checked_and_take_effect_once() {
    let cluster = Cluster::start(1).await;
    let script = "ddb -q table create c id n:int x:float a s:text; ddb -q insert c builds a=5 s=5
        ddb update c builds n+=1 --returning n
        ddb update c builds n-=3 x+=0.5 a+=1 --if n=1 --returning n,x,a -o json
        ddb update c --all --limit 1 n+=2 --returning n
        ddb -q insert c n+=1; ddb update c n+=1 n+=7 --returning n";
    assert_eq!(stdout_of(&cluster, script), "1\n{\"n\":-2,\"x\":0.5,\"a\":6}\n0\n7\n");
    for (values, said) in [
        ("a+=9223372036854775807", "out of range"),
        ("s+=1", "is not a number"),
        ("n+=0.5", "does not fit"),
        ("n+=one", "is not a 64-bit number"),
        ("n+=1 --returning m", "has no column \"m\""),
    ] {
        assert!(stderr_of(&cluster, &format!("ddb update c builds x+=1 {values}"), 8).contains(said), "{values}");
    }
    assert_eq!(stdout_of(&cluster, "ddb get c builds --columns n,x -o raw"), "0\t0.5\n");
    for _ in 0..2 {
        let (headers, body) = ([("idempotency-key", "once")], json!({"increment": {"n": 10}}));
        cluster.send(1, "PATCH", "/v1/tables/c/rows/builds", &headers, Some(body)).await.unwrap().expect(200);
    }
    cluster.request(1, "PUT", "/v1/tables/c/rows/builds", Some(json!({"increment": {"n": 1}}))).await.expect(400);
    assert_eq!(stdout_of(&cluster, "ddb get c builds --columns n"), "10\n");
    assert!(stderr_of(&cluster, "ddb update c builds n=+1", 0).contains("n+=1"));
    assert!(stderr_of(&cluster, "ddb update c builds n=null", 8).contains("n:=null"));
}

#[tokio::test]
async fn plain_values_and_assertions_need_no_other_program() {
    let cluster = Cluster::start(1).await;
    let script = r#"ddb -q table create t id a b; ddb -q insert t 1 'a=x,"y"\z'
        ddb search t -o raw; ddb search t --count -o raw; ddb search t -o tsv --no-header --columns id
        ddb export t -o csv --no-header; DDB_OUTPUT=json ddb table list --keys-only
        ddb sql 'SELECT * FROM t' -o raw --fail-empty > /dev/null; ddb search t id=2 --fail-found -o raw"#;
    assert_eq!(stdout_of(&cluster, script), "1\tx,\"y\"\\z\t\n1\n1\n1,\"x,\"\"y\"\"\\z\",\nt\n");
    for command in ["search t --columns id", "sql 'SELECT id FROM t'"] {
        assert_eq!(Script::start(&cluster, &format!("ddb {command} --fail-found -o raw")).finish(5).0, "1\n");
    }
    stderr_of(&cluster, "ddb sql 'SELECT 1 FROM t WHERE 0' --fail-empty", 4);
    stderr_of(&cluster, "ddb sql --write 'DELETE FROM t WHERE a IS NULL' --fail-empty", 4);
}

#[tokio::test]
async fn a_limit_counts_the_first_rows_that_a_key_deletes_or_changes() {
    let cluster = Cluster::start(1).await;
    for (table, action, left) in [("a", "cascade", "3\n4\n"), ("b", "set-null", "2\n3\n4\n")] {
        cluster.type_in(&format!("table create {table} id:int parent:int:references={table}:on-delete={action}"), 0);
        for row in ["4", "1 parent=4", "2 parent=1", "3 parent=4"] {
            cluster.type_in(&format!("insert {table} {row}"), 0);
        }
        cluster.type_in(&format!("delete {table} --where parent.null=false --limit 2"), 0);
        assert_eq!(cluster.type_in(&format!("search {table} --keys-only"), 0), left);
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn a_wait_outlasts_a_lost_quorum_and_takes_one_row() {
    let mut cluster = Cluster::start(3).await;
    stdout_of(
        &cluster,
        "ddb table create jobs id:int n:int; printf 'id,n\\n1,0\\n2,0\\n3,7\\n4,8\\n' | ddb import jobs -",
    );
    stdout_of(&cluster, "printf 5 > five");
    cluster.kill(2);
    cluster.kill(3);
    // The leader may still append the first of them, whose outcome is then unknown.
    let waiting = [
        ("update jobs --where n=0 --limit 1 n+=1 --wait 2m --keys-only", "1\n"),
        ("delete jobs --where n=7 --limit 1 --wait 2m --returning n", "7\n"),
        ("update jobs --where n=8 --limit 1 n@=five --wait 2m --keys-only", "4\n"),
        ("lock a --wait 2m --ttl 10s -- echo locked", "locked\n"),
    ]
    .map(|(words, output)| (Script::start(&cluster, &format!("exec ddb --timeout 1s {words}")), output));
    let code = stdout_of(&cluster, "ddb delete jobs --where n=9 --limit 1 --wait 3s --timeout 3s || echo $?");
    assert!(code == "6\n" || code == "7\n", "{code}");
    cluster.spawn(2);
    for (script, output) in waiting {
        assert_eq!(script.finish(0).0, output);
    }
    assert_eq!(stdout_of(&cluster, "ddb search jobs --columns n -o raw --timeout 60s"), "1\n0\n5\n");
}

#[tokio::test]
async fn an_outage_at_the_end_of_a_wait_is_not_an_empty_queue() {
    let mut cluster = Cluster::start(1).await;
    stdout_of(&cluster, "ddb table create jobs id");
    let worker = Script::start(&cluster, "exec ddb delete jobs --all --limit 1 --wait 2s");
    let is_following = async || cluster.get(1, "/metrics").await.text.contains("/changes").then_some(());
    eventually("the worker follows the feed", is_following).await;
    cluster.kill(1);
    worker.finish(3);
    stderr_of(&cluster, "ddb delete jobs --all --limit 1 --wait 10m", 3);
}
