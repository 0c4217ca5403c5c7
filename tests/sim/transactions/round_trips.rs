//! Counts the round trips between nodes that statements wait for, with logins: by how much a longer link delays them.

use std::cell::Cell;
use std::time::Duration;

use futures::future::{join, join_all};
use serde_json::json;

use super::failures::require_logins;
use super::scenario::{Cluster, pass, run_in, scenario, timed};
use crate::http::log_out;
use crate::run::TICK;
use crate::scene::{play, play_with_tick};
use crate::workload::hrana::{BUSY, Stream};
use crate::world::{address, name};

/// The delays of a link in each direction, in milliseconds.
const DELAYS: [u64; 2] = [2, 10];
/// Simulated threads take a random time, so each figure is a mean.
const RUNS: u128 = 8;

const READ: &str = "SELECT n FROM a WHERE id = 1";

fn transaction(begin: &str, statements: &[&str], count: usize) -> Vec<String> {
    [begin]
        .into_iter()
        .chain(statements.iter().copied().cycle().take(count))
        .chain(["COMMIT"])
        .map(String::from)
        .collect()
}

impl Cluster {
    /// `work` returns its milliseconds.
    async fn assert_trips(&self, what: &str, most: f64, work: impl AsyncFn() -> u128) {
        let mut times = Vec::new();
        for delay in DELAYS.map(Duration::from_millis) {
            self.cause(move |scene| {
                scene.pairs().into_iter().for_each(|(a, b)| scene.sim.set_link_latency(name(a), name(b), delay))
            })
            .await;
            let mut total = 0;
            for _ in 0..RUNS {
                pass(70).await;
                total += work().await;
            }
            times.push(total as f64 / RUNS as f64);
        }
        let trips = (times[1] - times[0]) / (2 * (DELAYS[1] - DELAYS[0])) as f64;
        eprintln!("{what}: {trips:.1} round trips");
        assert!(
            if most.fract() == 0.0 { trips.round() } else { trips } <= most,
            "{what}: {trips:.1} round trips, and not {most}"
        );
    }

    async fn one_by_one(&self, nodes: &[u64], statements: &[String]) -> u128 {
        let mut client = Stream::new(self, 0);
        timed(async {
            for (statement, node) in statements.iter().zip(nodes.iter().cycle()) {
                client.node = Some(*node);
                client.run(statement).await;
            }
        })
        .await
    }

    async fn as_batch(&self, node: u64, statements: &[String]) -> u128 {
        let mut client = Stream::new(self, 0);
        client.node = Some(node);
        timed(async { client.batch(statements).await.unwrap() }).await
    }

    /// The mean time of a read while others keep reading.
    async fn read_beside_others(&self, node: u64, count: u64) -> u128 {
        let (total, read) = (Cell::new(0), [READ.into()]);
        let readers = (0..count).map(async |reader| {
            for turn in 0..10 {
                pass(1 + (reader * 3 + turn) % 5).await;
                let time = self.one_by_one(&[node], &read).await;
                total.update(|total| total + time);
            }
        });
        join_all(readers).await;
        total.get() / u128::from(count * 10)
    }
}

#[test]
#[ignore = "slow"]
fn transactions_need_few_round_trips() {
    let steps = async |cluster: &Cluster| {
        require_logins(cluster).await;
        cluster.cause(|scene| scene.sim.set_max_message_latency(TICK)).await;
        // A node that has just started sends no revision with its grants.
        pass(5_000).await;
        let reads = transaction("BEGIN", &[READ], 12);
        let writes = transaction("BEGIN IMMEDIATE", &["UPDATE a SET n = n + 1", READ, "UPDATE b SET n = n + 1"], 12);
        let inserts = transaction("BEGIN IMMEDIATE", &["INSERT INTO b (n) VALUES (1)"], 30);
        for (node, open, batch) in [(1, 3.0, 2.0), (2, 5.0, 3.0)] {
            cluster.assert_trips("a select", 1.0, async || cluster.one_by_one(&[node], &reads[1..2]).await).await;
            for readers in [4, 16, 64] {
                let read = async || cluster.read_beside_others(node, readers).await;
                cluster.assert_trips(&format!("{readers} readers"), 1.2, read).await;
            }
            cluster.assert_trips("12 selects", 1.0, async || cluster.one_by_one(&[node], &reads).await).await;
            cluster.assert_trips("as a batch", 1.0, async || cluster.as_batch(node, &reads).await).await;
            cluster.assert_trips("without BEGIN", 1.0, async || cluster.as_batch(node, &reads[1..13]).await).await;
            cluster.assert_trips("two tables", open, async || cluster.one_by_one(&[node], &writes).await).await;
            cluster.assert_trips("30 inserts", batch, async || cluster.as_batch(node, &inserts).await).await;
        }
        cluster.assert_trips("all nodes in turn", 22.0, async || cluster.one_by_one(&[1, 2, 3], &writes).await).await;
        let small = async |id| {
            cluster
                .as_batch(1, &transaction("BEGIN IMMEDIATE", &[&format!("UPDATE b SET n = n + 1 WHERE id = {id}")], 2))
                .await
        };
        cluster
            .assert_trips("16 batches at once", 16.0 * 0.4, async || timed(join_all((1..=16).map(small))).await)
            .await;
        cluster
            .write(&format!(
                "INSERT INTO a VALUES {}",
                Vec::from_iter((3..=16).map(|id| format!("({id}, 0)"))).join(", ")
            ))
            .await;
        let writer = async |id| {
            let statements = transaction("BEGIN IMMEDIATE", &[&format!("UPDATE a SET n = n + 1 WHERE id = {id}")], 1);
            for _ in 0..4 {
                cluster.one_by_one(&[1], &statements).await;
            }
        };
        pass(2_500).await;
        cluster.assert_trips("16 writers", 0.5, async || timed(join_all((1..=16).map(writer))).await / 64).await;
        log_out();
    };
    play_with_tick(1, 3, Duration::from_millis(1), |scene| run_in(scene, steps));
}

#[test]
pub(crate) fn a_read_does_not_use_the_round_in_flight() {
    scenario(async |cluster| {
        cluster.cause(|scene| scene.sim.set_link_latency(name(1), name(2), Duration::from_millis(100))).await;
        let read = async || {
            let mut client = Stream::new(cluster, 0);
            client.node = Some(2);
            client.run(READ).await
        };
        for n in 1..=3 {
            let write_and_read = async {
                // The leader has answered the first read's round, and that answer is on its way.
                pass(120).await;
                cluster.open(1, &format!("UPDATE a SET n = {n}")).await;
                read().await
            };
            assert_eq!(join(read(), write_and_read).await.1, json!([[n]]));
        }
    });
}

#[test]
#[ignore = "slow"]
fn transaction_waits_for_no_replica_and_still_stops_its_writes() {
    play(4, |scene| {
        (1..=3).for_each(|node| scene.lists(node, 3));
        scene.begin();
        crate::members::change(scene, 1, json!({"add": [{"id": 4, "address": address(4), "member": "replica"}]}));
        scene.pass(Duration::from_secs(3));
        (1..=3).for_each(|node| scene.sim.set_link_latency(name(node), name(4), Duration::from_millis(150)));
        run_in(scene, async |cluster| {
            let both = "BEGIN IMMEDIATE; UPDATE a SET n = n + 1; UPDATE b SET n = n + 1; COMMIT";
            assert!(timed(cluster.open(2, both)).await < 300);
            let mut holder = cluster.open(2, "BEGIN IMMEDIATE; UPDATE a SET n = n * 5").await;
            let mut impatient = cluster.open(4, "PRAGMA busy_timeout = 0; DELETE FROM b").await;
            impatient.node = Some(4);
            impatient.assert_fails("DELETE FROM a", BUSY).await;
            join(cluster.open(4, "UPDATE a SET n = n + 2"), async {
                holder.stay_active(2).await;
                holder.run("COMMIT").await
            })
            .await;
            cluster.open(4, both).await;
            assert_eq!(cluster.read("SELECT n FROM a").await, json!([[8], [8]]));
        });
    });
}
