//! Tests of `ddb recover`: one node's data continues if a majority is lost, and in no other case.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::Path;

use super::members::{ROW, with_a_table, write_row};
use crate::harness::{Cluster, eventually};

#[tokio::test]
#[ignore = "slow"]
async fn what_one_node_holds_goes_on_where_a_majority_is_gone_for_good_and_not_before() {
    let mut cluster = Cluster::start(3).await;
    with_a_table(&cluster).await;
    cluster.kill(3);
    let recover = |lost: &str, more: &str| format!("recover --id 1 --lost {lost} --config config.json {more}");
    assert!(cluster.type_in(&recover("2,3", "--yes"), 1).contains("in use by another process"));
    cluster.kill(1);
    for lost in ["3", "3,3", "3,3,3,3"] {
        assert!(cluster.type_in(&recover(lost, "--yes"), 5).contains("2 of 3 nodes are left, which is a majority"));
    }
    assert!(cluster.type_in(&recover("2,3", "--yes"), 5).contains("node 2 answers and has its data"));
    cluster.kill(2);
    assert!(cluster.type_in(&recover("2,3", "--dry-run"), 0).contains("nothing was changed"));
    assert!(cluster.type_in(&recover("2,3", "--yes"), 0).contains("node 1 is a cluster of one"));
    cluster.spawn(1);
    cluster.leader().await;
    cluster.get(1, ROW).await.expect(200);
    // A watcher may have seen changes that are lost, so it cannot continue.
    cluster.get(1, "/v1/tables/t/changes?since=2&follow=false").await.expect(410);
    write_row(&cluster, 1).await;
    // A former member is refused; emptied, it is added again.
    cluster.launch(2, "UNUSED", "");
    assert_eq!(eventually("node 2 ends", async || cluster.ended(2).map(|status| status.code())).await, Some(2));
    for id in [2, 3] {
        fs::remove_dir_all(cluster.data(id)).expect("removed");
        cluster.spawn(id);
    }
    eventually("both wait", async || {
        let listed = cluster.type_in("node list", 0);
        (listed.contains("add 2") && listed.contains("add 3")).then_some(())
    })
    .await;
    cluster.type_in("node add 2 3", 0);
    cluster.verify().await;
}

#[tokio::test]
async fn a_majority_that_the_configuration_does_not_name_is_found() {
    let mut cluster = Cluster::start(3).await;
    with_a_table(&cluster).await;
    cluster.kill(1);
    write_row(&cluster, 2).await;
    let config = fs::read_to_string(cluster.config()).expect("a configuration");
    let mut alone: serde_json::Value = serde_json::from_str(&config).expect("JSON");
    alone["nodes"].as_array_mut().expect("nodes").truncate(1);
    fs::write(cluster.path().join("alone.json"), alone.to_string()).expect("written");
    let recover = "recover --id 1 --lost 2,3 --config alone.json --yes";
    let refused = cluster.type_in(recover, 5);
    assert!(refused.contains("is the leader, so there is a majority; nothing was changed"), "{refused}");

    // Whatever else answers there may be a node that this machine cannot talk to.
    [2, 3].into_iter().for_each(|id| cluster.kill(id));
    let strange = TcpListener::bind(cluster.node(2).address.trim_start_matches("http://")).expect("the port");
    std::thread::spawn(move || {
        for stream in strange.incoming().flatten() {
            let mut stream = stream;
            let _ = stream.read(&mut [0; 1_024]);
            let _ = stream.write_all(b"HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
        }
    });
    let refused = cluster.type_in(recover, 5);
    assert!(refused.contains("the address of node 2, but not as its node should: answered 404"), "{refused}");
}

/// Gives everything in a directory to a user and group.
pub(crate) fn give(path: &Path, owner: u32) {
    chown(path, Some(owner), Some(owner)).expect("given");
    if path.is_dir() {
        fs::read_dir(path).expect("a directory").for_each(|entry| give(&entry.expect("an entry").path(), owner));
    }
}

/// The owners of everything in a directory.
pub(crate) fn owners(path: &Path) -> Vec<u32> {
    let own = fs::metadata(path).expect("a file").uid();
    let inside = if path.is_dir() { fs::read_dir(path).expect("a directory").collect() } else { Vec::new() };
    inside.into_iter().flat_map(|entry| owners(&entry.expect("an entry").path())).chain([own]).collect()
}

#[tokio::test]
async fn a_node_that_no_file_names_is_recovered_and_its_files_keep_their_owner() {
    let mut cluster = Cluster::start(3).await;
    with_a_table(&cluster).await;
    cluster.ids().into_iter().for_each(|id| cluster.kill(id));
    let elsewhere = tempfile::tempdir().expect("a directory");
    let data = cluster.path().join("data");
    let recover = |more: &[&str]| {
        let words = [&["recover", "--id", "1", "--lost", "2,3"], more].concat();
        cluster.ddb(&words).current_dir(elsewhere.path()).assert()
    };
    recover(&["--dry-run"]).code(2).stderr(predicates::str::contains("give the --data-dir and --config"));
    let is_root = rustix::process::geteuid().is_root();
    let owner = if is_root { 65_534 } else { rustix::process::geteuid().as_raw() };
    if is_root {
        give(&cluster.data(1), owner);
    }
    recover(&["--data-dir", &data.to_string_lossy(), "--yes"]).success();
    assert!(owners(&cluster.data(1)).into_iter().all(|own| own == owner));
    cluster.spawn(1);
    eventually("node 1 serves", async || (cluster.get(1, ROW).await.status == 200).then_some(())).await;
}
