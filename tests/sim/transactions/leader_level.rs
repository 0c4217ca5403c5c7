//! Reads at the level `leader`: what they see, when they skip the round, and for how long a leader that is cut off
//! answers them.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::timeout;

use super::revocations::each_link;
use super::scenario::{Cluster, pass, scenario, timed};
use crate::workload::{Request, Response, Transport as _};
use crate::world::name;

const LEASE_MS: u64 = 50;

fn select() -> Request {
    Request::new("POST", "/v1/sql?level=leader").json(json!({"query": "SELECT n FROM a WHERE id = 1"}))
}

fn pipeline(prefix: &str, statements: &[&str]) -> Request {
    let requests = Value::from_iter(statements.iter().map(|sql| json!({"type": "execute", "stmt": {"sql": sql}})));
    Request::new("POST", format!("{prefix}/v2/pipeline")).json(json!({"requests": requests}))
}

async fn read(cluster: &Cluster, node: u64) -> Value {
    let response = cluster.send(node, &select()).await.unwrap();
    assert!(response.is_ok(), "{response}");
    response.json["rows"][0][0].clone()
}

/// Gives node 1 a new lease, and cuts it off.
async fn cut_off_leader(cluster: &Cluster) {
    pass(LEASE_MS).await;
    read(cluster, 1).await;
    each_link(1, turmoil::hold);
}

/// Whether node 1 answers without waiting for its peers.
async fn answers(cluster: &Cluster, request: &Request) -> bool {
    let response = timeout(Duration::from_millis(LEASE_MS), cluster.send(1, request)).await;
    let has_error = |response: &Response| response.json["results"].to_string().contains("\"error\"");
    matches!(response, Ok(Ok(response)) if response.is_ok() && !has_error(&response))
}

#[test]
pub(crate) fn a_leader_that_is_cut_off_answers_only_during_its_lease() {
    scenario(async |cluster| {
        cut_off_leader(cluster).await;
        assert_eq!(read(cluster, 1).await, 0);
        pass(LEASE_MS).await;
        assert!(!answers(cluster, &select()).await, "a read was answered after the lease");
        cluster.write("UPDATE a SET n = 1").await;
        assert_eq!(cluster.send(1, &select()).await.unwrap().code(), "no_leader");
        each_link(1, turmoil::release);
        assert_eq!(cluster.retry(1, &select()).await.unwrap().json["rows"], json!([[1]]));
    });
}

#[test]
#[ignore = "slow"]
fn only_reads_outside_transactions_skip_the_round() {
    scenario(async |cluster| {
        for (request, skips) in [
            (select(), true),
            (Request::new("GET", "/v1/tables/a/rows/1?level=leader"), true),
            (Request::new("GET", "/v1/tables/a/rows?level=leader"), true),
            (Request::new("GET", "/v1/tables?level=leader"), true),
            (pipeline("/level/leader", &["SELECT * FROM a"]), true),
            (Request::new("GET", "/v1/tables/a/rows/1"), false),
            (Request::new("GET", "/v1/backup?level=leader"), false),
            (pipeline("", &["SELECT * FROM a"]), false),
            (pipeline("/level/leader", &["BEGIN", "SELECT * FROM a", "COMMIT"]), false),
            (pipeline("/level/leader", &["UPDATE a SET n = 1 WHERE id = 99"]), false),
        ] {
            cut_off_leader(cluster).await;
            assert_eq!(answers(cluster, &request).await, skips, "{request}");
            each_link(1, turmoil::release);
            assert!(cluster.send(1, &request).await.unwrap().is_ok(), "{request}");
            pass(1_000).await;
        }
    });
}

#[test]
fn a_step_of_the_wall_clock_ends_the_lease() {
    scenario(async |cluster| {
        for ahead_ms in [1_000, 0] {
            cut_off_leader(cluster).await;
            cluster.cause(move |scene| scene.set_clock(1, ahead_ms)).await;
            assert!(!answers(cluster, &select()).await, "{ahead_ms}");
            each_link(1, turmoil::release);
        }
    });
}

#[test]
fn a_read_sees_every_acknowledged_write_through_any_node() {
    scenario(async |cluster| {
        for n in 0..27_u64 {
            let update = json!({"query": format!("UPDATE a SET n = {n}"), "write": true});
            assert!(cluster.send(n % 3 + 1, &Request::new("POST", "/v1/sql").json(update)).await.unwrap().is_ok());
            assert_eq!(read(cluster, n / 3 % 3 + 1).await, n);
        }
    });
}

#[test]
fn steady_reads_never_wait_for_a_round() {
    scenario(async |cluster| {
        const DELAY: Duration = Duration::from_millis(4);
        cluster
            .cause(|scene| {
                scene.pairs().into_iter().for_each(|(a, b)| scene.sim.set_link_latency(name(a), name(b), DELAY));
                (1..=3).for_each(|node| scene.sim.set_link_latency("scenario", name(node), Duration::ZERO));
            })
            .await;
        pass(LEASE_MS).await;
        let with_round = timed(read(cluster, 1)).await;
        for _ in 0..100 {
            let took = timed(read(cluster, 1)).await;
            assert!(took < with_round, "{took} ms, and {with_round} ms with a round");
        }
    });
}
