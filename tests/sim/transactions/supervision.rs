//! Law L14: a new transaction succeeds within a minute, or the status names the cause. And what an admin can do then.

use futures::future::{join, join_all, join3};
use serde_json::{Value, json};

use super::failures::require_logins;
use super::locks::long_scenario;
use super::scenario::{Cluster, pass, scenario};
use crate::http::log_out;
use crate::workload::hrana::{BUSY, LOST, Stream};

const LIST: &str = "/v1/sql/transactions";

impl Cluster {
    async fn abort(&self, transaction: &Value) {
        self.succeed("POST", &format!("{LIST}/{}/abort", transaction["id"].as_str().unwrap()), Value::Null).await;
    }

    /// The code of the first alarm, in a cluster that counts as healthy.
    async fn alarm(&self) -> Value {
        let status = self.succeed("GET", "/v1/status", Value::Null).await;
        assert_eq!(status["healthy"], true);
        status["alarms"][0]["code"].clone()
    }
}

#[test]
fn admin_sees_who_holds_and_who_waits_and_ends_either() {
    scenario(async |cluster| {
        let (mut holder, mut waiter) = (Stream::new(cluster, 0), Stream::new(cluster, 0));
        (holder.token, holder.node) = (Some(require_logins(cluster).await), Some(2));
        holder.run("BEGIN IMMEDIATE; UPDATE a SET n = 5").await;
        join3(waiter.assert_fails("BEGIN IMMEDIATE", LOST), cluster.write("UPDATE a SET n = n + 1"), async {
            pass(1_000).await;
            let all = cluster.succeed("GET", LIST, Value::Null).await["transactions"].take();
            assert_eq!(
                json!(["node", "user", "lock", "tables", "waiters"].map(|field| &all[0][field])),
                json!([2, "app", "held", ["a"], 2])
            );
            assert!(all[0]["idle_ms"].as_u64() >= Some(1_000) && all[1]["lock"] == "waiting", "{all}");
            cluster.abort(&all[1]).await;
            cluster.abort(&all[0]).await;
        })
        .await;
        holder.assert_lost().await;
        assert_eq!(cluster.read("SELECT sum(n) FROM a").await, json!([[2]]));
        log_out();
    });
}

#[test]
#[ignore = "slow"]
fn status_names_a_transaction_that_blocks_others() {
    long_scenario(async |cluster| {
        let mut holder = cluster.open(1, "BEGIN IMMEDIATE; UPDATE a SET n = 1").await;
        join(cluster.open(1, "PRAGMA busy_timeout = 90000; DELETE FROM a"), async {
            holder.stay_active(10).await;
            assert_eq!(cluster.alarm().await, Value::Null);
            holder.stay_active(25).await;
            assert_eq!(cluster.alarm().await, "transaction_blocking");
            holder.run("COMMIT").await;
        })
        .await;
        assert_eq!(cluster.alarm().await, Value::Null);
    });
}

#[test]
#[ignore = "slow"]
fn forgotten_transactions_make_room() {
    scenario(async |cluster| {
        let token = require_logins(cluster).await;
        let app = || {
            let mut client = Stream::new(cluster, 0);
            (client.token, client.node) = (Some(token.clone()), Some(2));
            client
        };
        let (mut admin, mut oldest) = (cluster.open(2, "BEGIN; SELECT * FROM a").await, app());
        oldest.run("BEGIN").await;
        for _ in 0..40 {
            join_all((0..25).map(async |_| app().execute("BEGIN").await)).await;
        }
        app().assert_fails("BEGIN", BUSY).await;
        cluster.open(2, "BEGIN IMMEDIATE; UPDATE a SET n = 1").await;
        oldest.assert_fails("SELECT 1", LOST).await;
        pass(10_000).await;
        app().run("BEGIN; SELECT * FROM a").await;
        admin.run("SELECT * FROM b; COMMIT").await;
        assert_eq!(cluster.alarm().await, "pool_full");
        assert_eq!(cluster.succeed("GET", LIST, Value::Null).await["nodes"][1]["filled_by"], "app");
        log_out();
    });
}
