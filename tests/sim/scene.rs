//! Scenarios: a cluster whose links and nodes do what the scenario says, without random faults.

use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ddb_disk::SimDisk;
use serde_json::{Value, json};
use tokio::time::Instant;
use turmoil::Sim;

use crate::http::{Http, Reply};
use crate::log::{Said, listening, panics, watch_panics};
use crate::run::{TICK, act, build_with_tick, step};
use crate::world::{Shared, copy, name};

/// The cluster of a scenario.
pub(crate) struct Scene {
    pub(crate) sim: Sim<'static>,
    pub(crate) shared: Rc<Shared>,
    pub(crate) said: Said,
}

/// Runs `play` with a new cluster of this size, and fails if a guarantee was broken.
pub(crate) fn play(nodes: u64, play: impl FnOnce(&mut Scene)) {
    play_seed(nodes, nodes, play);
}

/// As `play`, with this seed.
pub(crate) fn play_seed(seed: u64, nodes: u64, play: impl FnOnce(&mut Scene)) {
    play_with_tick(seed, nodes, TICK, play);
}

/// As `play_seed`, with this resolution of simulated time.
pub(crate) fn play_with_tick(seed: u64, nodes: u64, tick: Duration, play: impl FnOnce(&mut Scene)) {
    watch_panics(Some(seed));
    ddb_world::simulate(seed);
    let said = Said::default();
    listening(&said, || {
        let shared = Shared::new(nodes, false);
        let mut scene = Scene { sim: build_with_tick(seed, &shared, tick), shared: shared.clone(), said: said.clone() };
        play(&mut scene);
        drop(scene);
        assert_eq!(shared.problems.take(), Vec::<String>::new());
        assert_eq!(said.differences.load(Ordering::Relaxed), 0, "a node reported that replicas differ");
        assert_eq!(said.shard_alarms.load(Ordering::Relaxed), 0, "a shard was taken for rolled back or emptied");
    });
    watch_panics(None);
    assert_eq!(panics(), Vec::<String>::new());
}

impl Scene {
    /// All pairs of nodes.
    pub(crate) fn pairs(&self) -> Vec<(u64, u64)> {
        self.shared.ids().flat_map(|a| (1..a).map(move |b| (b, a))).collect()
    }

    /// Lets time pass.
    pub(crate) fn pass(&mut self, time: Duration) {
        let until = self.sim.elapsed() + time;
        while self.sim.elapsed() < until && step(&mut self.sim, &self.shared) {}
    }

    /// The last node that became leader.
    pub(crate) fn leader(&self) -> u64 {
        self.said.leader.load(Ordering::Relaxed)
    }

    /// Ends a node's process for good.
    pub(crate) fn kill(&mut self, node: u64) {
        self.sim.crash(name(node));
    }

    /// Ends a node's process. Unlike after `kill`, its machine still answers, and refuses connections.
    pub(crate) fn kill_process(&mut self, node: u64) {
        self.shared.with(node, |node| node.is_machine_idle = true);
        self.sim.bounce(name(node));
    }

    /// Stops a node and its disk at once; `seed` chooses what is left of unsynced data.
    pub(crate) fn lose_power(&mut self, node: u64, seed: u64) {
        self.shared.with(node, |node| node.disk.cut());
        self.kill(node);
        self.shared.with(node, |node| node.disk = node.disk.after_power_loss(seed));
    }

    /// Ends a node's process, and starts another on the same disk.
    pub(crate) fn restart(&mut self, node: u64) {
        self.shared.with(node, |node| node.is_machine_idle = false);
        self.sim.bounce(name(node));
    }

    /// Restarts a node with another disk; returns the one that it had.
    pub(crate) fn change_disk(&mut self, node: u64, disk: SimDisk) -> SimDisk {
        self.kill(node);
        let old = self.shared.with(node, |node| {
            node.removed = false;
            std::mem::replace(&mut node.disk, disk)
        });
        self.restart(node);
        old
    }

    /// A snapshot of a node's volume.
    pub(crate) fn copy_disk(&self, node: u64) -> SimDisk {
        self.shared.with(node, |node| node.disk.after_power_loss(0))
    }

    /// Restarts a node with an earlier copy of its disk.
    pub(crate) fn roll_back(&mut self, node: u64, disk: SimDisk) {
        self.said.expects_rollback.store(true, Ordering::Relaxed);
        self.change_disk(node, disk);
    }

    /// Starts a copy of a node's disk on a new host.
    pub(crate) fn start_copy(&mut self, node: u64, disk: SimDisk) {
        let (shared, host) = (self.shared.clone(), format!("copy{node}-{}", self.sim.elapsed().as_millis()));
        shared.running_copies.set(shared.running_copies.get() + 1);
        self.sim.host(host.clone(), move || copy(shared.clone(), node, host.clone(), disk.clone()));
    }

    /// Restarts a node at another address.
    pub(crate) fn move_away(&mut self, node: u64) {
        self.kill(node);
        self.shared.move_away(node);
        self.restart(node);
    }

    /// Whether a node has stopped because its disk was removed from the cluster.
    pub(crate) fn is_removed(&self, node: u64) -> bool {
        self.shared.with(node, |node| node.removed)
    }

    /// The configuration of a node only lists the first `count` nodes.
    pub(crate) fn lists(&self, node: u64, count: usize) {
        self.shared.with(node, |node| node.lists = Some(count));
    }

    /// From its next start on, the node runs a release that knows editions up to this one, or the newest release.
    pub(crate) fn runs(&self, node: u64, edition: Option<u32>) {
        self.shared.with(node, |node| node.edition = edition);
    }

    /// Sets a node's clock to this many milliseconds after the right time.
    pub(crate) fn set_clock(&self, node: u64, ahead: i64) {
        self.shared.with(node, |node| node.clock.store(ahead, Ordering::Relaxed));
    }

    /// Leaves this many bytes free on a node's disk.
    pub(crate) fn leave(&self, node: u64, free: u64) {
        self.shared.leave(node, free);
    }

    /// Runs `future` on a machine that is close to all nodes, and returns its result.
    pub(crate) fn ask<T: 'static>(&mut self, what: &str, future: impl Future<Output = T> + 'static) -> T {
        let answer = Rc::new(std::cell::RefCell::new(None));
        let told = answer.clone();
        let done = act(&mut self.sim, &self.shared, what, async move {
            told.replace(Some(future.await));
            Ok(())
        });
        assert!(done, "{what}: {:?}", self.shared.problems.borrow());
        answer.take().unwrap()
    }

    /// Creates the table, once the cluster serves; returns how long that took.
    pub(crate) fn begin(&mut self) -> Duration {
        let table = json!({"name": "t", "columns": ["v:int"]});
        self.ask("the table", async move {
            let began = Instant::now();
            while !matches!(ask(1, "POST", "/v1/tables", Some(table.clone())).await, Ok((201 | 409, _))) {
                assert!(began.elapsed() < Duration::from_secs(30), "no table could be made");
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            began.elapsed()
        })
    }

    /// A write through `node`: its duration, or the error.
    pub(crate) fn write(&mut self, node: u64) -> Result<Duration, Value> {
        let what = format!("a write through node {node} at {:?}", self.sim.elapsed());
        self.ask(&what, write(node))
    }

    /// How long it takes until a write through `node` is acknowledged.
    pub(crate) fn write_at_last(&mut self, node: u64) -> Duration {
        let what = format!("the first write through node {node} from {:?} on", self.sim.elapsed());
        self.ask(&what, async move {
            let began = Instant::now();
            while write(node).await.is_err() {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            began.elapsed()
        })
    }
}

async fn write(node: u64) -> Result<Duration, Value> {
    let began = Instant::now();
    match ask(node, "PUT", "/v1/tables/t/rows/1", Some(json!({"data": {"v": 1}}))).await {
        Ok((200 | 201, _)) => Ok(began.elapsed()),
        Ok((_, body)) | Err(body) => Err(body),
    }
}

/// Sends a request to `node`; returns the status and body.
pub(crate) async fn ask(node: u64, method: &str, path: &str, body: Option<Value>) -> Result<(u16, Value), Value> {
    match Http::default().ask(node, Duration::from_secs(10), (method, path), &[], body).await {
        Reply::Answer(status, _, body) => Ok((status.as_u16(), body)),
        Reply::NotSent => Err("not sent".into()),
        Reply::Lost => Err("no answer".into()),
    }
}
