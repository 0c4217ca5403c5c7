//! Undo beside changes of schemas, other users, unique values, expiry, and commands of several requests.

use std::fmt::Write as _;

use serde_json::{Value, json};

use crate::harness::{Cluster, eventually};

/// Runs a command, and returns the revision in its last line.
pub(crate) fn run(cluster: &Cluster, words: &str) -> u64 {
    let output = cluster.type_in(&format!("{words} -o jsonl"), 0);
    // The deletions of several rows are concurrent, so the last line need not have the last revision.
    let revisions = output.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()?["revision"].as_u64());
    revisions.max().unwrap_or_else(|| panic!("no revision: {output}"))
}

fn rows(cluster: &Cluster, table: &str) -> String {
    cluster.csv(table).lines().collect::<Vec<_>>().join(" ")
}

fn undo(cluster: &Cluster, what: impl std::fmt::Display, code: i32) -> String {
    cluster.type_in(&format!("undo {what} --yes"), code)
}

/// SQL that inserts `count` rows, each with these values computed from its number `n`.
pub(crate) fn fill(table: &str, count: u64, values: &str) -> String {
    format!(
        "WITH c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT {count}) INSERT INTO {table} SELECT {values} FROM c"
    )
}

#[tokio::test]
async fn old_values_are_converted_to_todays_columns_or_refused() {
    let cluster = Cluster::start(1).await;
    cluster
        .commit(1, "PRAGMA sqlite_types = OFF; CREATE TABLE t (id INT PRIMARY KEY, name TEXT, points INT); INSERT INTO t VALUES (1, 'Ann', 70)")
        .await;
    let renamed = run(&cluster, "update t 1 name=5");
    cluster.type_in("table alter t type points float rename points to score add tag:text:default=x", 0);
    undo(&cluster, renamed, 0);
    assert_eq!(rows(&cluster, "t"), "id,name,score,tag 1,Ann,70.0,x");

    // An empty table keeps no record of its changes of type.
    let deleted = run(&cluster, "delete t 1");
    cluster.type_in("table alter t type score int", 0);
    undo(&cluster, deleted, 0);
    assert_eq!(rows(&cluster, "t"), "id,name,score,tag 1,Ann,70,x");

    let renamed = run(&cluster, "update t 1 name=5");
    cluster.type_in("table alter t type name int", 0);
    assert!(undo(&cluster, renamed, 8).contains("had text \"Ann\" in column \"name\", which has since changed to int"));
    assert_eq!(rows(&cluster, "t"), "id,name,score,tag 1,5,70,x");
}

#[tokio::test]
async fn no_row_goes_into_another_table_of_the_same_name() {
    let cluster = Cluster::start(1).await;
    std::fs::write(cluster.path().join("d.csv"), "id,name,phone\n").unwrap();
    cluster.type_in("table create d id name phone", 0);
    cluster.type_in("backup d.ddb --table d", 0);
    let renewals = [
        &["restore d.ddb --table d --replace --yes"][..],
        &["import d d.csv --replace-table --yes"],
        &["table drop d --yes", "table create d id phone name"],
    ];
    for commands in renewals {
        cluster.type_in("insert d 1 name=Ann phone=555", 0);
        let deleted = run(&cluster, "delete d 1");
        commands.iter().for_each(|command| drop(cluster.type_in(command, 0)));
        assert!(undo(&cluster, deleted, 4).contains("was dropped or replaced"), "{commands:?}");
        assert_eq!(cluster.type_in("search d --count", 0), "0\n");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn a_command_of_several_requests_is_undone_as_one() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create m id:int note:text", 0);
    // Two pieces of an import.
    let mut file = "id,note\n".to_string();
    (1..=3_000).for_each(|id| writeln!(file, "{id},{}", "x".repeat(2_000)).unwrap());
    std::fs::write(cluster.path().join("m.csv"), file).unwrap();
    let imported = run(&cluster, "import m m.csv");
    let ids: String = (1..=2_500).map(|id| format!("{id}\n")).collect();
    cluster.ddb(&["delete", "m", "-", "--yes"]).write_stdin(ids).assert().success();
    let named = run(&cluster, "delete m 9999 2501 2502 2503 --if-exists");
    let commands = cluster.get(1, "/v1/tables/m/history").await.json["commands"].clone();
    let sizes: Vec<&Value> = commands.as_array().unwrap().iter().map(|command| &command["rows"]).collect();
    assert_eq!(sizes, [3, 2_500, 3_000, 0]);
    let first = &commands[0]["revision"];
    let part = undo(&cluster, format!("{first}..{first} --dry-run"), 0);
    assert!(part.contains(&format!("only a part of a command; {first}..{named} has all of it")), "{part}");
    assert!(!undo(&cluster, format!("{first}..{named} --dry-run"), 0).contains("warning"));
    assert!(undo(&cluster, named, 0).contains("reverted 3 rows"));
    assert!(undo(&cluster, &commands[1]["revision"], 0).contains("reverted 2500 rows"));
    assert!(undo(&cluster, imported, 0).contains("reverted 3000 rows"));
    assert_eq!(rows(&cluster, "m"), "id,note");
}

#[tokio::test]
async fn a_change_between_selected_ones_is_a_conflict() {
    let cluster = Cluster::start(1).await;
    cluster.commit(1, "PRAGMA sqlite_types = OFF; CREATE TABLE t (id INT PRIMARY KEY, price INT, address TEXT)").await;
    cluster.commit(1, "INSERT INTO t VALUES (1, 10, 'old'), (2, 10, 'old'), (3, 10, 'old')").await;
    let first = cluster.commit(1, "UPDATE t SET price = 0 WHERE id > 0").await;
    cluster.commit(1, "UPDATE t SET address = 'new' WHERE id = 1; DELETE FROM t WHERE id = 3").await;
    let command = first.to_string();
    for id in [1, 2, 3] {
        let row = json!({"data": {"price": 1, "address": "new"}});
        let path = format!("/v1/tables/t/rows/{id}");
        cluster.send(1, "PUT", &path, &[("ddb-command", &command)], Some(row)).await.unwrap();
    }
    assert!(undo(&cluster, first, 5).contains("has changed between the selected changes"));
    let skipped = undo(&cluster, format!("{first} --on-conflict skip"), 0);
    assert!(skipped.contains("reverted 1 row ") && skipped.contains("2 rows have a conflict"), "{skipped}");
    assert_eq!(rows(&cluster, "t"), "id,price,address 1,1,new 2,10,old 3,1,new");
}

#[tokio::test]
#[ignore = "slow"]
async fn unique_values_are_checked_on_the_final_state() {
    let cluster = Cluster::start(1).await;
    cluster
        .commit(
            1,
            &format!(
                "PRAGMA sqlite_types = OFF; CREATE TABLE u (id INT PRIMARY KEY, pos INT UNIQUE); {}",
                fill("u", 2_500, "n, n")
            ),
        )
        .await;
    let before = rows(&cluster, "u");
    for change in [
        "UPDATE u SET pos = pos - 1 WHERE id > 0",
        "UPDATE u SET pos = -pos WHERE id > 0; UPDATE u SET pos = 1 + -pos % 2500 WHERE id > 0",
        "REPLACE INTO u VALUES (9000, 1)",
        "UPDATE u SET id = 9000 WHERE id = 1",
    ] {
        undo(&cluster, cluster.commit(1, change).await, 0);
        assert!(rows(&cluster, "u") == before, "{change}");
    }
    let deleted = run(&cluster, "delete u --where id.gt=0 --yes");
    cluster.type_in("insert u 9000 pos=7", 0);
    for option in ["", " --dry-run"] {
        let refusal = undo(&cluster, format!("{deleted}{option}"), 5);
        assert!(refusal.contains("row \"7\"") && !refusal.contains("were reverted"), "{refusal}");
    }
    assert_eq!(rows(&cluster, "u"), "id,pos 9000,7");
    assert!(undo(&cluster, format!("{deleted} --on-conflict skip"), 0).contains("reverted 2499 rows"));

    // The rest can be reverted later, as after an interruption; then nothing is left.
    cluster.type_in("delete u 9000", 0);
    assert!(undo(&cluster, deleted, 0).contains("reverted 1 row "));
    assert!(rows(&cluster, "u") == before);
    assert!(undo(&cluster, deleted, 5).contains("has changed since"));
}

#[tokio::test]
async fn commands_are_undone_one_after_the_other_and_once_under_a_key() {
    let cluster = Cluster::start(1).await;
    let inserted = cluster.commit(1, "PRAGMA sqlite_types = OFF; CREATE TABLE t (id INT PRIMARY KEY, n INT)").await + 1;
    cluster.commit(1, "INSERT INTO t VALUES (1, 0), (2, 0)").await;
    let [first, second] = ["n=1", "n=2"].map(|value| run(&cluster, &format!("update t 1 {value}")));
    let send = async |revision: u64| {
        let body = Some(json!({"revision": revision}));
        cluster.send(1, "POST", "/v1/undo", &[("idempotency-key", "k")], body).await.unwrap()
    };
    let undone = send(second).await.expect(200).json;
    let redone = run(&cluster, &format!("undo {} --yes", undone["revision"]));
    assert_eq!(send(second).await.json, undone);
    assert_eq!(rows(&cluster, "t"), "id,n 1,2 2,0");
    assert!(send(first).await.status >= 400, "the key was used for another request");
    [redone, first].iter().for_each(|revision| drop(undo(&cluster, revision, 0)));
    assert_eq!(rows(&cluster, "t"), "id,n 1,0 2,0");
    cluster.type_in("delete t 2", 0);
    assert!(undo(&cluster, inserted, 5).contains("row \"2\" of table \"t\" has changed since"));
}

#[tokio::test]
#[ignore = "slow"]
async fn a_long_undo_reports_progress_and_outlives_its_node() {
    let mut cluster = Cluster::start(3).await;
    cluster.type_in("table create m id:int n:int", 0);
    let file: String = (1..=40_000).map(|id| format!("{id},1\n")).collect();
    std::fs::write(cluster.path().join("m.csv"), format!("id,n\n{file}")).unwrap();
    let request = ddb_protocol::Undo { revision: Some(run(&cluster, "import m m.csv")), ..Default::default() };
    let endpoints: Vec<_> = [3, 2].map(|id| ddb_client::Endpoint::parse(&cluster.node(id).address).unwrap()).into();
    let client = ddb_client::Client::new(&endpoints, std::time::Duration::from_secs(19), Default::default()).unwrap();
    let kill_once_begun = |progress: ddb_protocol::UndoProgress| {
        if progress.reverted > 0 && cluster.is_running(3) {
            assert_eq!(progress.total, Some(40_000));
            cluster.kill(3);
        }
    };
    assert_eq!(client.undo_reporting(&request, kill_once_begun).await.unwrap().rows, 40_000);
    assert!(!cluster.is_running(3), "there was no progress to report");
    let commands = cluster.get(1, "/v1/tables/m/history").await.json["commands"].clone();
    assert_eq!((&commands[0]["op"], &commands[0]["rows"]), (&json!("delete"), &json!(40_000)));
}

#[tokio::test]
#[ignore = "slow"]
async fn ttl_undo_and_restore_warn_of_rows_that_have_expired() {
    let cluster = Cluster::start(1).await;
    cluster
        .commit(
            1,
            &format!(
                "PRAGMA sqlite_types = OFF; CREATE TABLE e (id INT PRIMARY KEY, at DATETIME); {}",
                fill("e", 5, "n, '2020-01-01'")
            ),
        )
        .await;
    cluster.type_in("insert e 6 at=+1h", 0);
    let await_rows = async |table: &str, rows: u64| {
        let count = async || cluster.get(1, &format!("/v1/tables/{table}")).await.json["rows"].as_u64();
        eventually("the rows have expired", async || count().await.filter(|count| *count == rows)).await;
    };
    assert!(cluster.type_in("-q table alter e ttl at", 0).contains("warning: 5 rows have already expired"));
    await_rows("e", 1).await;
    let expiry = cluster.get(1, "/v1/tables/e/history").await.json["commands"][0]["revision"].clone();
    assert!(undo(&cluster, format!("{expiry} --dry-run"), 0).contains("5 rows have already expired"));
    cluster.type_in("table alter e no-ttl", 0);
    assert!(!undo(&cluster, expiry, 0).contains("warning"));

    cluster.commit(1, "DELETE FROM e WHERE id < 6").await;
    cluster.type_in("table alter e ttl at", 0);
    cluster.type_in("insert e 7 at=+5s", 0);
    cluster.type_in("backup e.ddb", 0);
    await_rows("e", 1).await;
    assert!(cluster.type_in("restore e.ddb --table e --replace --yes", 0).contains("1 row has already expired"));
    assert!(!cluster.type_in("restore e.ddb --table e --as kept", 0).contains("warning"));
    await_rows("e", 1).await;
    assert_eq!(cluster.get(1, "/v1/tables/kept").await.json["ttl"], serde_json::Value::Null);
    assert_eq!(cluster.type_in("search kept --count", 0), "2\n");
}

/// Reverts one column of all rows while another node counts up a second column in some of them.
async fn merge_beside_a_writer(rows: u64, trigger: &str) {
    let cluster = Cluster::start_for_large_writes(3).await;
    let table = "CREATE TABLE t (id INTEGER PRIMARY KEY, price INT UNIQUE, seen INT, parent INT REFERENCES t)";
    cluster.commit(1, &format!("{table}; {}; {trigger}", fill("t", rows, "n, n, 0, 1"))).await;
    let mistake = cluster.commit(1, "UPDATE t SET price = iif(id < 500, price - 1, -price) WHERE id > 0").await;
    let mut command = cluster.ddb(&["undo", &mistake.to_string(), "--on-conflict=update", "--yes", "--timeout=1m"]);
    let undo = tokio::task::spawn_blocking(move || command.assert().success());
    let write = async |id: u64| {
        let query = json!({"query": "UPDATE t SET seen = seen + 1 WHERE id = ?", "params": [id], "write": true});
        let mut writes = 0;
        while !undo.is_finished() {
            // A leader that is starved of CPU looks absent, so writers retry as clients do.
            let key = format!("{id}-{writes}");
            let attempt = async || {
                let headers = [("idempotency-key", key.as_str())];
                let answer = cluster.send(2, "POST", "/v1/sql?timeout=19s", &headers, Some(query.clone())).await;
                answer.ok().filter(|answer| answer.json["error"]["code"] != "no_leader")
            };
            crate::harness::eventually("a leader answers", attempt).await.expect(200);
            writes += 1;
        }
        writes
    };
    let writes: u64 = futures::future::join_all([1, 400, rows / 2, rows].map(write)).await.into_iter().sum();
    undo.await.expect("the undo succeeds").stdout(predicates::str::contains(format!("reverted {rows} rows")));
    let totals =
        cluster.post(3, "/v1/sql?timeout=19s", json!({"query": "SELECT sum(price = id), sum(seen) FROM t"})).await;
    assert_eq!(totals.json["rows"], json!([[rows, writes]]));
    cluster.verify().await;
}

#[tokio::test]
async fn merged_undo_loses_no_concurrent_write() {
    merge_beside_a_writer(1_500, "").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn merged_undo_of_one_large_transaction_loses_no_concurrent_write() {
    merge_beside_a_writer(17_000, "CREATE TRIGGER keeps BEFORE DELETE ON t BEGIN SELECT RAISE(ABORT, 'no'); END").await;
}

#[tokio::test]
async fn pages_of_versions_continue_across_a_rebuild() {
    let cluster = Cluster::start(1).await;
    let columns = "id INTEGER PRIMARY KEY, n INT";
    let rebuild = format!(
        "UPDATE t SET n = 3 WHERE id = 1; CREATE TABLE c ({columns}); INSERT INTO c SELECT * FROM t; DROP TABLE t;
        ALTER TABLE c RENAME TO t"
    );
    cluster.commit(1, &format!("CREATE TABLE t ({columns}); INSERT INTO t VALUES (1, 1)")).await;
    let delete = "DELETE FROM t WHERE id = 1";
    for query in [delete, "INSERT INTO t VALUES (1, 2)", &rebuild, delete, "INSERT INTO t VALUES (1, 4)"] {
        cluster.commit(1, query).await;
    }
    let mut versions = Vec::new();
    let mut cursor = Some(String::new());
    while let Some(parameter) = cursor {
        let page = cluster.get(1, &format!("/v1/tables/t/rows/1/history?limit=1{parameter}")).await.expect(200).json;
        versions.push(format!("{} {}", page["versions"][0]["op"].as_str().unwrap(), page["versions"][0]["data"]["n"]));
        cursor = page["cursor"].as_str().map(|cursor| format!("&cursor={cursor}"));
    }
    assert_eq!(versions, ["insert 4", "delete null", "update 3", "insert 2", "delete null", "insert 1"]);
}
