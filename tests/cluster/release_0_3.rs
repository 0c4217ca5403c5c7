//! What release 0.3 stored, with and without shards: its rows, answers and constraints hold in its data directories, its
//! backups and its dumps.

#![expect(clippy::unwrap_used, reason = "a test that cannot read its fixture has failed")]

use std::fs;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::formats::{copy, read};
use crate::harness::Cluster;
use crate::hashed::three_shards;

/// A directory with the files of one cluster; `tests/data/README.md` describes them.
struct Fixture(PathBuf);

impl Fixture {
    fn new(name: &str) -> Fixture {
        Fixture(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/formats").join(name))
    }

    fn json<T: DeserializeOwned>(&self, name: &str) -> T {
        serde_json::from_slice(&read(&self.0.join(name))).unwrap()
    }

    /// The nodes of a shard with their stored data, not yet started.
    fn prepare(&self, shard: u64, nodes: u64) -> Cluster {
        let cluster = Cluster::prepare(nodes, json!({"cluster": "bar", "shard": shard}));
        for id in cluster.ids() {
            copy(&self.0.join(format!("cluster/node-{id}")), &cluster.data(id));
        }
        cluster
    }

    async fn assert_rows(&self, cluster: &Cluster) {
        self.assert_rows_by(cluster, |line| line).await;
    }

    /// Compares the part of each exported line that `select` returns.
    async fn assert_rows_by(&self, cluster: &Cluster, select: fn(&str) -> &str) {
        for file in fs::read_dir(self.0.join("tables")).unwrap().map(|entry| entry.unwrap().path()) {
            let (table, expected) = (file.file_prefix().unwrap().display(), String::from_utf8(read(&file)).unwrap());
            for id in cluster.ids() {
                let export = cluster.get(id, &format!("/v1/tables/{table}/export?timeout=20s")).await.expect(200);
                let is_equal = export.text.split('\n').map(select).eq(expected.split('\n').map(select));
                assert!(is_equal, "table {table} differs on node {id}");
            }
        }
    }

    fn answers(&self) -> Vec<(Vec<String>, String)> {
        self.json("answers.json")
    }

    /// Runs the writes that show constraints, defaults, locks and migrations at work.
    fn assert_rules(&self, cluster: &Cluster) {
        for (args, code, stdout) in self.json::<Vec<(Vec<String>, i32, String)>>("rules.json") {
            cluster.ddb(&["--timeout", "60s"]).current_dir(&self.0).args(args).assert().code(code).stdout(stdout);
        }
    }

    async fn assert_retry_gets_stored_answer(&self, cluster: &Cluster) {
        let insert = json!({"table_name": "students", "row_id": "900", "data": {"name": "keyed"}});
        let answer = cluster.send(1, "POST", "/insert", &[("idempotency-key", "kept-key")], Some(insert)).await;
        assert_eq!(answer.unwrap().json, self.json::<Value>("keyed.json"));
    }

    async fn assert_backup_restores(&self, cluster: &Cluster) {
        cluster.ddb(&["restore", "--timeout", "60s"]).arg(self.0.join("backup.ddb")).assert().success();
        self.assert_rows(cluster).await;
        self.assert_rules(cluster);
    }
}

/// An exported line without its generated row id, which is no column and so not in a dump.
fn without_row_id(line: &str) -> &str {
    line.strip_prefix("{\"row_id\":").and_then(|rest| rest.split_once(',')).map_or(line, |(_, columns)| columns)
}

async fn assert_upgrades(cluster: &Cluster) {
    assert_eq!(cluster.get(1, "/v1/upgrade").await.json["edition"], 3);
    cluster.type_in("wait --for nodes=all --timeout 60s", 0);
    assert!(cluster.type_in("upgrade finish --yes", 0).contains("uses edition 4"));
}

#[tokio::test]
async fn three_killed_nodes_open_whole() {
    let fixture = Fixture::new("0.3");
    let mut cluster = fixture.prepare(0, 3);
    // A leader would drop the history for its age, so one node answers alone.
    cluster.spawn(1);
    for (args, stdout) in fixture.answers() {
        cluster.ddb(&["--level", "stale"]).args(args).assert().success().stdout(stdout);
    }
    [2, 3].into_iter().for_each(|id| cluster.spawn(id));
    cluster.led_by(1).await;
    fixture.assert_rows(&cluster).await;
    fixture.assert_retry_gets_stored_answer(&cluster).await;
    fixture.assert_rules(&cluster);
    cluster.post(2, "/v1/login", json!({"user": "sara", "password": "a kept password"})).await.expect(200);
    assert_upgrades(&cluster).await;
    fixture.assert_retry_gets_stored_answer(&cluster).await;
    cluster.verify().await;
}

#[tokio::test]
async fn three_killed_shards_open_whole() {
    let fixture = Fixture::new("0.3/shards");
    let mut shards = [0, 1, 2].map(|shard| fixture.prepare(shard, 1));
    for shard in &mut shards {
        shard.spawn(shard.nodes[0].id);
        shard.leader().await;
    }
    // The stored catalog has other addresses.
    for shard in [1, 2] {
        shards[0].type_in(&format!("shard add {shard} {} --timeout 60s", shards[shard].endpoints()), 0);
    }
    for shard in &shards {
        fixture.assert_rows(shard).await;
    }
    // A single node leads at once, and drops the history for its age.
    for (args, stdout) in fixture.answers().into_iter().filter(|(args, _)| args[0] != "history") {
        shards[0].ddb(&[]).args(args).assert().success().stdout(stdout);
    }
    fixture.assert_retry_gets_stored_answer(&shards[0]).await;
    fixture.assert_rules(&shards[0]);
    assert_upgrades(&shards[0]).await;
    shards[0].verify().await;
}

#[tokio::test]
async fn backup_restores() {
    Fixture::new("0.3").assert_backup_restores(&Cluster::start(1).await).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn backup_of_shards_restores_with_and_without_shards() {
    let fixture = Fixture::new("0.3/shards");
    fixture.assert_backup_restores(&Cluster::start(1).await).await;
    fixture.assert_backup_restores(&three_shards().await[0]).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn dumps_import_with_all_rows() {
    for fixture in ["0.3", "0.3/shards"].map(Fixture::new) {
        let cluster = Cluster::start(1).await;
        fs::write(cluster.path().join("dump.sql"), read(&fixture.0.join("dump.sql.gz"))).unwrap();
        cluster.type_in("import --all dump.sql --timeout 60s", 0);
        fixture.assert_rows_by(&cluster, without_row_id).await;
    }
}

#[test]
fn saved_contexts_are_read() {
    let mut list = assert_cmd::Command::new(crate::harness::ddb());
    list.env_clear().env("XDG_CONFIG_HOME", Fixture::new("0.3").0.join("home")).args(["context", "list", "-o", "csv"]);
    list.assert().success().stdout(
        "name,current,endpoints,read_only\n\
         look,false,http://127.0.0.1:51979,true\n\
         prod,true,\"http://127.0.0.1:42585,http://127.0.0.1:51979,http://127.0.0.1:44955\",false\n",
    );
}
