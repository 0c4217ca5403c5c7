//! Who waits for the write lock, in which order, and for how long.

use std::time::Duration;

use futures::future::{join, join_all, join3};
use serde_json::{Value, json};

use super::scenario::{Cluster, PROMPT, pass, run_in, scenario, timed};
use crate::scene::play_with_tick;
use crate::workload::hrana::BUSY;

const HOLD: &str = "BEGIN IMMEDIATE; UPDATE a SET n = 1 WHERE id = 1";

/// A scenario of many minutes, on a single node with a coarse clock.
pub(super) fn long_scenario(steps: impl AsyncFnOnce(&Cluster) + 'static) {
    play_with_tick(1, 1, Duration::from_millis(100), |scene| run_in(scene, steps));
}

#[test]
fn the_lock_is_granted_in_order_of_arrival() {
    scenario(async |cluster| {
        let mut holder = cluster.open(2, HOLD).await;
        let waiters = (2..8).map(async |place| {
            pass(place * 70).await;
            let append = format!("BEGIN IMMEDIATE; UPDATE a SET n = n * 10 + {place} WHERE id = 1; COMMIT");
            cluster.open(3 - place % 3, &append).await;
        });
        join(join_all(waiters), async {
            // Longer than a lease, and than a holder may idle.
            holder.stay_active(4).await;
            holder.run("COMMIT").await;
        })
        .await;
        assert_eq!(cluster.read("SELECT n FROM a WHERE id = 1").await, json!([[1_234_567]]));
    });
}

#[test]
fn successor_on_the_same_node_keeps_only_its_own_tables_locked() {
    scenario(async |cluster| {
        let first = cluster.open(1, "BEGIN IMMEDIATE; SELECT * FROM a, b; ROLLBACK");
        let (_, mut successor) = join(first, async {
            pass(12).await;
            cluster.open(1, HOLD).await
        })
        .await;
        cluster.open(3, "PRAGMA busy_timeout = 100; DELETE FROM b").await;
        cluster.open(2, "PRAGMA busy_timeout = 400").await.assert_fails("DELETE FROM a", BUSY).await;
        successor.run("COMMIT").await;
        assert!(timed(cluster.open(2, HOLD)).await < PROMPT);
    });
}

#[test]
fn waiting_ends_at_the_busy_timeout() {
    scenario(async |cluster| {
        let mut holder = cluster.open(2, HOLD).await;
        let write = "UPDATE a SET n = 2";
        for (timeout, begin, statement) in
            [(0, "", "BEGIN EXCLUSIVE"), (600, "", "BEGIN IMMEDIATE"), (400, "; BEGIN", write), (400, "", write)]
        {
            let mut waiter = cluster.open(3, &format!("PRAGMA busy_timeout = {timeout}{begin}")).await;
            let waited = timed(waiter.assert_fails(statement, BUSY)).await;
            assert!((timeout..timeout + PROMPT).contains(&waited), "{statement}: {waited} ms of {timeout}");
        }
        holder.run("COMMIT").await;
        assert!(timed(cluster.open(1, HOLD)).await < PROMPT, "those that gave up have left the queue");
        assert_eq!(cluster.read("SELECT n FROM a").await, json!([[1], [0]]));
    });
}

#[test]
fn an_idle_holder_yields_after_three_seconds_and_resumes() {
    scenario(async |cluster| {
        let mut holder = cluster.open(2, HOLD).await;
        let waited = timed(cluster.open(3, "BEGIN IMMEDIATE; UPDATE a SET n = 2 WHERE id = 2; COMMIT")).await;
        assert!((3_000..3_600).contains(&waited), "{waited} ms");
        assert_eq!(holder.run("SELECT n FROM a").await, json!([[1], [2]]));
        cluster.open(1, "PRAGMA busy_timeout = 100").await.assert_fails("DELETE FROM a", BUSY).await;
        holder.run("COMMIT").await;
        assert_eq!(cluster.read("SELECT n FROM a").await, json!([[1], [2]]));
    });
}

#[test]
#[ignore = "slow"]
fn a_transaction_is_lost_after_ten_idle_minutes() {
    long_scenario(async |cluster| {
        let (mut holder, mut reader) = (cluster.open(1, HOLD).await, cluster.open(1, "BEGIN; SELECT * FROM b").await);
        let mut stateless = cluster.open(1, "INSERT INTO b VALUES (7, 7)").await;
        pass(595_000).await;
        assert_eq!(reader.run("SELECT count(*) FROM b").await, json!([[2]]));
        pass(6_000).await;
        holder.assert_lost().await;
        reader.run("COMMIT").await;
        assert_eq!(stateless.run("SELECT last_insert_rowid(), sum(n) FROM a").await, json!([[7, 0]]));
    });
}

#[test]
#[ignore = "slow"]
fn a_holder_is_lost_after_blocking_others_for_five_minutes() {
    long_scenario(async |cluster| {
        let mut holder = cluster.open(1, HOLD).await;
        // This does not count, as nobody waits.
        pass(20_000).await;
        holder.run("SELECT 1").await;
        let (default, patient, ()) = join3(
            timed(async { cluster.open(1, "SELECT 1").await.assert_fails("BEGIN IMMEDIATE", BUSY).await }),
            timed(cluster.open(1, "PRAGMA busy_timeout = 400000; BEGIN IMMEDIATE; COMMIT")),
            async {
                while holder.execute("SELECT 1").await.is_ok() {
                    pass(2_000).await;
                }
            },
        )
        .await;
        assert!((30_000..32_000).contains(&default), "{default} ms");
        assert!((300_000..310_000).contains(&patient), "{patient} ms");
        holder.assert_lost().await;
    });
}

#[test]
fn reads_and_unrelated_writes_do_not_wait() {
    scenario(async |cluster| {
        let mut holder = cluster.open(2, HOLD).await;
        let waiters = join(
            cluster.open(3, "BEGIN IMMEDIATE; UPDATE b SET n = 5; COMMIT"),
            cluster.write("UPDATE a SET n = n + 1; UPDATE b SET n = n + 1"),
        );
        join(waiters, async {
            pass(100).await;
            for (node, statements) in (1..=3).cycle().zip([
                "SELECT * FROM a",
                "BEGIN; SELECT * FROM a; COMMIT",
                "UPDATE b SET n = n + 1",
                "BEGIN READONLY; SELECT * FROM a; COMMIT",
                "INSERT INTO b (n) SELECT n FROM a",
                "CREATE TABLE c (n INT)",
            ]) {
                assert!(timed(cluster.open(node, statements)).await < PROMPT, "{statements}");
            }
            assert!(timed(cluster.succeed("DELETE", "/v1/tables/b/rows?all=true", Value::Null)).await < PROMPT);
            assert!(timed(cluster.succeed("GET", "/v1/backup", Value::Null)).await < PROMPT);
            assert_eq!(holder.run("SELECT count(*) FROM b").await, json!([[0]]));
            holder.run("COMMIT").await;
        })
        .await;
        assert_eq!(cluster.read("SELECT n FROM a").await, json!([[2], [1]]));
    });
}

#[test]
fn writes_that_reach_the_holder_through_foreign_keys_wait() {
    scenario(async |cluster| {
        for (table, parent) in [("child", "a"), ("grandchild", "child")] {
            let columns = format!("id INTEGER PRIMARY KEY, parent INT REFERENCES {parent} ON DELETE CASCADE");
            cluster
                .write(&format!("CREATE TABLE {table} ({columns}); INSERT INTO {table} VALUES (1, 1), (2, 2)"))
                .await;
        }
        for (used, method, path, body) in [
            ("SELECT * FROM grandchild", "DELETE", "/v1/tables/a/rows/1", Value::Null),
            ("DELETE FROM a", "PUT", "/v1/tables/grandchild/rows/3", json!({"data": {"parent": null}})),
        ] {
            let mut holder = cluster.open(2, &format!("BEGIN IMMEDIATE; {used}")).await;
            let (waited, ()) = join(timed(cluster.succeed(method, path, body)), async {
                pass(500).await;
                holder.run("UPDATE b SET n = n + 1; COMMIT").await;
            })
            .await;
            assert!((500..500 + PROMPT).contains(&waited), "{method} {path}: {waited} ms");
        }
        assert_eq!(cluster.read("SELECT id FROM grandchild").await, json!([[3]]));
    });
}

#[test]
fn a_holder_survives_the_loss_of_the_leader() {
    scenario(async |cluster| {
        let mut holder = cluster.open(2, HOLD).await;
        holder.node = Some(3);
        let add = "UPDATE a SET n = n + 10 WHERE id = 1";
        join3(cluster.open(3, &format!("BEGIN IMMEDIATE; {add}; COMMIT")), cluster.open(3, add), async {
            pass(400).await;
            cluster.cause(|scene| assert_eq!(scene.leader(), 1)).await;
            cluster.cause(|scene| scene.kill(1)).await;
            holder.run("UPDATE b SET n = 1").await;
            holder.stay_active(2).await;
            holder.run("COMMIT").await;
        })
        .await;
        assert_eq!(cluster.read("SELECT a.n, b.n FROM a JOIN b USING (id)").await, json!([[21, 1], [0, 1]]));
    });
}

#[test]
#[ignore = "slow"]
fn uneven_latencies_cause_no_conflict() {
    scenario(async |cluster| {
        cluster.cause(|scene| scene.sim.set_max_message_latency(Duration::from_millis(120))).await;
        let clients = (0..6).map(async |number| {
            for _ in 0..12 {
                let mut client = cluster.open(number % 3 + 1, "BEGIN IMMEDIATE; UPDATE a SET n = n + 1").await;
                client.run("UPDATE b SET n = n + 1; COMMIT; UPDATE a SET n = n + 1").await;
            }
        });
        join_all(clients).await;
        assert_eq!(cluster.read("SELECT a.n, b.n FROM a JOIN b USING (id)").await, json!([[144, 72], [144, 72]]));
    });
}
