//! The files that a release has stored, and the checks that they still give the same rows and answers.

use std::fs;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::formats::copy;
use crate::harness::Cluster;
use ddb_testing::fixtures::read;

/// A directory with the files of one cluster; `tests/data/README.md` describes them.
pub(crate) struct Fixture(pub(crate) PathBuf);

impl Fixture {
    pub(crate) fn new(name: &str) -> Fixture {
        Fixture(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/formats").join(name))
    }

    fn json<T: DeserializeOwned>(&self, name: &str) -> T {
        serde_json::from_slice(&read(&self.0.join(name))).unwrap()
    }

    /// The nodes of a shard with their stored data, not yet started.
    pub(crate) fn prepare(&self, shard: u64, nodes: u64) -> Cluster {
        let cluster = Cluster::prepare(nodes, json!({"cluster": "bar", "shard": shard}));
        for id in cluster.ids() {
            copy(&self.0.join(format!("cluster/node-{id}")), &cluster.data(id));
        }
        cluster
    }

    /// Starts three shards of one node each with their stored data.
    pub(crate) async fn start_shards(&self) -> [Cluster; 3] {
        self.start_shards_in([0, 1, 2]).await
    }

    /// As `start_shards`, one after the other in this order.
    pub(crate) async fn start_shards_in(&self, order: [usize; 3]) -> [Cluster; 3] {
        let mut shards = [0, 1, 2].map(|shard| self.prepare(shard, 1));
        for index in order {
            let shard = &mut shards[index];
            shard.spawn(shard.nodes[0].id);
            shard.leader().await;
        }
        // The stored catalog has other addresses.
        for shard in [1, 2] {
            shards[0].type_in(&format!("shard add {shard} {} --timeout 60s", shards[shard].endpoints()), 0);
        }
        shards
    }

    pub(crate) async fn assert_rows(&self, cluster: &Cluster) {
        self.assert_rows_by(cluster, |line| line).await;
    }

    /// Compares the part of each exported line that `select` returns.
    pub(crate) async fn assert_rows_by(&self, cluster: &Cluster, select: fn(&str) -> &str) {
        for file in fs::read_dir(self.0.join("tables")).unwrap().map(|entry| entry.unwrap().path()) {
            let (table, expected) = (file.file_prefix().unwrap().display(), String::from_utf8(read(&file)).unwrap());
            for id in cluster.ids() {
                let export = cluster.get(id, &format!("/v1/tables/{table}/export?timeout=20s")).await.expect(200);
                let is_equal = export.text.split('\n').map(select).eq(expected.split('\n').map(select));
                assert!(is_equal, "table {table} differs on node {id}");
            }
        }
    }

    pub(crate) fn answers(&self) -> Vec<(Vec<String>, String)> {
        self.json("answers.json")
    }

    /// Runs the writes that show constraints, defaults, locks and migrations at work.
    pub(crate) fn assert_rules(&self, cluster: &Cluster) {
        for (args, code, stdout) in self.json::<Vec<(Vec<String>, i32, String)>>("rules.json") {
            cluster.ddb(&["--timeout", "60s"]).current_dir(&self.0).args(args).assert().code(code).stdout(stdout);
        }
    }

    pub(crate) async fn assert_retry_gets_stored_answer(&self, cluster: &Cluster) {
        let insert = json!({"table_name": "students", "row_id": "900", "data": {"name": "keyed"}});
        let answer = cluster.send(1, "POST", "/insert", &[("idempotency-key", "kept-key")], Some(insert)).await;
        assert_eq!(answer.unwrap().json, self.json::<Value>("keyed.json"));
    }

    pub(crate) async fn assert_killed_nodes_open(&self) {
        let mut cluster = self.prepare(0, 3);
        cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
        cluster.led_by(1).await;
        self.assert_rows(&cluster).await;
        self.assert_retry_gets_stored_answer(&cluster).await;
        self.assert_rules(&cluster);
        cluster.verify().await;
    }

    pub(crate) async fn assert_backup_restores(&self, cluster: &Cluster) {
        cluster.ddb(&["restore", "--timeout", "60s"]).arg(self.0.join("backup.ddb")).assert().success();
        self.assert_rows(cluster).await;
        self.assert_rules(cluster);
    }

    pub(crate) async fn assert_archive_restores(&self, cluster: &Cluster) {
        let archive = self.0.join("cluster-archive");
        cluster.ddb(&["restore", "--timeout", "60s", "--archive"]).arg(archive).assert().success();
        self.assert_rows(cluster).await;
        self.assert_rules(cluster);
    }
}
