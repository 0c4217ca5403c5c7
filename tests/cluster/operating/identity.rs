//! Copies of data directories, and a leader whose id goes to another machine.

use std::fs;
use std::process::Command;

use serde_json::json;

use super::divergence::commands;
use super::health::{await_alarm, await_healthy, cluster_with_a_row, exit_code};
use super::members::{ROW, with_a_table, write_row};
use crate::harness::{Cluster, eventually};

/// Copies all directories to a cluster of this size with other addresses, which is not started.
async fn staging_copy(production: &mut Cluster, size: u64) -> Cluster {
    let staging = Cluster::prepare(size, json!({}));
    production.ids().into_iter().rev().for_each(|id| assert_eq!(production.terminate(id), Some(143)));
    let copied = Command::new("cp").arg("-a").arg(production.path().join("data")).arg(staging.path()).status();
    assert!(copied.expect("cp runs").success());
    production.ids().into_iter().for_each(|id| production.spawn(id));
    await_healthy(production).await;
    staging
}

#[tokio::test]
#[ignore = "slow"]
async fn a_copy_that_names_only_itself_does_not_start_until_it_is_forked() {
    let mut production = cluster_with_a_row().await;
    let mut staging = staging_copy(&mut production, 1).await;
    production.terminate(1);
    staging.launch(1, "UNUSED", "");
    assert_eq!(exit_code(&mut staging, 1).await, Some(2));
    let log = staging.log(1);
    assert!(log.contains("its configuration names no other member"), "{log}");

    let fork = format!("{} --yes", commands(log.trim_end(), "fork")[0]);
    assert!(production.type_in(&fork, 5).contains("no address of the original"));
    fs::write(staging.config(), fs::read_to_string(staging.config()).unwrap().replace("\"test\"", "\"staging\""))
        .unwrap();
    staging.type_in(&fork, 0);
    staging.spawn(1);
    await_healthy(&staging).await;
    staging.type_in("table drop t --yes", 0);
    production.spawn(1);
    await_healthy(&production).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_copy_contacts_only_the_nodes_of_its_configuration() {
    let mut production = cluster_with_a_row().await;
    let mut staging = staging_copy(&mut production, 3).await;
    production.terminate(3);
    staging.spawn(3);
    for _ in 0..2 {
        staging.request(3, "DELETE", &format!("{ROW}?timeout=2s"), None).await.expect(503);
    }
    production.get(1, ROW).await.expect(200);
    production.spawn(3);
    await_healthy(&production).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_copy_that_names_a_member_is_refused_and_moves_once_its_original_is_down() {
    let mut production = cluster_with_a_row().await;
    let mut staging = staging_copy(&mut production, 3).await;
    // It finds the leader through this follower.
    staging.set_address(2, production.node(2).address.clone());
    staging.launch(3, "UNUSED", "");
    assert_eq!(exit_code(&mut staging, 3).await, Some(2));
    assert!(staging.log(3).contains(&format!("node 3 still runs at {}", production.node(3).address)));
    await_alarm(&production, 1, ("node_copied", 3), &staging.node(3).address).await;
    write_row(&production, 3).await;
    production.terminate(3);
    staging.launch(3, "UNUSED", "");
    assert_eq!(exit_code(&mut staging, 3).await, Some(2));
    fs::remove_file(staging.data(3).join("copy.json")).unwrap();
    staging.spawn(3);
    let is_current = async || (staging.get(3, ROW).await.json["data"]["v"] == 3).then_some(());
    eventually("the copy has caught up", is_current).await;
    production.type_in("wait --for nodes=all", 0);
    production.spawn(3);
    production.says(3, &format!("node 3 still runs at {}", staging.node(3).address)).await;
    production.type_in("verify", 0);
}

#[tokio::test]
async fn the_only_node_is_replaced_while_it_leads() {
    let (mut old, new) = (Cluster::start(1).await, Cluster::prepare(1, json!({})));
    with_a_table(&old).await;
    old.terminate(1);
    let address = &new.node(1).address;
    let mut serve = tokio::process::Command::new(crate::harness::ddb());
    serve.args(["serve", "--id", "1", "--address", address, "--join", &old.node(1).address]).current_dir(new.path());
    let log = fs::File::create(new.path().join("node-1.log")).unwrap();
    let _node = serve.stdout(log.try_clone().unwrap()).stderr(log).kill_on_drop(true).spawn().unwrap();
    new.says(1, "waiting for the node at").await;
    old.spawn(1);
    await_alarm(&old, 1, ("node_waiting", 1), "").await;
    old.type_in(&format!("node replace 1 {address} --yes"), 0);
    assert_eq!(exit_code(&mut old, 1).await, Some(2));
    new.type_in("status --check", 0);
    new.get(1, ROW).await.expect(200);
}
