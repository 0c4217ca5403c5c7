//! An archive is replayed under the memory limit of its node.

use std::process::{Command, Output};

use serde_json::json;

use super::resources::Cgroup;
use super::sql;
use crate::harness::{Cluster, ddb};

/// Runs the program in the cgroup of the node.
fn run_limited(cluster: &Cluster, words: &str) -> Output {
    let mut command = Command::new(&cluster.before[0]);
    command.args(&cluster.before[1..]).arg(ddb()).args(words.split(' '));
    command.current_dir(cluster.path()).env("DDB_ENDPOINTS", cluster.endpoints()).output().expect("ddb runs")
}

/// Archives the deletion of 1,600 of 2,400 rows of 60 KB.
async fn archive_deletion(cluster: &mut Cluster) {
    cluster.spawn(1);
    cluster.leader().await;
    let write = async |query: &str| sql(cluster, query, json!([]), "19s").await.expect(200);
    write("CREATE TABLE d (id INTEGER PRIMARY KEY, body BLOB)").await;
    for _ in 0..60 {
        write("WITH c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 40) INSERT INTO d (body) SELECT randomblob(60000) FROM c").await;
        cluster.ddb(&["archive", "run", "archive", "--once"]).assert().success();
    }
    write("DELETE FROM d WHERE id <= 1600").await;
    cluster.ddb(&["archive", "run", "archive", "--once"]).assert().success();
}

#[tokio::test]
#[ignore = "needs root"]
async fn large_deletion_is_replayed_beside_its_node_and_refused_with_less() {
    let mut cluster = Cluster::prepare(1, json!({}));
    let Some(cgroup) = Cgroup::around(&mut cluster) else { return };
    archive_deletion(&mut cluster).await;
    let output = run_limited(&cluster, "restore --archive archive --replace --yes");
    cluster.kill(1);
    assert!(String::from_utf8_lossy(&output.stdout).contains("800"), "{output:?}");
    for mib in [112, 32] {
        cgroup.set_limit(mib);
        let output = run_limited(&cluster, "archive check archive --full");
        assert!(String::from_utf8_lossy(&output.stderr).contains("not enough memory"), "{output:?}");
    }
}
