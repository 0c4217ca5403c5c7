//! Transactions that inherit the write lock while the commits before them are not settled.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use futures::future::{join, join_all, join3, select};
use serde_json::{Value, json};

use super::attempts::statements;
use super::scenario::{Client, Cluster, pass, run_in, timed};
use crate::scene::{Scene, play_with_tick};
use crate::workload::attempts::{execute, first_attempt, pipeline, repetition};
use crate::workload::hrana::{BUSY, CONSTRAINT, Ending, Stream};
use crate::world::name;

/// The scenarios for the search for mutants.
#[cfg(debug_assertions)]
pub(crate) const ALL: [fn(); 5] = [
    no_statement_answers_from_an_unsettled_commit,
    no_write_overtakes_a_commit_that_waits,
    a_group_is_repeated_in_order_after_an_election,
    a_fenced_commit_is_never_seen,
    the_first_statement_sees_the_writes_before_its_lock,
];

const MILLISECOND: Duration = Duration::from_millis(1);
/// For so many milliseconds the leader hears nothing from its peers, which is too short for an election.
const STALL: u64 = 150;
const INSERT: &str = "INSERT INTO a (n) VALUES (7) RETURNING id";

/// A grant can be handed on for 50 ms, so the messages must be quick.
fn scenario(steps: impl AsyncFnOnce(&Cluster) + 'static) {
    let steps = async |cluster: &Cluster| {
        let hosts = [name(1), name(2), name(3), "scenario".into()];
        let shorten = move |scene: &mut Scene| {
            for (place, host) in hosts.iter().enumerate() {
                hosts[..place].iter().for_each(|other| scene.sim.set_link_latency(&**host, &**other, MILLISECOND));
            }
        };
        cluster.cause(shorten).await;
        // A node that has just started sends no revision with its grants.
        pass(5_000).await;
        steps(cluster).await;
    };
    play_with_tick(1, 3, MILLISECOND, |scene| run_in(scene, steps));
}

fn each_link_of_node_1(act: fn(String, String)) {
    [2, 3].into_iter().for_each(|other| act(name(1), name(other)));
}

impl Cluster {
    /// A client of one node that has the write lock.
    async fn begin_at(&self, node: u64) -> Client<'_> {
        let mut client = self.open(node, "BEGIN IMMEDIATE").await;
        client.node = Some(node);
        client
    }

    async fn delay_links_of_node_1(&self, milliseconds: u32) {
        let latency = MILLISECOND * milliseconds;
        self.cause(move |scene| (2..=3).for_each(|other| scene.sim.set_link_latency(name(1), name(other), latency)))
            .await;
    }

    /// Commits `writes` while the leader's links stall, with `successors` queued behind it. They are told whether the links
    /// work again.
    async fn beside_stalled_commit(&self, writes: &str, successors: impl AsyncFnOnce(&Cell<bool>)) {
        // After a node has waited, nothing is handed on for a while.
        pass(2_500).await;
        let (mut holder, has_resumed) = (self.begin_at(1).await, Cell::new(false));
        let commit = async {
            pass(20).await;
            holder.run(writes).await;
            each_link_of_node_1(turmoil::hold);
            let resume = async {
                pass(STALL).await;
                has_resumed.set(true);
                each_link_of_node_1(turmoil::release);
            };
            join(holder.run("COMMIT"), resume).await
        };
        join(commit, successors(&has_resumed)).await;
    }
}

#[test]
fn independent_transactions_run_before_the_commit_is_settled() {
    scenario(async |cluster| {
        let ids = RefCell::new(Vec::new());
        let writes = format!("UPDATE a SET n = 1 WHERE id = 1; {INSERT}");
        let successor = async |has_resumed: &Cell<bool>| {
            let mut client = cluster.begin_at(1).await;
            assert_eq!(client.run("SELECT n FROM a WHERE id = 2").await, json!([[0]]));
            let id = client.run(INSERT).await[0][0].clone();
            ids.borrow_mut().push(id);
            assert!(!has_resumed.get(), "it has waited for the commit");
            client.run("COMMIT").await;
            assert!(has_resumed.get(), "a commit needs a quorum");
        };
        cluster
            .beside_stalled_commit(&writes, async |flag| drop(join_all([0; 3].map(|_| successor(flag))).await))
            .await;
        assert_eq!(json!(ids.take()), json!([4, 5, 6]));
        assert_eq!(cluster.read("SELECT count(*), sum(n) FROM a").await, json!([[6, 29]]));
    });
}

#[test]
#[ignore = "slow"]
fn a_commit_that_hands_the_lock_on_claims_its_attempt() {
    scenario(async |cluster| {
        for (secret, is_fenced) in [(1, false), (2, true)] {
            let key = cluster.key(secret).await;
            let successor = async |has_resumed: &Cell<bool>| {
                let mut client = cluster.begin_at(1).await;
                client.run(INSERT).await;
                assert!(!has_resumed.get(), "it has waited for the commit");
                let commit = pipeline(&client.baton, [execute("COMMIT")]);
                if is_fenced {
                    // This fences the attempt, and leaves the transaction alone.
                    let fence = repetition(&statements(&["BEGIN"]), key);
                    let first = first_attempt(&commit, key);
                    join(cluster.assert_codes(1, &first, &[BUSY]), cluster.answer(2, &fence)).await;
                } else {
                    cluster.assert_codes(1, &first_attempt(&commit, key), &["ok"]).await;
                    cluster.assert_codes(2, &repetition(&commit, key), &["ok"]).await;
                }
            };
            cluster.beside_stalled_commit("UPDATE a SET n = n + 1 WHERE id = 1", successor).await;
        }
        assert_eq!(cluster.read("SELECT count(*) FROM a WHERE n = 7").await, json!([[1]]));
    });
}

#[test]
#[ignore = "slow"]
fn no_statement_answers_from_an_unsettled_commit() {
    let error = json!(CONSTRAINT);
    let cases = [
        ("UPDATE a SET n = 5 WHERE id = 1", "SELECT n FROM a WHERE id = 1", json!([[5]])),
        ("UPDATE a SET n = 6 WHERE id = 1", "UPDATE a SET n = n + 1 WHERE id = 1 RETURNING n", json!([[7]])),
        ("DELETE FROM a WHERE id = 1", "SELECT n FROM a WHERE id = 1", json!([])),
        ("INSERT INTO a VALUES (3, 3)", "SELECT n FROM a WHERE id = 3", json!([[3]])),
        ("INSERT INTO a VALUES (4, 4)", "SELECT count(*) FROM a", json!([[3]])),
        ("INSERT INTO a VALUES (5, 5)", "SELECT max(id) FROM a", json!([[5]])),
        ("INSERT INTO a VALUES (6, 6)", "SELECT id FROM a WHERE n = 6", json!([[6]])),
        ("INSERT INTO a VALUES (7, 7)", "INSERT INTO a VALUES (8, 7)", error.clone()),
        ("INSERT INTO a VALUES (8, 8)", "INSERT OR IGNORE INTO a VALUES (9, 8) RETURNING id", json!([])),
        ("DELETE FROM a WHERE id = 8", "INSERT INTO child VALUES (1, 8)", error),
        ("INSERT INTO child VALUES (2, 7)", "DELETE FROM a WHERE id = 7 RETURNING id", json!([[7]])),
        ("INSERT INTO a VALUES (10, 10)", "SELECT name FROM sqlite_master WHERE name = 'b'", json!([["b"]])),
    ];
    scenario(async |cluster| {
        let schema = "UPDATE a SET n = -id; CREATE UNIQUE INDEX a_n ON a (n);
            CREATE TABLE child (id INTEGER PRIMARY KEY, a INT REFERENCES a ON DELETE CASCADE)";
        cluster.write(schema).await;
        for (write, statement, expected) in cases {
            // The successor needs no grant for more tables, which the stall would delay.
            let writes = format!("SELECT * FROM a, b, child WHERE 0; {write}");
            let successor = async |has_resumed: &Cell<bool>| {
                let mut client = cluster.begin_at(1).await;
                client.run("UPDATE b SET n = n + 1 WHERE id = 1").await;
                assert!(!has_resumed.get(), "the lock is not handed on after {write}");
                let result = client.execute(statement).await.unwrap_or_else(|error| json!(error.code));
                assert!(has_resumed.get(), "{statement} gave {result} before {write} was settled");
                assert_eq!(result, expected, "{statement}");
                client.run("COMMIT").await;
            };
            cluster.beside_stalled_commit(&writes, successor).await;
        }
        assert_eq!(cluster.read("SELECT n, (SELECT count(*) FROM child) FROM b WHERE id = 1").await, json!([[12, 0]]));
    });
}

#[test]
fn a_rollback_to_a_savepoint_waits_for_the_commit() {
    scenario(async |cluster| {
        let successor = async |has_resumed: &Cell<bool>| {
            let mut client = cluster.begin_at(1).await;
            client.run(&format!("{INSERT}; SAVEPOINT s; {INSERT}")).await;
            assert!(!has_resumed.get());
            client.run("ROLLBACK TO s").await;
            assert!(has_resumed.get());
            client.run("COMMIT").await;
        };
        cluster.beside_stalled_commit(INSERT, successor).await;
        assert_eq!(cluster.read("SELECT id FROM a WHERE n = 7").await, json!([[3], [4]]));
    });
}

#[test]
fn no_write_overtakes_a_commit_that_waits() {
    scenario(async |cluster| {
        let successor = async |_: &Cell<bool>| {
            let mut client = cluster.begin_at(1).await;
            client.run("UPDATE a SET n = n + 1 WHERE id = 2").await;
            let single_write = async {
                pass(10).await;
                cluster.open(1, "UPDATE a SET n = n * 10 WHERE id = 2").await
            };
            join(client.run("COMMIT"), single_write).await;
        };
        cluster.beside_stalled_commit("UPDATE a SET n = 1 WHERE id = 1", successor).await;
        assert_eq!(cluster.read("SELECT n FROM a").await, json!([[1], [10]]));
    });
}

#[test]
fn a_slow_successor_frees_the_tables_of_settled_commits() {
    scenario(async |cluster| {
        let successor = async |_: &Cell<bool>| {
            let mut client = cluster.begin_at(1).await;
            client.run("UPDATE b SET n = 1 WHERE id = 1").await;
            pass(STALL + 100).await;
            for node in 1..=3 {
                assert!(timed(cluster.open(node, "UPDATE a SET n = n + 1")).await < 100);
            }
            client.run("COMMIT").await;
        };
        cluster.beside_stalled_commit("UPDATE a SET n = 1; UPDATE b SET n = 2 WHERE id = 2", successor).await;
        assert_eq!(cluster.read("SELECT a.n, b.n FROM a JOIN b USING (id)").await, json!([[4, 1], [4, 2]]));
    });
}

#[test]
fn a_client_that_leaves_during_its_commit_loses_no_other_transaction() {
    scenario(async |cluster| {
        cluster.delay_links_of_node_1(20).await;
        // The next transaction queues before the commit, or comes after the client has left.
        for arrival in [0, 130] {
            let mut holder = cluster.begin_at(1).await;
            let leave = async {
                pass(70).await;
                holder.run("UPDATE a SET n = n + 1 WHERE id = 1").await;
                select(Box::pin(holder.execute("COMMIT")), Box::pin(pass(8))).await;
            };
            let next = async {
                pass(arrival).await;
                cluster.begin_at(1).await.run("UPDATE a SET n = n + 1 WHERE id = 1; COMMIT").await
            };
            join(leave, next).await;
        }
        assert_eq!(cluster.read("SELECT n FROM a WHERE id = 1").await, json!([[4]]));
    });
}

/// Three inserts that form one group, behind a commit that succeeds. The leader is cut off while it proposes them, and
/// `meanwhile` gets their batons. Returns the id and the ending of each.
async fn cut_off_a_group(cluster: &Cluster, meanwhile: impl AsyncFnOnce(Vec<Value>)) -> Vec<(Value, Ending)> {
    cluster.delay_links_of_node_1(20).await;
    let (mut holder, batons) = (cluster.begin_at(1).await, RefCell::new(Vec::new()));
    let first = async {
        pass(60).await;
        holder.run("UPDATE a SET n = 1 WHERE id = 1; COMMIT").await;
        each_link_of_node_1(turmoil::hold);
        assert_eq!(batons.borrow().len(), 3, "the lock is not handed on");
        pass(3_000).await;
        meanwhile(batons.take()).await;
        each_link_of_node_1(turmoil::release);
    };
    let group = (0..3).map(async |place| {
        pass(place * 3).await;
        let mut client = cluster.begin_at(1).await;
        let id = client.run(INSERT).await[0][0].clone();
        batons.borrow_mut().push(client.baton.clone());
        (id, client.commit().await.unwrap())
    });
    join(first, join_all(group)).await.1
}

#[test]
#[ignore = "slow"]
fn a_group_is_repeated_in_order_after_an_election() {
    scenario(async |cluster| {
        let endings = cut_off_a_group(cluster, async |_| ()).await;
        assert_eq!(endings, [3, 4, 5].map(|id| (json!(id), Ending::Committed)));
        assert_eq!(cluster.read("SELECT id FROM a WHERE n = 7").await, json!([[3], [4], [5]]));
    });
}

#[test]
#[ignore = "slow"]
fn a_fenced_commit_is_never_seen() {
    scenario(async |cluster| {
        let fence = async |batons: Vec<Value>| {
            let mut client = Stream::new(cluster, 0);
            client.node = Some(2);
            assert_eq!(client.repeat_commit(batons[1].clone()).await, Ending::RolledBack);
        };
        let has_ended = Cell::new(false);
        let group = async {
            let endings = cut_off_a_group(cluster, fence).await;
            has_ended.set(true);
            endings
        };
        let successor = async {
            pass(70).await;
            let mut client = cluster.begin_at(1).await;
            client.run("SELECT n FROM a WHERE id = 2").await;
            while !has_ended.get() {
                pass(100).await;
            }
            client.run("SELECT id FROM a WHERE n = 7").await
        };
        let (endings, seen) = join(group, successor).await;
        assert_eq!(
            endings,
            [(3, Ending::Committed), (4, Ending::RolledBack), (5, Ending::Committed)]
                .map(|(id, ending)| (json!(id), ending))
        );
        assert_eq!(seen, json!([[3], [5]]));
    });
}

#[test]
#[ignore = "slow"]
fn the_first_statement_sees_the_writes_before_its_lock() {
    scenario(async |cluster| {
        cluster.cause(|scene| scene.sim.set_link_latency(name(1), name(2), MILLISECOND * 20)).await;
        // The write lands at each moment of the statement's request for its table.
        for offset in 0..25 {
            let mut holder = cluster.begin_at(1).await;
            let end = async {
                pass(100).await;
                holder.run("COMMIT").await
            };
            let (mut client, _) = join(cluster.begin_at(2), end).await;
            let write = async {
                pass(offset).await;
                cluster.open(1, "UPDATE a SET n = n + 1").await
            };
            join(client.run("UPDATE a SET n = n + 1; COMMIT"), write).await;
        }
        assert_eq!(cluster.read("SELECT n FROM a").await, json!([[50], [50]]));
    });
}

#[test]
#[ignore = "slow"]
fn many_writers_of_one_node_lose_nothing_when_the_leader_is_killed() {
    scenario(async |cluster| {
        let ids = RefCell::new(Vec::new());
        let writers = (0..8).map(async |writer| {
            for turn in 0..20 {
                let mut client = cluster.begin_at(2).await;
                let id = client.run(INSERT).await[0][0].as_u64();
                ids.borrow_mut().push(id);
                if (writer + turn) % 4 == 0 {
                    client.run("UPDATE b SET n = n + 1 WHERE id = 1").await;
                }
                client.run("COMMIT").await;
            }
        });
        let kill = async {
            while ids.borrow().len() < 40 {
                pass(1).await;
            }
            cluster.cause(|scene| scene.kill(1)).await;
        };
        let single_write = async {
            pass(100).await;
            cluster.open(3, "UPDATE b SET n = n + 1").await
        };
        join3(join_all(writers), kill, single_write).await;
        assert!(ids.take().into_iter().eq((3..163).map(Some)), "ids rise in the order of commits");
        assert_eq!(cluster.read("SELECT n, (SELECT count(*) FROM a) FROM b").await, json!([[41, 162], [1, 162]]));
    });
}
