//! The write lock of a node whose process has ended.

use std::time::Duration;

use futures::future::join3;
use serde_json::json;

use super::scenario::{Cluster, PROMPT, pass, scenario, timed};

/// The scenarios for the search for mutants.
#[cfg(debug_assertions)]
pub(crate) const ALL: [fn(); 2] = [the_lock_of_a_killed_node_is_free_at_once, the_next_holder_sees_the_last_commit];

const INCREMENT: &str = "BEGIN IMMEDIATE; UPDATE a SET n = n + 1 WHERE id = 1";

impl Cluster {
    async fn increment_at(&self, node: u64) {
        let mut client = self.open(node, "SELECT 1").await;
        client.node = Some(node);
        client.run(&format!("{INCREMENT}; COMMIT")).await;
    }
}

#[test]
fn the_lock_of_a_killed_node_is_free_at_once() {
    // The first node leads, and has the queue of transactions.
    for (holder, waiter) in [(3, 2), (3, 1), (1, 2)] {
        scenario(async move |cluster| {
            cluster.open(holder, INCREMENT).await;
            cluster.cause(move |scene| scene.kill_process(holder)).await;
            let pause = timed(cluster.increment_at(waiter)).await;
            assert!(pause < PROMPT, "node {waiter} has waited {pause} ms for node {holder}");
        });
    }
}

#[test]
fn the_next_holder_sees_the_last_commit() {
    scenario(async |cluster| {
        let mut holder = cluster.open(3, INCREMENT).await;
        holder.node = Some(3);
        let delay = Duration::from_millis(100);
        cluster
            .cause(move |scene| (1..=2).for_each(|id| scene.shared.with(id, |node| node.disk.set_delay(delay))))
            .await;
        let kill = async {
            // By then the commit is with the leader, which cannot store it yet.
            pass(40).await;
            cluster.cause(|scene| scene.kill_process(3)).await;
        };
        let (commit, ..) = join3(holder.execute("COMMIT"), kill, cluster.increment_at(1)).await;
        assert!(commit.is_err(), "the node has outlived its commit");
        assert_eq!(cluster.read("SELECT n FROM a WHERE id = 1").await, json!([[2]]));
    });
}
