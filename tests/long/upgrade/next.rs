//! An upgrade to a simulated next release with one more edition and write, and back.

use std::path::{Path, PathBuf};

use ddb_model::NEWEST_EDITION;
use serde_json::{Value, json};

use super::finish::{changed, files, goes_on, upgrade};
use super::mixture::{after, ask, cluster_of, start, stop, verify, wait_for_all};
use super::refusals::Refusals;
use crate::harness::{Answer, Cluster, ddb, eventually};

/// Requests the write that only the next edition has.
async fn truncate(cluster: &Cluster, node: u64) -> Answer {
    ask(cluster, node, "POST", "/v1/tables/people/truncate", None).await
}

async fn edition(cluster: &Cluster, node: u64) -> Value {
    ask(cluster, node, "GET", "/v1/upgrade", None).await.expect(200).json["edition"].clone()
}

/// Restarts a node with another program.
fn change_over(cluster: &mut Cluster, id: u64, program: &Path) {
    stop(cluster, id);
    start(cluster, id, program);
    wait_for_all(cluster);
}

#[tokio::test]
#[ignore = "needs the program of the next edition: make upgrade-next"]
async fn a_cluster_goes_over_to_the_next_edition_and_back_until_the_upgrade_is_finished() {
    let (own, next) = (ddb(), after());
    let mut cluster = cluster_of([&own; 3], 1, json!({"snapshot_entries": 50})).await;
    let mut refusals = Refusals::prepare(&cluster).await;
    refusals.ask(&cluster, 1).await;
    for id in [1, 2] {
        change_over(&mut cluster, id, &next);
    }
    let refused = truncate(&cluster, 2).await.expect(409);
    assert_eq!(refused.code(), "needs_upgrade");
    assert!(refused.text.contains("node 3"), "{}", refused.text);
    let said = upgrade(&cluster, &["finish", "--yes"], 5);
    assert!(said.contains("node 3"), "{said}");
    refusals.ask(&cluster, 2).await;
    verify(&cluster);
    for id in [2, 1] {
        change_over(&mut cluster, id, &own);
    }
    refusals.repeat(&cluster).await;
    verify(&cluster);

    for id in [3, 1, 2] {
        change_over(&mut cluster, id, &next);
    }
    assert_eq!(edition(&cluster, 1).await, NEWEST_EDITION, "nothing but finish raises it");
    assert_eq!(truncate(&cluster, 1).await.expect(409).code(), "needs_upgrade");
    goes_on(&cluster, 1).await;
    upgrade(&cluster, &["finish", "--yes"], 0);
    truncate(&cluster, 3).await.expect(200);
    for id in cluster.ids() {
        let rows = ask(&cluster, id, "GET", "/v1/tables/people/rows", None).await.expect(200).json;
        assert_eq!(rows["rows"], json!([]), "node {id}");
        // A node reports the edition that it has applied, and the read has made it catch up.
        assert_eq!(edition(&cluster, id).await, NEWEST_EDITION + 1, "node {id}");
    }
    goes_on(&cluster, 2).await;
    refusals.repeat(&cluster).await;
    verify(&cluster);
}

#[tokio::test]
#[ignore = "needs the program of the next edition: make upgrade-next"]
async fn this_program_ends_with_exit_2_on_the_data_of_a_newer_one_and_touches_nothing() {
    let newer = after();
    let mut cluster = cluster_of([&newer; 3], 1, json!({})).await;
    let refusals = Refusals::prepare(&cluster).await;
    assert_eq!(edition(&cluster, 1).await, NEWEST_EDITION + 1, "a new cluster begins with the highest edition");
    stop(&mut cluster, 2);
    let kept = files(&cluster.data(2));
    cluster.nodes[1].program = ddb();
    cluster.launch(2, "DDB_LOG", "info");
    let ended = eventually("it ends by itself", async || cluster.ended(2)).await;
    assert_eq!(ended.code(), Some(2), "{}", cluster.log(2));
    assert!(cluster.log(2).contains("or a later release"), "{}", cluster.log(2));
    assert_eq!(changed(&kept, &files(&cluster.data(2))), Vec::<PathBuf>::new());
    start(&mut cluster, 2, &newer);
    wait_for_all(&cluster);
    refusals.repeat(&cluster).await;
    verify(&cluster);
}
