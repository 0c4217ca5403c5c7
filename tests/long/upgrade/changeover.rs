//! Rolling upgrades and downgrades while clients write and read, in every order.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::time::Instant;

use serde_json::json;
use tokio::task::JoinHandle;

use super::mixture::{before, cluster_of, old_cluster, release, start, stop, verify, wait_for_all};
use super::refusals::Refusals;
use crate::chaos::clients::{Client, Load};
use crate::check::{self, BUDGET, Op};
use crate::harness::{Cluster, ddb};
use crate::workload::Background;

/// The clients that always use the same node; there is one more that changes nodes.
const CLIENTS: u64 = 4;
/// The first client of the final reads.
const READER: u64 = 50;

/// The running clients, and their answers.
struct Work {
    load: Arc<Load>,
    clients: Vec<JoinHandle<()>>,
    mixed: Background,
    seed: u64,
}

impl Work {
    async fn begin(cluster: &Cluster, seed: u64) -> Work {
        cluster.post(1, "/v1/tables", json!({"name": "t", "columns": ["id", "v:int"]})).await.expect(201);
        let load = Load::new(cluster.nodes.iter().map(|node| node.address.clone()).collect());
        let client = |id| Client::new(&load, id, (id < CLIENTS).then_some(id), seed);
        let clients = (1..=CLIENTS).map(|id| tokio::spawn(client(id).run())).collect();
        Work { load, clients, mixed: Background::start(seed, release(&before()), cluster.urls()), seed }
    }

    fn acknowledged(&self) -> u64 {
        self.load.acknowledged.load(Ordering::Relaxed)
    }

    /// Ends the load, reads every row through every node, and checks the history.
    async fn judge(self, cluster: &Cluster) {
        self.load.stop.store(true, Ordering::Relaxed);
        for client in self.clients {
            client.await.expect("a client does not panic");
        }
        println!("{} steps of the mixed workload", self.mixed.finish().unwrap_or_else(|error| panic!("{error}")));
        let rows = self.load.rows();
        for id in cluster.ids() {
            let mut reader = Client::new(&self.load, READER + id, Some(id), self.seed);
            for row in &rows {
                reader.read(Op::Read, row.clone()).await;
            }
        }
        let history = self.load.history.lock().unwrap_or_else(PoisonError::into_inner);
        let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("upgrade-{}.jsonl", self.seed));
        let file = std::fs::File::create(&path).expect("a file for the history");
        check::write_lines(&history, std::io::BufWriter::new(file)).expect("the history is kept");
        let strange = self.load.strange.lock().unwrap_or_else(PoisonError::into_inner);
        let report = check::check(&history, BUDGET);
        println!("{} operations on {} rows are judged", report.operations, report.rows);
        assert!(
            report.passed() && strange.is_empty(),
            "{strange:#?}\n{report:#?}\njudge again: make check HISTORY={}",
            path.display()
        );
    }
}

/// Both orders that begin with `first`, which becomes the leader as soon as its program differs from the others'.
async fn there_and_back(first: u64) {
    let [second, third] = [[2, 3], [1, 3], [1, 2]][first as usize - 1];
    let (old, new) = (before(), ddb());
    let mut cluster = old_cluster(first, json!({"snapshot_entries": 50})).await;
    let mut refusals = Refusals::prepare(&cluster).await;
    let work = Work::begin(&cluster, first).await;
    for (order, program) in [
        ([first, second, third], &new),
        ([first, third, second], &old),
        ([first, third, second], &new),
        ([first, second, third], &old),
    ] {
        for id in order {
            change_over(&mut cluster, id, program, id == first, &mut refusals, &work).await;
        }
    }
    work.judge(&cluster).await;
    verify(&cluster);
    for id in cluster.ids() {
        assert!(!cluster.log(id).contains("panicked"), "node {id} panicked");
    }
}

/// Restarts a node with another program; if it is to lead, waits for that before the replicas are compared.
async fn change_over(
    cluster: &mut Cluster,
    id: u64,
    program: &Path,
    leads: bool,
    refusals: &mut Refusals,
    work: &Work,
) {
    let (began, acknowledged) = (Instant::now(), work.acknowledged());
    stop(cluster, id);
    refusals.ask(cluster, id % 3 + 1).await;
    start(cluster, id, program);
    wait_for_all(cluster);
    if leads {
        cluster.led_by(id).await;
    }
    refusals.repeat(cluster).await;
    verify(cluster);
    let written = work.acknowledged() - acknowledged;
    println!("node {id} runs {:?} after {:.1} s and {written} writes", release(program), began.elapsed().as_secs_f64());
    assert!(written > 0, "no write was acknowledged meanwhile");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the program of an earlier release: make upgrade"]
async fn a_cluster_under_load_changes_over_and_back_beginning_with_node_1() {
    there_and_back(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the program of an earlier release: make upgrade"]
async fn a_cluster_under_load_changes_over_and_back_beginning_with_node_2() {
    there_and_back(2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the program of an earlier release: make upgrade"]
async fn a_cluster_under_load_changes_over_and_back_beginning_with_node_3() {
    there_and_back(3).await;
}

/// The node with the lowest id forms the first cluster.
#[tokio::test]
#[ignore = "needs the program of an earlier release: make upgrade"]
async fn nodes_of_both_releases_form_a_first_cluster() {
    let (old, new) = (before(), ddb());
    for programs in [[&*old, &new, &old], [&*new, &old, &new]] {
        let cluster = cluster_of(programs, 1, json!({})).await;
        let mut refusals = Refusals::prepare(&cluster).await;
        refusals.ask(&cluster, 2).await;
        refusals.repeat(&cluster).await;
        verify(&cluster);
    }
}
