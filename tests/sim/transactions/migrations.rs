//! Migrations outside shard 0 while a leader loses power: no table is lost, doubled or left without its name.
//!
//! A step is a write that any shard applies, such as a stage of a claim. The leader is killed up to `MAX_DELAY_MS`
//! after it, so that the next write may be in flight. Table `a` is in shard 0, `b` in shard 1, and `c` in shard 2.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;

use ddb_store::View;
use futures::future::{join, join3};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use super::scenario::{Cluster, pass, run_in};
use super::shards::move_table;
use crate::mixed::{chosen_seeds, in_parallel};
use crate::run::TICK;
use crate::scene::play_seed;
use crate::shards::succeed;
use crate::workload::hrana::{BUSY, Ending, LOST, Stream, UNKNOWN};
use crate::workload::{Request, Transport as _};
use crate::world::{Shared, address, name};

const MAX_DELAY_MS: u64 = 10;

/// A migration, the table that it removes, and the table that it writes. `$` is a number.
const CYCLE: [(&str, Option<&str>, Option<&str>); 4] = [
    (
        "CREATE TABLE kid$ (id INTEGER PRIMARY KEY REFERENCES b (id), n INT); INSERT INTO kid$ SELECT id, 0 FROM b",
        None,
        Some("kid$"),
    ),
    (
        "CREATE TABLE new$ (id INTEGER PRIMARY KEY, n INT); INSERT INTO new$ SELECT id, n + 1 FROM kid$; \
         DROP TABLE kid$; ALTER TABLE new$ RENAME TO kid$",
        None,
        Some("kid$"),
    ),
    ("ALTER TABLE kid$ RENAME TO pet$; UPDATE pet$ SET n = n + 1", Some("kid$"), Some("pet$")),
    ("DROP TABLE pet$", Some("pet$"), None),
];

/// The shard of each table, and the value of `n` in its two rows.
type Tables = BTreeMap<String, (u64, u64)>;

fn initial_tables() -> Tables {
    (0..).zip(["a", "b", "c"]).map(|(shard, name)| (name.into(), (shard, 0))).collect()
}

#[derive(Debug)]
struct Migration {
    sql: String,
    node: u64,
    /// Without an idempotency key, it is an open transaction.
    key: Option<String>,
}

#[derive(Clone, Copy, Debug)]
struct Kill {
    shard: u64,
    step: u64,
    delay_ms: u64,
}

struct Shards<'a> {
    cluster: &'a Cluster,
    shared: Rc<Shared>,
    /// The number of nodes of a shard.
    size: u64,
}

fn in_shards(seed: u64, size: u64, steps: impl AsyncFnOnce(&Shards<'_>, &mut StdRng) + 'static) {
    play_seed(seed, 3 * size, |scene| {
        scene.shared.shard_size.set(Some(size));
        scene.shared.snapshot_entries.set(64);
        for shard in 1..3 {
            succeed(scene, 1, "POST", "/v1/shards", json!({"id": shard, "address": address(shard * size + 1)}));
        }
        let shared = scene.shared.clone();
        run_in(scene, async move |cluster| {
            cluster.write("CREATE TABLE c (id INTEGER PRIMARY KEY, n INT); INSERT INTO c SELECT * FROM a").await;
            move_table(cluster, "b", 1).await;
            move_table(cluster, "c", 2).await;
            let shards = Shards { cluster, shared, size };
            steps(&shards, &mut StdRng::seed_from_u64(seed)).await;
            shards.await_release().await;
            shards.check(&initial_tables(), "at the end").await;
        });
    });
}

impl Shards<'_> {
    /// The newest state among the running nodes of a shard.
    async fn view(&self, shard: u64) -> View {
        loop {
            let nodes = shard * self.size + 1..=(shard + 1) * self.size;
            let groups = nodes.filter_map(|id| self.shared.with(id, |node| node.group.clone()));
            if let Some(view) = groups.map(|group| group.local()).max_by_key(View::revision) {
                return view;
            }
            pass(2).await;
        }
    }

    async fn revisions(&self) -> [u64; 3] {
        [self.view(0).await.revision(), self.view(1).await.revision(), self.view(2).await.revision()]
    }

    /// Runs `work`, and kills a leader unless it ends before that step. Also returns whether it has killed.
    async fn with_kill<T>(&self, kill: Kill, work: impl Future<Output = T>) -> (T, bool) {
        let leader = loop {
            let list = self.cluster.succeed("GET", "/v1/shards", Value::Null).await;
            if let Some(id) = list["shards"][kill.shard as usize]["leader"].as_u64() {
                break kill.shard * self.size + id % 100;
            }
        };
        let is_done = Cell::new(false);
        let work = async {
            let result = work.await;
            is_done.set(true);
            result
        };
        let fault = async {
            for _ in 0..kill.step {
                let before = self.revisions().await;
                while self.revisions().await == before {
                    if is_done.get() {
                        return false;
                    }
                    pass(2).await;
                }
            }
            pass(kill.delay_ms).await;
            self.cluster.cause(move |scene| scene.lose_power(leader, kill.step)).await;
            // Long enough for the others to elect a leader.
            pass(600 * (self.size - 1)).await;
            self.cluster.cause(move |scene| scene.restart(leader)).await;
            true
        };
        join(work, fault).await
    }

    /// Sends a migration until its outcome is known. An error means that it was not applied.
    async fn migrate(&self, migration: &Migration) -> Result<(), String> {
        if let Some(key) = &migration.key {
            let request = Request::new("POST", "/v1/sql").json(json!({"query": migration.sql, "write": true}));
            let request = request.header("idempotency-key", key.clone());
            let response = self.cluster.retry(migration.node, &request).await.unwrap();
            return if response.is_ok() { Ok(()) } else { Err(response.to_string()) };
        }
        let mut client = Stream::new(self.cluster, 0);
        client.node = Some(migration.node);
        for statement in ["BEGIN"].into_iter().chain(migration.sql.split("; ")) {
            if client.execute(statement).await.is_err() {
                client.roll_back().await;
                return Err(client.report("a statement failed"));
            }
        }
        let baton = client.baton.clone();
        for _ in 0..100 {
            match client.repeat_commit(baton.clone()).await {
                Ending::Committed => return Ok(()),
                Ending::RolledBack => {
                    client.roll_back().await;
                    return Err(client.report("the commit failed"));
                }
                Ending::Unknown if client.report("").contains("already committed") => return Ok(()),
                Ending::Unknown => pass(200).await,
            }
        }
        panic!("{}", client.report("the outcome stays unknown"));
    }

    /// Requires that requests find these tables by their names, and that the shards store no others.
    async fn check(&self, expected: &Tables, context: &str) {
        for (name, (_, n)) in expected {
            let page = self.cluster.get(1, format!("/v1/tables/{name}/rows")).await.unwrap();
            let values: Value =
                page.json["rows"].as_array().into_iter().flatten().map(|row| row["data"]["n"].clone()).collect();
            assert_eq!(values, json!([n, n]), "table {name}, {context}: {page}");
        }
        let mut stored = Vec::new();
        for shard in 0..3 {
            stored.extend(self.view(shard).await.shown().map(|table| (table.name.clone(), shard)));
        }
        stored.sort();
        let expected: Vec<_> = expected.iter().map(|(name, (shard, _))| (name.clone(), *shard)).collect();
        assert_eq!(stored, expected, "{context}");
    }

    /// Waits until only the names of `b` and `c` are outside shard 0.
    async fn await_release(&self) {
        for seconds in 0.. {
            let local = self.view(0).await.shard().unwrap().clone();
            let claims = local.map.placements.values().filter(|own| !own.distribution.contains(0));
            let names: Vec<&str> = claims.map(|own| own.name.as_str()).collect();
            if names == ["b", "c"] && local.map.moves.is_empty() {
                return;
            }
            assert!(seconds < 60, "stale claims stay: {names:?}");
            pass(1_000).await;
        }
    }

    /// Runs each migration of `CYCLE` with this kill. Returns whether any of them has reached its step.
    async fn run_cycle(&self, rng: &mut StdRng, kill: Kill, has_key: bool) -> bool {
        // Some names are used again while their claims are stale, and others are left to the coordinator.
        let suffix = (kill.step / 2).to_string();
        let mut tables = initial_tables();
        let mut has_killed = false;
        for (n, (sql, removed, written)) in (0_u64..).zip(CYCLE) {
            let migration = Migration {
                sql: sql.replace('$', &suffix),
                node: rng.random_range(self.shared.ids()),
                key: has_key.then(|| rng.random::<u64>().to_string()),
            };
            let context = format!("after {migration:?} with {kill:?}");
            let (mut result, is_killed) = self.with_kill(kill, self.migrate(&migration)).await;
            has_killed |= is_killed;
            // The preferred node takes the lead back, which can lose another transaction.
            for attempt in 0.. {
                let Err(error) = &result else { break };
                assert!(!has_key && attempt < 3 && is_transient(error), "{context}: {error}");
                self.check(&tables, &format!("{context}: {error}")).await;
                result = self.migrate(&migration).await;
            }
            if has_key {
                assert_eq!(self.migrate(&migration).await, Ok(()), "a retry {context}");
            }
            if let Some(name) = removed {
                tables.remove(&name.replace('$', &suffix));
            }
            tables.extend(written.map(|name| (name.replace('$', &suffix), (1, n))));
            self.check(&tables, &context).await;
        }
        has_killed
    }

    /// Two clients create one name in different shards. Some rounds also move `b`, or kill a leader.
    async fn race(&self, rng: &mut StdRng, round: u64) {
        let name = format!("twin{}", round / 2);
        let parents = ["b", if rng.random() { "a" } else { "c" }];
        let migrations = [0, 1].map(|n: usize| Migration {
            sql: create_child(&name, parents[n], n),
            node: rng.random_range(self.shared.ids()),
            key: rng.random::<bool>().then(|| format!("{round}-{n}")),
        });
        let delays: [u64; 3] = std::array::from_fn(|_| rng.random_range(0..120));
        let moves = round % 2 == 1;
        let step = if round % 4 < 2 { u64::MAX } else { rng.random_range(0..12) };
        let kill = Kill { shard: rng.random_range(0..2), step, delay_ms: rng.random_range(0..MAX_DELAY_MS) };
        let create = async |n: usize| {
            pass(delays[n]).await;
            self.migrate(&migrations[n]).await
        };
        let move_parent = async {
            pass(delays[2]).await;
            let body = json!({"tables": ["b"], "shards": [2]});
            let request = Request::new("POST", "/v1/move?yes=true&timeout=60s").json(body);
            moves && self.cluster.retry(1, &request).await.unwrap().status == 200
        };
        let ((first, second, has_moved), is_killed) =
            self.with_kill(kill, join3(create(0), create(1), move_parent)).await;
        let context = format!("after {migrations:?} with {kill:?}, moved: {has_moved}: {first:?} and {second:?}");
        assert!(first.is_err() || second.is_err(), "both have created it {context}");
        assert!(first.is_ok() || second.is_ok() || is_killed || moves, "neither has created it {context}");
        let mut tables = initial_tables();
        tables.insert("b".into(), (1 + u64::from(has_moved), 0));
        if let Some(winner) = [first, second].iter().position(Result::is_ok) {
            tables.insert(name.clone(), (tables[parents[winner]].0, winner as u64));
        }
        self.check(&tables, &context).await;
        self.cluster.write(&format!("DROP TABLE IF EXISTS {name}")).await;
        if has_moved {
            move_table(self.cluster, "b", 1).await;
        }
    }
}

fn create_child(name: &str, parent: &str, n: usize) -> String {
    format!(
        "CREATE TABLE {name} (id INTEGER PRIMARY KEY REFERENCES {parent} (id), n INT); \
         INSERT INTO {name} VALUES (1, {n}), (2, {n})"
    )
}

/// Whether the trace of a transaction has an error that a fault explains.
fn is_transient(trace: &str) -> bool {
    [BUSY, LOST, UNKNOWN].iter().any(|code| trace.contains(code))
}

/// Kills the leaders of shards 0 and 1 at every `stride`th step, in requests and in open transactions.
fn kill_at_steps(seed: u64, size: u64, stride: u64) {
    for (offset, (shard, has_key)) in (seed..).zip([(0, true), (0, false), (1, true), (1, false)]) {
        in_shards(seed, size, async move |shards, rng| {
            for step in (offset % stride..).step_by(stride as usize) {
                let kill = Kill { shard, step, delay_ms: rng.random_range(0..MAX_DELAY_MS) };
                if !shards.run_cycle(rng, kill, has_key).await {
                    assert!(step > 5, "a claim has more steps");
                    break;
                }
            }
        });
    }
}

fn race_creators(seed: u64, size: u64) {
    in_shards(seed, size, async |shards, rng| {
        for round in 0..24 {
            shards.race(rng, round).await;
        }
    });
}

#[test]
fn migrations_outlast_a_kill_during_their_claim() {
    in_shards(1, 1, async |shards, rng| {
        assert!(shards.run_cycle(rng, Kill { shard: 0, step: 1, delay_ms: 0 }, true).await);
    });
}

#[test]
#[ignore = "slow"]
fn migrations_outlast_kills_of_either_leader() {
    kill_at_steps(1, 1, 4);
}

#[test]
#[ignore = "slow"]
fn two_creators_of_a_name_make_one_table() {
    race_creators(1, 1);
}

/// A follower of shard 1 is cut off from its leader between its claim and its write.
#[test]
#[ignore = "slow"]
fn creator_fails_if_another_shard_takes_its_claim() {
    in_shards(1, 3, async |shards, _| {
        shards.cluster.cause(|scene| scene.sim.set_link_latency(name(6), name(4), TICK * 5)).await;
        let late = Migration { sql: create_child("twin", "b", 0), node: 6, key: Some("late".into()) };
        let rival = Migration { sql: create_child("twin", "c", 1), node: 7, key: None };
        let take_claim = async {
            while !shards.view(1).await.shard().unwrap().serves("twin") {
                pass(2).await;
            }
            turmoil::hold(name(6), name(4));
            assert_eq!(shards.migrate(&rival).await, Ok(()));
            turmoil::release(name(6), name(4));
        };
        let (result, ()) = join(shards.migrate(&late), take_claim).await;
        let mut tables = initial_tables();
        tables.insert("twin".into(), (2, 1));
        shards.check(&tables, &format!("after {result:?}")).await;
        assert!(result.is_err());
        shards.cluster.write("DROP TABLE twin").await;
    });
}

/// Odd seeds have shards of three nodes.
#[test]
#[ignore = "make shards runs it"]
fn seeds() {
    in_parallel(&chosen_seeds(), |seed| {
        let size = 1 + seed % 2 * 2;
        race_creators(seed, size);
        kill_at_steps(seed, size, 1);
    });
}
