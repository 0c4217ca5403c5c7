//! Random faults of whole shards, between writes, moves and new tokens: copies, empty disks, rollbacks and recoveries.
//! Each must be noticed and have a way out, and none may cost a row in another shard. Harmless ones must raise no alarm.

use std::cell::Cell;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use ddb_disk::SimDisk;
use ddb_model::OLDEST_EDITION;
use ddb_protocol::digest_text;
use futures::channel::mpsc::{UnboundedSender, unbounded};
use futures::future::LocalBoxFuture;
use futures::{FutureExt as _, StreamExt as _};
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use crate::run::{TICK, step};
use crate::scene::{Scene, ask, play_seed};
use crate::shard_clients::TABLES;
use crate::world::address;

/// How long anything may take, in simulated time.
const PATIENCE: Duration = Duration::from_secs(30);

/// Enough for the sync points after a write, and for an alarm.
const SETTLE_TIME: Duration = Duration::from_millis(1_500);

#[derive(Clone, Copy, Debug)]
enum Fault {
    PowerLoss,
    NewAddress,
    Copy,
    EmptyDisks,
    Recovery,
    /// The shard loses writes, and perhaps moves.
    Rollback(Repair),
    /// Main loses a move, and changes its catalog before the other shards start.
    DivergedCatalog(Repair),
}

#[derive(Clone, Copy, Debug)]
enum Repair {
    PutBack,
    Recover,
}

struct Run<'a> {
    scene: &'a mut Scene,
    operator: UnboundedSender<LocalBoxFuture<'static, ()>>,
    rng: StdRng,
    /// The nodes of each shard.
    nodes: [Vec<u64>; 3],
    /// The shard of each table, and the value of its row.
    tables: [(usize, u32); 3],
}

impl Run<'_> {
    /// Runs `future` on the operator's host. A host for each, as in `Scene::ask`, would slow down every later tick.
    fn block_on<T: 'static>(&mut self, future: impl Future<Output = T> + 'static) -> T {
        let (task, mut result) = future.remote_handle();
        self.operator.unbounded_send(task.boxed_local()).unwrap();
        loop {
            assert!(step(&mut self.scene.sim, &self.scene.shared), "{:?}", self.scene.shared.problems);
            if let Some(result) = (&mut result).now_or_never() {
                return result;
            }
        }
    }

    /// Repeats a request to a shard until the status and body of the response are as expected.
    fn until(
        &mut self,
        shard: usize,
        (method, path): (&'static str, &str),
        body: Option<Value>,
        is_expected: impl Fn(u16, &Value) -> bool,
    ) -> Value {
        let (node, deadline) = (self.nodes[shard][0], self.scene.sim.elapsed() + PATIENCE);
        loop {
            let (target, body) = (path.to_string(), body.clone());
            match self.block_on(async move { ask(node, method, &target, body).await }) {
                Ok((status, body)) if is_expected(status, &body) => return body,
                last => assert!(self.scene.sim.elapsed() < deadline, "{method} {path} at shard {shard}: {last:?}"),
            }
            self.scene.pass(Duration::from_millis(100));
        }
    }

    fn succeed(&mut self, method: &'static str, path: &str, body: Value) {
        self.until(0, (method, path), Some(body), |status, _| matches!(status, 200 | 201));
    }

    fn await_alarm(&mut self, shard: usize, code: &str) {
        self.until(shard, ("GET", "/v1/status"), None, |_, status| {
            let mut alarms = status["alarms"].as_array().into_iter().flatten();
            status["healthy"] == false && alarms.any(|alarm| alarm["code"] == code)
        });
    }

    /// Checks that no shard reads or writes a table of this one.
    fn check_unavailable(&mut self, shard: usize) {
        let tables = self.tables;
        for table in (0..3).filter(|table| tables[*table].0 == shard) {
            for asked in [shard, (shard + 1) % 3] {
                let path = format!("/v1/tables/{}/rows/1", TABLES[table]);
                for (method, body) in [("GET", None), ("PUT", Some(json!({"data": {"n": 0}})))] {
                    let (node, path) = (self.nodes[asked][0], path.clone());
                    let (status, body) = self.block_on(async move { ask(node, method, &path, body).await }).unwrap();
                    assert_eq!(status, 503, "{method} of {} through shard {asked}: {body}", TABLES[table]);
                }
            }
        }
    }

    fn create(&mut self, table: usize) {
        let body = json!({"name": TABLES[table], "columns": ["id:int", "n:int"], "shards": [self.tables[table].0]});
        self.succeed("POST", "/v1/tables", body);
        self.write(table);
    }

    fn write(&mut self, table: usize) {
        self.tables[table].1 += 1;
        let body = json!({"data": {"n": self.tables[table].1}});
        self.succeed("PUT", &format!("/v1/tables/{}/rows/1", TABLES[table]), body);
    }

    fn move_any_table(&mut self) {
        let table = self.rng.random_range(0..3);
        self.tables[table].0 = (self.tables[table].0 + self.rng.random_range(1..3)) % 3;
        self.succeed("POST", "/v1/move?yes=true", json!({"tables": [TABLES[table]], "shards": [self.tables[table].0]}));
    }

    /// Changes the catalog in a way that needs no other shard.
    fn create_token(&mut self) {
        let digest = digest_text(&self.rng.random());
        let body =
            json!({"name": format!("t{}", &digest[..8]), "user": "reader", "rights": ["read"], "sha256": digest});
        self.succeed("POST", "/v1/tokens", body);
    }

    fn work(&mut self) {
        match self.rng.random_range(0..4) {
            0 => self.move_any_table(),
            1 => self.create_token(),
            _ => {}
        }
        (0..3).for_each(|table| self.write(table));
        self.scene.pass(SETTLE_TIME);
    }

    fn each_node<T>(&mut self, shard: usize, mut act: impl FnMut(&mut Scene, u64) -> T) -> Vec<T> {
        self.nodes[shard].iter().map(|node| act(self.scene, *node)).collect()
    }

    /// Restarts a shard with other disks; returns those that it had.
    fn swap_disks(&mut self, shard: usize, mut disks: Vec<SimDisk>) -> Vec<SimDisk> {
        self.each_node(shard, |scene, node| scene.change_disk(node, disks.remove(0)))
    }

    fn recover(&mut self, shard: usize) {
        self.each_node(shard, Scene::kill);
        self.nodes[shard].truncate(1);
        let (shared, node) = (self.scene.shared.clone(), self.nodes[shard][0]);
        self.block_on(async move { shared.recover(node).await.unwrap() });
        self.scene.restart(node);
        self.until(shard, ("GET", "/readyz?for=reads"), None, |status, _| status == 200);
    }

    fn repair(&mut self, shard: usize, repair: Repair, current: Vec<SimDisk>) {
        assert_ne!(self.scene.said.shard_alarms.load(Relaxed), 0, "the alarm was not logged");
        match repair {
            Repair::PutBack => drop(self.swap_disks(shard, current)),
            Repair::Recover => {
                self.recover(shard);
                // Its own tables are old or lost, but have not vanished.
                let tables = self.tables;
                for table in (0..3).filter(|table| tables[*table].0 == shard) {
                    self.succeed("DELETE", &format!("/v1/tables/{}", TABLES[table]), json!({}));
                    self.create(table);
                }
            }
        }
        self.check();
        self.scene.said.shard_alarms.store(0, Relaxed);
    }

    fn inject(&mut self, fault: Fault, shard: usize) {
        let mut copies = self.each_node(shard, |scene, node| scene.copy_disk(node));
        self.work();
        match fault {
            Fault::PowerLoss => {
                self.write(shard);
                self.scene.pass(Duration::from_millis(self.rng.random_range(0..600)));
                let seed = self.rng.random();
                self.each_node(shard, |scene, node| (scene.lose_power(node, seed), scene.restart(node)));
            }
            Fault::NewAddress => {
                let node = self.nodes[shard][0];
                self.scene.move_away(node);
                if shard > 0 {
                    self.succeed("POST", "/v1/shards", json!({"id": shard, "address": address(node)}));
                }
            }
            Fault::Copy => {
                self.each_node(shard, |scene, node| scene.start_copy(node, copies.remove(0)));
                self.work();
                assert_eq!(self.scene.shared.running_copies.get(), 0, "a copy of shard {shard} still runs");
            }
            Fault::EmptyDisks => {
                let listed = *self.nodes[shard].last().unwrap() as usize;
                self.each_node(shard, |scene, node| (scene.lists(node, listed), scene.shared.write_config(node)));
                let current = self.swap_disks(shard, copies.iter().map(|_| SimDisk::default()).collect());
                self.await_alarm(shard, "other_cluster");
                for path in ["/v1/tables", "/readyz", "/readyz?for=reads"] {
                    self.until(shard, ("GET", path), None, |status, _| status == 503);
                }
                self.repair(shard, Repair::PutBack, current);
            }
            Fault::Recovery => self.recover(shard),
            Fault::Rollback(repair) => {
                let current = self.swap_disks(shard, copies);
                self.await_alarm(shard, "shard_fenced");
                self.await_alarm((shard + 1) % 3, "shard_fenced");
                self.check_unavailable(shard);
                self.repair(shard, repair, current);
            }
            Fault::DivergedCatalog(repair) => {
                self.move_any_table();
                self.check();
                (1..3).for_each(|other| drop(self.each_node(other, Scene::kill)));
                let current = self.swap_disks(0, copies);
                (0..12).for_each(|_| self.create_token());
                (1..3).for_each(|other| drop(self.each_node(other, Scene::restart)));
                self.await_alarm(0, "shard_fenced");
                self.repair(0, repair, current);
            }
        }
    }

    /// Waits until the cluster is healthy, and reads each table through each shard.
    fn check(&mut self) {
        for shard in 0..3 {
            self.until(shard, ("GET", "/v1/status"), None, |_, status| status["healthy"] == true);
            for (name, (_, value)) in TABLES.into_iter().zip(self.tables) {
                let row =
                    self.until(shard, ("GET", &format!("/v1/tables/{name}/rows/1")), None, |status, _| status < 503);
                assert_eq!(row["data"]["n"], value, "{name} through shard {shard}: {row}");
            }
        }
    }
}

/// Each kind of fault once, in a random order. Shards begin with one node in odd seeds, and with three in even ones.
pub(crate) fn run(seed: u64) {
    let size = if seed % 2 == 1 { 1 } else { 3 };
    let upgrades = seed % 3 == 1;
    play_seed(seed, 3 * size, |scene| {
        scene.shared.shard_size.set(Some(size));
        scene.shared.snapshot_entries.set(if seed % 4 < 2 { 64 } else { 1_000_000 });
        scene.sim.set_max_message_latency(TICK * 3);
        let nodes = [0, 1, 2].map(|shard| (shard * size + 1..=shard * size + size).collect());
        let (operator, tasks) = unbounded::<LocalBoxFuture<'static, ()>>();
        let tasks = Cell::new(Some(tasks));
        scene.sim.host("operator", move || tasks.take().unwrap().for_each(|task| task).map(Ok));
        (1..=3 * size).for_each(|node| scene.runs(node, upgrades.then_some(OLDEST_EDITION)));
        let mut run =
            Run { scene, operator, rng: StdRng::seed_from_u64(seed), nodes, tables: [(0, 0), (1, 0), (2, 0)] };
        for shard in 1..3 {
            run.succeed("POST", "/v1/shards", json!({"id": shard, "address": address(shard * size + 1)}));
        }
        (0..3).for_each(|table| run.create(table));
        run.succeed("PUT", "/v1/users/reader", json!({"rights": ["read"]}));
        if upgrades {
            (0..3).for_each(|shard| {
                drop(run.each_node(shard, |scene, node| (scene.runs(node, None), scene.restart(node))))
            });
            run.succeed("POST", "/v1/upgrade", json!({}));
        }
        let mut faults = vec![Fault::PowerLoss, Fault::NewAddress, Fault::Copy, Fault::EmptyDisks, Fault::Recovery];
        for repair in [Repair::PutBack, Repair::Recover] {
            faults.extend([Fault::Rollback(repair), Fault::DivergedCatalog(repair)]);
        }
        faults.shuffle(&mut run.rng);
        for fault in faults {
            let shard = if matches!(fault, Fault::DivergedCatalog(_)) { 0 } else { run.rng.random_range(0..3) };
            eprintln!("seed {seed}: {fault:?} in shard {shard} at {:?}", run.scene.sim.elapsed());
            run.inject(fault, shard);
            run.check();
            run.scene.pass(SETTLE_TIME);
            assert_eq!(run.scene.said.shard_alarms.load(Relaxed), 0, "a false alarm after {fault:?}");
        }
    });
}

#[test]
#[ignore = "slow"]
fn copied_emptied_and_rolled_back_shards_are_noticed() {
    run(1);
}

#[test]
#[ignore = "make shards runs it"]
fn seeds() {
    crate::mixed::in_parallel(&crate::mixed::chosen_seeds(), run);
}
