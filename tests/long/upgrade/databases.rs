//! Databases come last in an upgrade: until it is finished, nothing of them reaches a node, and it can go back.

use std::path::Path;

use serde_json::json;

use super::finish::{files, upgrade};
use super::mixture::{ask, before, old_cluster, release, start, stop, verify, wait_for_all};
use crate::harness::{Cluster, ddb, remark};
use crate::workload::{Background, Release};

fn change_all(cluster: &mut Cluster, program: &Path) {
    for id in cluster.ids() {
        stop(cluster, id);
        start(cluster, id, program);
        wait_for_all(cluster);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the program of an earlier release: make upgrade"]
async fn cluster_upgrades_goes_back_upgrades_again_and_only_then_gets_databases() {
    if release(&before()) != Release::V0_6 {
        return remark("not run: databases after an upgrade (it begins with release 0.6)");
    }
    let mut cluster = old_cluster(1, json!({"snapshot_entries": 50})).await;
    let in_default = Background::start(1, Release::V0_6, cluster.urls());
    let create =
        async |cluster: &Cluster| ask(cluster, 2, "POST", "/v1/databases", Some(json!({"name": "shop"}))).await;
    let grant =
        async |cluster: &Cluster| ask(cluster, 3, "PUT", "/v1/users/app", Some(json!({"rights": ["shop/read"]}))).await;

    change_all(&mut cluster, &ddb());
    assert_eq!(create(&cluster).await.expect(409).code(), "needs_upgrade");
    assert_eq!(grant(&cluster).await.expect(409).code(), "needs_upgrade");
    ask(&cluster, 1, "GET", "/db/default/v1/tables", None).await.expect(200);
    change_all(&mut cluster, &before());
    verify(&cluster);
    change_all(&mut cluster, &ddb());
    stop(&mut cluster, 3);
    assert!(files(&cluster.data(3)).keys().all(|path| !path.to_string_lossy().contains("database-")));
    start(&mut cluster, 3, &ddb());
    wait_for_all(&cluster);

    upgrade(&cluster, &["finish", "--yes"], 0);
    create(&cluster).await.expect(201);
    grant(&cluster).await.expect(201);
    let in_shop = Background::start_in("shop", 3, cluster.urls(), true);
    change_all(&mut cluster, &ddb());
    for workload in [in_default, in_shop] {
        workload.finish().unwrap_or_else(|error| panic!("{error}"));
    }
    verify(&cluster);
}
