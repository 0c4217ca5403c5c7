//! Backups of real nodes: complete and at one revision while clients write; restored all or nothing, into any cluster.

use std::fs;
use std::io::{BufRead as _, Write as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use crate::harness::{Answer, Cluster, PATIENCE, eventually, free_addresses};
use predicates::str::contains;
use rand::SeedableRng as _;
use rand::distr::{Alphanumeric, SampleString as _};
use rand::rngs::StdRng;
use serde_json::{Value, json};

async fn backup(cluster: &Cluster, node: u64) -> Vec<u8> {
    let response = cluster.http.get(cluster.url(node, "/v1/backup")).send().await.expect("an answer");
    assert_eq!(response.status(), 200);
    response.bytes().await.expect("all of it").to_vec()
}

async fn restore(cluster: &Cluster, node: u64, query: &str, file: Vec<u8>) -> Answer {
    let url = cluster.url(node, &format!("/v1/restore?{query}"));
    let response = cluster.http.post(url).body(file).send().await.expect("an answer");
    let (status, headers) = (response.status().as_u16(), response.headers().clone());
    let text = response.text().await.expect("a body");
    Answer { status, headers, json: serde_json::from_str(&text).unwrap_or(Value::Null), text }
}

async fn export(cluster: &Cluster, node: u64, table: &str) -> String {
    cluster.get(node, &format!("/v1/tables/{table}/export")).await.expect(200).text
}

/// Accounts with a balance of 10 each, for transfers between them.
async fn accounts(cluster: &Cluster) {
    let columns = ["id:int", "sum:int:not-null", "owner:text:unique"];
    cluster.post(1, "/v1/tables", json!({"name": "accounts", "columns": columns})).await.expect(201);
    for id in 0..10 {
        let row = json!({"data": {"sum": 10, "owner": format!("o{id}")}});
        cluster.request(1, "PUT", &format!("/v1/tables/accounts/rows/{id}"), Some(row)).await.expect(201);
    }
}

/// B1, B2, B5.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_has_whole_transactions_and_all_that_was_acknowledged_and_fits_any_cluster() {
    let cluster = Arc::new(Cluster::start(3).await);
    accounts(&cluster).await;
    cluster.post(2, "/v1/tables", json!({"name": "log", "columns": ["id:int", "v"]})).await.expect(201);
    cluster.post(1, "/v1/tables/log/indexes", json!({"columns": ["v"]})).await.expect(201);
    let over = Arc::new(AtomicBool::new(false));
    let (writing, ended) = (cluster.clone(), over.clone());
    let transfers = tokio::spawn(async move {
        let mut sums = [10_i64; 10];
        for turn in 0_usize.. {
            if ended.load(Ordering::Relaxed) {
                return turn;
            }
            let (from, to) = (turn % 10, (turn * 7 + 3) % 10);
            (sums[from], sums[to]) = if from == to { (sums[from], sums[to]) } else { (sums[from] - 1, sums[to] + 1) };
            let set = |id: usize| json!({"update": {"table": "accounts", "row_id": id, "data": {"sum": sums[id]}}});
            let body = json!({"operations": if from == to { vec![set(from)] } else { vec![set(from), set(to)] }});
            writing.post(2, "/v1/transactions", body).await.expect(200);
        }
        0
    });
    let small = Cluster::start(1).await;
    let mut files = Vec::new();
    for id in 0..5_u64 {
        let row = json!({"data": {"v": format!("written before backup {id}")}});
        cluster.request(1, "PUT", &format!("/v1/tables/log/rows/{id}"), Some(row)).await.expect(201);
        files.push(backup(&cluster, 1 + id % 3).await);
    }
    over.store(true, Ordering::Relaxed);
    assert!(transfers.await.expect("no transfer fails") > 10);
    for (id, file) in files.into_iter().enumerate() {
        let query = if id == 0 { "" } else { "replace=true&yes=true" };
        let restored = restore(&small, 1, query, file).await.expect(200).json;
        assert_eq!((&restored["tables"][0]["rows"], &restored["rows"]), (&json!(10), &json!(11 + id)), "{restored}");
        let sum = small.post(1, "/v1/sql", json!({"query": "SELECT sum(sum) FROM accounts"})).await.expect(200).json;
        assert_eq!(sum["rows"][0][0], 100, "a transaction is in it by half: {sum}");
        small.get(1, &format!("/v1/tables/log/rows/{id}")).await.expect(200);
    }

    // The other direction, from one node to three.
    let file = backup(&small, 1).await;
    let large = Cluster::start(3).await;
    let before = large.post(2, "/v1/tables", json!({"name": "gone", "columns": ["v"]})).await.expect(201);
    large.request(2, "DELETE", "/v1/tables/gone", None).await.expect(200);
    let revision = restore(&large, 2, "", file).await.expect(200).json["revision"].as_u64();
    assert!(revision > before.json["revision"].as_u64() && revision > Some(1_600_000_000_000_000), "{revision:?}");
    for table in ["accounts", "log"] {
        let there = export(&small, 1, table).await;
        for node in large.ids() {
            assert_eq!(export(&large, node, table).await, there);
        }
    }
    let found = large.get(3, "/v1/tables/log/rows?filter=v=written+before+backup+3&explain=1").await.expect(200).json;
    assert_eq!((&found["count"], &found["explain"]["rows_examined"]), (&json!(1), &json!(1)), "{found}");
    let same = json!({"data": {"sum": 1, "owner": "o7"}});
    let refused = large.request(1, "PUT", "/v1/tables/accounts/rows/77", Some(same)).await.expect(409);
    assert_eq!(refused.code(), "unique_violation");
    large.verify().await;
}

/// B4, B5: with the command line.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_table_comes_back_beside_the_present_one_or_instead_of_it() {
    let cluster = Cluster::start(3).await;
    accounts(&cluster).await;
    let put = ["insert", "accounts", "70", "sum=70"];
    cluster.ddb(&["table", "create", "other", "v"]).assert().success();
    cluster.ddb(&["backup", "a.ddb"]).assert().success().stdout(contains("backed up 2 tables with 10 rows to a.ddb"));
    let tag = cluster.get(1, "/v1/tables/accounts/rows/3").await.expect(200).header("etag").map(String::from);
    cluster.ddb(&["delete", "accounts", "3"]).assert().success();
    cluster.ddb(&put).assert().success();
    // The query uses the backup and not the cluster.
    let query = "SELECT count(*) AS n, sum(sum) AS sum FROM accounts WHERE owner >= 'o3'";
    cluster.ddb(&["sql", "--backup", "a.ddb", query, "-o", "csv"]).assert().success().stdout("n,sum\n7,70\n");
    let all = ["export", "accounts", "--backup", "a.ddb", "id.ge=3", "-o", "csv"];
    cluster.ddb(&all).assert().success().stdout(contains("id,sum,owner\n3,10,o3\n"));
    cluster.ddb(&["export", "none", "--backup", "a.ddb"]).assert().code(4);
    cluster.ddb(&["restore", "a.ddb"]).assert().code(5).stderr(contains("the database already has tables: 2"));
    cluster.ddb(&["restore", "a.ddb", "--table", "accounts"]).assert().code(5).stderr(contains("--as NEW"));
    let nobody = free_addresses("127.0.0.1", 1).remove(0);
    // The file itself tells, so it is not sent.
    cluster.ddb(&["restore", "a.ddb", "--table", "acounts", "-e", &nobody]).assert().code(4);
    cluster.ddb(&["restore", "a.ddb", "--replace"]).assert().code(2).stderr(contains("add --yes"));
    let url = "/v1/restore?replace=true";
    assert_eq!(cluster.request(1, "POST", url, None).await.expect(409).code(), "confirmation_needed");
    cluster.ddb(&["restore", "a.ddb", "--table", "accounts", "--as", "old", "--dry-run"]).assert().success();
    assert_eq!(cluster.get(1, "/v1/tables/old").await.status, 404);
    cluster.ddb(&["restore", "a.ddb", "--table", "accounts", "--as", "old"]).assert().success();
    assert_eq!(export(&cluster, 2, "old").await.lines().count(), 10);
    assert_eq!(export(&cluster, 2, "accounts").await.lines().count(), 10);
    // Only the missing row is inserted again.
    let old = cluster.ddb(&["export", "old"]).assert().success().get_output().stdout.clone();
    let import = ["import", "accounts", "-", "--on-conflict", "skip"];
    cluster.ddb(&import).write_stdin(old).assert().success().stdout(contains("1 inserted, 0 replaced, 9 skipped"));

    cluster.ddb(&["insert", "other", "1", "v=new"]).assert().success();
    let replace = ["restore", "a.ddb", "--table", "accounts", "--replace", "--yes"];
    cluster.ddb(&replace).assert().success().stdout(contains("restored 1 table with 10 rows"));
    assert_eq!(cluster.get(1, "/v1/tables/accounts/rows/70").await.status, 404);
    assert_eq!(export(&cluster, 3, "other").await.lines().count(), 1, "others are left alone");
    let (tag, row) = (tag.expect("a tag"), json!({"data": {"sum": 0}}));
    let path = "/v1/tables/accounts/rows/3";
    let stale = cluster.send(1, "PATCH", path, &[("if-match", &tag)], Some(row)).await.expect("an answer");
    assert_eq!(stale.expect(412).code(), "revision_mismatch");
    cluster.verify().await;
}

/// B5: idempotency keys from before a restore of all tables are forgotten; the restore itself takes effect once.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_from_before_are_forgotten_and_a_restore_may_be_repeated_under_its_own() {
    let cluster = Cluster::start(1).await;
    accounts(&cluster).await;
    let file = backup(&cluster, 1).await;
    let row = json!({"table_name": "accounts", "row_id": 50, "data": {"sum": 5}});
    let insert = async || {
        cluster.send(1, "POST", "/insert", &[("idempotency-key", "k")], Some(row.clone())).await.expect("an answer")
    };
    let first = insert().await.expect(201);
    assert_eq!(insert().await.expect(201).text, first.text);
    cluster.ddb(&["table", "create", "later", "id"]).assert().success();
    for query in ["drop_others=1", "drop_others=1&replace=1&yes=1&table=accounts"] {
        assert_eq!(cluster.request(1, "POST", &format!("/v1/restore?{query}"), None).await.code(), "bad_request");
    }
    let url = cluster.url(1, "/v1/restore?replace=1&drop_others=1&yes=1");
    let mut revisions = Vec::new();
    for _ in 0..2 {
        let request = cluster.http.post(&url).header("idempotency-key", "r").body(file.clone());
        let text = request.send().await.expect("an answer").text().await.expect("a body");
        revisions.push(serde_json::from_str::<Value>(&text).expect("JSON")["revision"].as_u64().expect("a number"));
    }
    assert_eq!(revisions[0], revisions[1]);
    cluster.get(1, "/v1/tables/accounts/rows/50").await.expect(404);
    assert_ne!(insert().await.expect(201).text, first.text);
    let clean = async || (cluster.verify().await["nodes"][0]["tables"] == 1).then_some(());
    eventually("what the repetition put is removed", clean).await;
}

/// B3: invalid input is refused with its position, and changes nothing.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_cut_short_altered_foreign_or_newer_is_refused_and_leaves_nothing() {
    let cluster = Cluster::start(1).await;
    accounts(&cluster).await;
    let file = backup(&cluster, 1).await;
    let empty = Cluster::start(1).await;
    let half = file.len() - 30;
    let mut altered = file.clone();
    altered[half] ^= 4;
    let line = file.iter().position(|byte| *byte == b'\n').expect("a line");
    let newer = [br#"{"format":9,"edition":2,"release":"7.0.0"}"#.as_slice(), &file[line..]].concat();
    let at = format!("at byte {half}");
    for (bad, said) in [
        (file[..half].to_vec(), at.as_str()),
        (altered, "damaged at byte"),
        (b"id,name\n1,Ahmed\n".to_vec(), "not a ddb backup"),
        (newer, "ddb 7.0.0 wrote format 9"),
        (Vec::new(), "it is empty"),
    ] {
        let refused = restore(&empty, 1, "", bad.clone()).await.expect(422);
        assert!(refused.code() == "bad_backup" && refused.text.contains(said), "{said}: {}", refused.text);
        fs::write(empty.path().join("bad.ddb"), bad).expect("written");
        empty.ddb(&["backup", "check", "bad.ddb"]).assert().code(1).stderr(contains(said));
        empty.ddb(&["restore", "bad.ddb"]).assert().code(8).stderr(contains(said));
    }
    assert_eq!(empty.verify().await["nodes"][0]["tables"], 0);
    // A failed backup does not replace the previous one.
    fs::write(empty.path().join("good.ddb"), &file).expect("written");
    empty.ddb(&["backup", "good.ddb", "--table", "none"]).assert().code(4);
    empty.ddb(&["backup", "check", "good.ddb"]).assert().success().stdout(contains("1 table with 10 rows"));
    assert_eq!(
        fs::read_dir(empty.path())
            .expect("a directory")
            .filter(|e| { e.as_ref().is_ok_and(|entry| entry.file_name().to_string_lossy().ends_with(".part")) })
            .count(),
        0
    );
}

/// B3: nothing is left if a node is killed, or a client disconnects, in the middle of a restore.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn a_restore_that_ends_in_the_middle_leaves_nothing() {
    let source = Cluster::start(1).await;
    source.ddb(&["table", "create", "t", "id:int", "v", "w:text"]).assert().success();
    source.ddb(&["table", "index", "t", "add", "w"]).assert().success();
    let rows: String = (0..60_000).map(|n| format!("{{\"id\":{n},\"v\":\"{}\",\"w\":\"{n}\"}}\n", n * 7)).collect();
    source.ddb(&["import", "t", "-"]).write_stdin(rows).assert().success();
    let file = backup(&source, 1).await;

    let mut cluster = Cluster::start(3).await;
    let hidden = async |cluster: &Cluster| {
        let report = cluster.request(1, "POST", "/v1/verify?timeout=15s", None).await.json;
        report["nodes"][0]["tables"].as_u64()
    };
    let reached = async |cluster: &Cluster| {
        let status = cluster.get(1, "/v1/status").await.expect(200).json;
        (status["revision"].as_u64(), status["nodes"][0]["applied_index"].as_u64().expect("an index"))
    };
    for killed in [false, true] {
        let (before, _) = reached(&cluster).await;
        let request = cluster.http.post(cluster.url(3, "/v1/restore")).body(file.clone());
        let sent = tokio::spawn(request.send());
        let index = eventually("it begins", async || {
            let (revision, index) = reached(&cluster).await;
            (revision > before).then_some(index)
        });
        let index = index.await;
        // The next two steps create a hidden table and put rows into it.
        eventually("it goes on", async || (reached(&cluster).await.1 >= index + 2).then_some(())).await;
        assert!(!sent.is_finished(), "the restore was over too soon");
        assert_eq!(cluster.get(1, "/v1/tables").await.expect(200).json["tables"], json!([]));
        if killed {
            cluster.kill(3);
        }
        sent.abort();
        eventually("nothing is left", async || (hidden(&cluster).await? == 0).then_some(())).await;
        assert_eq!(cluster.get(1, "/v1/tables").await.expect(200).json["tables"], json!([]));
    }
    cluster.spawn(3);
    eventually("node 3 serves", async || (cluster.get(3, "/v1/tables").await.status == 200).then_some(())).await;
    assert_eq!(restore(&cluster, 3, "", file).await.expect(200).json["rows"], 60_000);
    cluster.verify().await;
}

/// B1: what a schema says beyond its columns still holds after a restore, and no row id is given twice.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn restored_tables_expire_their_rows_and_give_no_row_id_twice() {
    let (cluster, other) = (Cluster::start(3).await, Cluster::start(1).await);
    cluster.type_in("table create sessions id:int until:timestamp --ttl until", 0);
    cluster.ddb(&["sql", "--write", "--sqlite-types=off", "CREATE TABLE notes (body TEXT)"]).assert().success();
    let next = |cluster: &Cluster| cluster.type_in("insert sessions --generate-id", 0).trim().to_string();
    assert_eq!([(); 5].map(|()| next(&cluster)), ["1", "2", "3", "4", "5"]);
    cluster.type_in("delete sessions 5", 0);
    cluster.type_in("backup a.ddb", 0);
    let file = cluster.path().join("a.ddb");
    other.ddb(&["restore", file.to_str().expect("a path")]).assert().success();
    assert_eq!((next(&other), next(&cluster)), ("6".into(), "6".into()));

    // Rows of other tables may refer to row 6.
    cluster.type_in("restore a.ddb --table sessions --replace --yes", 0);
    assert_eq!(next(&cluster), "7");
    fs::write(cluster.path().join("rows.csv"), "id,until\n1,\n").expect("written");
    cluster.type_in("import sessions rows.csv --replace-table --yes", 0);
    assert_eq!(next(&cluster), "8");
    cluster.type_in("restore a.ddb --table sessions --as again", 0);
    cluster.type_in("restore a.ddb --table notes --as remarks", 0);
    fs::write(cluster.path().join("notes.csv"), "body\nx\n").expect("written");
    cluster.type_in("import notes notes.csv --generate-ids --replace-table --yes", 0);
    for table in ["notes", "remarks"] {
        let all = cluster.ddb(&["sql", &format!("SELECT * FROM {table}"), "-o", "csv"]).assert().success();
        all.stdout(predicates::str::starts_with("body\n"));
    }
    for (cluster, table) in [(&other, "sessions"), (&cluster, "sessions")] {
        for node in cluster.ids() {
            assert_eq!(cluster.get(node, &format!("/v1/tables/{table}")).await.expect(200).json["ttl"], "until");
        }
        cluster.type_in(&format!("insert {table} 99 until=now"), 0);
        let gone = async || (cluster.get(1, &format!("/v1/tables/{table}/rows/99")).await.status == 404).then_some(());
        eventually("the row expires", gone).await;
    }
    cluster.verify().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restored_table_keeps_its_expiry_and_next_id() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create sessions id:int until:timestamp --ttl until", 0);
    cluster.type_in("insert sessions --generate-id", 0);
    cluster.type_in("delete sessions 1", 0);
    cluster.type_in("backup a.ddb", 0);
    cluster.type_in("table drop sessions --yes", 0);
    cluster.type_in("restore a.ddb --table sessions", 0);
    assert_eq!(cluster.type_in("insert sessions --generate-id until=now", 0).trim(), "2");
    let gone = async || (cluster.get(1, "/v1/tables/sessions/rows/2").await.status == 404).then_some(());
    eventually("the row expires", gone).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_finds_a_node_that_can_do_it() {
    let mut cluster = Cluster::start(3).await;
    accounts(&cluster).await;
    cluster.type_in("backup a.ddb", 0);
    cluster.signal(1, rustix::process::Signal::STOP);
    cluster.type_in("restore a.ddb --table accounts --as frozen --timeout 20s", 0);
    cluster.kill(1);
    fs::remove_dir_all(cluster.data(1)).expect("removed");
    cluster.spawn(1);
    cluster.type_in("restore a.ddb --table accounts --as waits", 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_its_owner_can_read_a_backup_and_pipes_are_read_once() {
    use std::os::unix::fs::PermissionsExt as _;
    let cluster = Cluster::start(1).await;
    accounts(&cluster).await;
    let (path, part) = (cluster.path().join("a.ddb"), |name: &str| cluster.path().join(name));
    let rights = || fs::metadata(&path).expect("a backup").permissions().mode() & 0o777;
    // A backup that was killed yesterday, another file, and a backup that is being copied.
    cluster.type_in("backup earlier.ddb", 0);
    let mut beginning = fs::read(part("earlier.ddb")).expect("a backup");
    beginning.pop();
    let now = fs::metadata(cluster.path()).and_then(|about| about.modified()).expect("a directory");
    let yesterday = now - Duration::from_secs(86_400);
    for (name, text, at) in
        [("killed", &beginning[..], yesterday), ("film", b"{\"format\":1}\n", yesterday), ("copy", &beginning, now)]
    {
        let mut file = fs::File::create(part(&format!("{name}.part"))).expect("created");
        file.write_all(text).and_then(|()| file.set_modified(at)).expect("written");
    }
    cluster.type_in("backup a.ddb", 0);
    assert_eq!(rights(), 0o600);
    assert_eq!(["killed", "film", "copy"].map(|name| part(&format!("{name}.part")).exists()), [false, true, true]);
    fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).expect("changed");
    cluster.type_in("backup a.ddb", 0);
    assert_eq!(rights(), 0o640, "as before");
    let piped = ["restore", "/dev/stdin", "--table", "accounts", "--as", "piped"];
    cluster.ddb(&piped).write_stdin(fs::read(&path).expect("a backup")).assert().success();
}

/// `ddb upgrade` shows the last backup from any node, even after a restart.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_time_of_the_last_backup_is_known_to_all() {
    let mut cluster = Cluster::start(3).await;
    accounts(&cluster).await;
    let last =
        async |cluster: &Cluster, node| cluster.get(node, "/v1/upgrade").await.expect(200).json["last_backup"].clone();
    assert_eq!(last(&cluster, 1).await, Value::Null);
    cluster
        .http
        .get(cluster.url(2, "/v1/backup?table=accounts"))
        .send()
        .await
        .expect("an answer")
        .bytes()
        .await
        .expect("all");
    assert_eq!(last(&cluster, 1).await, Value::Null, "some tables are no backup of all");
    let file = backup(&cluster, 2).await;
    let head: Value = serde_json::from_slice(file.split(|byte| *byte == b'\n').next().expect("a line")).expect("JSON");
    eventually("all know it", async || (last(&cluster, 1).await == head["time"]).then_some(())).await;
    cluster.kill(2);
    cluster.spawn(2);
    eventually("it is remembered", async || (last(&cluster, 3).await == head["time"]).then_some(())).await;
}

#[test]
fn a_backup_that_is_interrupted_leaves_no_file() {
    let node = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = node.local_addr().expect("an address");
    let whole = fs::read("tests/data/formats/backup-1.ddb").expect("the fixture");
    let dir = tempfile::tempdir().expect("a directory");
    let part = dir.path().join("b.ddb.part");
    let mut command = std::process::Command::new(crate::harness::ddb())
        .args(["backup", "b.ddb", "-e", &format!("http://{address}")])
        .current_dir(dir.path())
        .spawn()
        .expect("ddb runs");
    // Sends the first half of a backup and then nothing.
    let (mut client, _) = node.accept().expect("a connection");
    let mut request = std::io::BufReader::new(client.try_clone().expect("the same connection")).lines();
    while !request.next().expect("more of the request").expect("a line").is_empty() {}
    let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n", whole.len());
    client.write_all(head.as_bytes()).and_then(|()| client.write_all(&whole[..whole.len() / 2])).expect("sent");
    let began = Instant::now();
    while !fs::metadata(&part).is_ok_and(|file| file.len() > 0) {
        assert!(began.elapsed() < PATIENCE, "it writes what has come");
        std::thread::yield_now();
    }
    let pid = rustix::process::Pid::from_child(&command);
    rustix::process::kill_process(pid, rustix::process::Signal::TERM).expect("signalled");
    assert_eq!(command.wait().expect("ended").code(), Some(143));
    assert_eq!(fs::read_dir(dir.path()).expect("the directory").count(), 0);
}

/// The node refuses while the file is still being sent, so its answer might be lost.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn a_large_backup_is_refused_with_the_reason() {
    let cluster = Cluster::start(1).await;
    cluster.post(1, "/v1/tables", json!({"name": "t", "columns": ["id", "text"]})).await.expect(201);
    // Random text, which cannot be compressed.
    let mut random = StdRng::seed_from_u64(1);
    for row in 0..8 {
        let text = Alphanumeric.sample_string(&mut random, 900_000);
        cluster
            .request(1, "PUT", &format!("/v1/tables/t/rows/{row}"), Some(json!({"data": {"text": text}})))
            .await
            .expect(201);
    }
    cluster.type_in("backup large.ddb", 0);
    for _ in 0..20 {
        cluster.ddb(&["restore", "large.ddb"]).assert().code(5).stderr(contains("the database already has tables: 1"));
    }
}
