//! The laws of `ddb cancel` and `ddb statements`: what was cancelled is never committed, and each statement counts once.

use futures::future::join;
use serde_json::{Value, json};

use super::failures::require_logins;
use super::scenario::{Cluster, pass, scenario};
use super::shards::sharded_scenario;
use crate::http::log_out;
use crate::workload::hrana::LOST;
use crate::workload::{Request, Transport as _};

const INTERRUPT: &str = "SQLITE_INTERRUPT";
const INCREMENT: &str = "UPDATE a SET n = n + 1 WHERE id = 1";

impl Cluster {
    async fn activity(&self) -> Vec<Value> {
        serde_json::from_value(self.succeed("GET", "/v1/activity", Value::Null).await["activity"].take()).unwrap()
    }

    /// Whether it was cancelled.
    async fn cancel(&self, row: &Value) -> bool {
        let request = Request::new("DELETE", format!("/v1/activity/{}", row["id"].as_str().unwrap()));
        self.send(3, &request).await.unwrap().is_ok()
    }

    /// The calls, errors and rows of a text.
    async fn totals(&self, sql: &str) -> Value {
        let all = self.succeed("GET", "/v1/statements?limit=100", Value::Null).await["statements"].take();
        let row = all.as_array().unwrap().iter().find(|row| row["sql"] == sql).unwrap_or_else(|| panic!("{all}"));
        json!(["calls", "errors", "rows"].map(|field| &row[field]))
    }
}

/// Each write waits for a lock, and is cancelled at another moment around the release of that.
#[test]
#[ignore = "slow"]
pub(crate) fn a_write_is_either_cancelled_or_committed() {
    scenario(async |cluster| {
        let (mut committed, mut cancelled) = (0, 0);
        for delay in 0..40 {
            let mut holder = cluster.open(1, "BEGIN IMMEDIATE; UPDATE a SET n = 0 WHERE id = 2").await;
            let mut writer = cluster.open(2, "SELECT 1").await;
            (holder.node, writer.node) = (Some(1), Some(2));
            let write = async {
                match delay % 2 {
                    0 => writer.execute(INCREMENT).await.map(drop),
                    _ => writer.batch(&["BEGIN", INCREMENT, "COMMIT"].map(String::from)).await.map(drop),
                }
            };
            let (result, is_cancelled) = join(write, async {
                pass(150).await;
                let rows = cluster.activity().await;
                assert_eq!(
                    json!([&rows[0]["state"], &rows[0]["waiters"], &rows[1]["state"]]),
                    json!(["idle", 1, "waiting"])
                );
                let release = async {
                    pass(10).await;
                    holder.run("ROLLBACK").await
                };
                let cancel = async {
                    pass(delay).await;
                    cluster.cancel(&rows[1]).await
                };
                join(release, cancel).await.1
            })
            .await;
            assert_eq!(
                result.err().map(|error| error.code),
                is_cancelled.then(|| INTERRUPT.into()),
                "after {delay} ms"
            );
            *(if is_cancelled { &mut cancelled } else { &mut committed }) += 1;
            pass(50).await;
            assert_eq!(cluster.read("SELECT n FROM a WHERE id = 1").await, json!([[committed]]), "after {delay} ms");
        }
        assert!(committed > 0 && cancelled > 0, "{committed} were committed");
        assert_eq!(cluster.totals("UPDATE a SET n = n + ? WHERE id = ?").await, json!([40, cancelled, committed]));
    });
}

#[test]
fn a_transaction_is_one_row_with_its_statement_on_any_node() {
    scenario(async |cluster| {
        let mut holder = cluster.open(1, "BEGIN IMMEDIATE").await;
        holder.node = Some(3);
        holder.run("UPDATE a SET n = 5 WHERE n < 7").await;
        let mut waiter = cluster.open(2, "BEGIN").await;
        waiter.node = Some(3);
        join(waiter.assert_fails("DELETE FROM b", LOST), async {
            pass(500).await;
            let rows = cluster.activity().await;
            let fields = |row: &Value| json!(["node", "state", "sql", "lock"].map(|field| &row[field]));
            let expected = [
                json!([1, "idle", "UPDATE a SET n = ? WHERE n < ?", "held"]),
                json!([2, "waiting", "DELETE FROM b", "waiting"]),
            ];
            assert_eq!(Vec::from_iter(rows.iter().map(fields)), expected);
            assert!(cluster.cancel(&rows[1]).await && !cluster.cancel(&rows[1]).await);
        })
        .await;
        holder.run("COMMIT").await;
        assert_eq!(cluster.totals("UPDATE a SET n = ? WHERE n < ?").await, json!([1, 0, 2]));
        assert_eq!(cluster.totals("DELETE FROM b").await, json!([1, 1, 0]));
    });
}

#[test]
fn a_statement_counts_once_whichever_shard_runs_it() {
    sharded_scenario(async |cluster| {
        for node in 1..=3 {
            cluster.open(node, "UPDATE b SET n = n + 1; BEGIN; UPDATE b SET n = n + 1; COMMIT").await;
            // The first is sent on by a call, and the second as a whole request.
            for query in ["UPDATE b SET n = n + 1", "UPDATE b SET n = n + 1 RETURNING id"] {
                let request = Request::new("POST", "/v1/sql").json(json!({"query": query, "write": true}));
                assert!(cluster.send(node, &request).await.unwrap().is_ok());
            }
        }
        assert_eq!(cluster.totals("UPDATE b SET n = n + ?").await, json!([9, 0, 18]));
        assert_eq!(cluster.totals("UPDATE b SET n = n + ? RETURNING id").await, json!([3, 0, 6]));
    });
}

#[test]
#[ignore = "slow"]
fn a_token_in_use_raises_an_alarm_in_the_last_quarter_of_its_life() {
    scenario(async |cluster| {
        require_logins(cluster).await;
        let body = json!({"name": "brief", "user": "app", "rights": ["as:app"], "expires": "20s"});
        let token = cluster.succeed("POST", "/v1/tokens", body).await["token"].as_str().map(String::from);
        let alarm = async || cluster.succeed("GET", "/v1/status", Value::Null).await["alarms"][0]["code"].clone();
        let mut client = cluster.open(2, "SELECT 1").await;
        (client.token, client.baton) = (token, Value::Null);
        client.run("SELECT 1").await;
        pass(15_500).await;
        assert_eq!(alarm().await, Value::Null);
        client.run("SELECT 1").await;
        pass(2_000).await;
        assert_eq!(alarm().await, "token_expires");
        pass(5_000).await;
        assert_eq!(alarm().await, Value::Null);
        log_out();
    });
}
