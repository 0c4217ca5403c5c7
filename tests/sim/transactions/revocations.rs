//! Changes of access while the node of an open transaction has a lease, and may be cut off.

use futures::future::select;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use super::failures::require_logins;
use super::scenario::{Cluster, pass, run_in, scenario, timed};
use crate::http::log_out;
use crate::workload::hrana::Stream;
use crate::workload::{Request, Transport as _};
use crate::world::{address, name};

pub(super) fn each_link(node: u64, act: fn(String, String)) {
    (1..=3).filter(|other| *other != node).for_each(|other| act(name(node), name(other)));
}

async fn change(cluster: &Cluster, node: u64, verb: &str) {
    let response =
        cluster.retry(node, &Request::new("PATCH", "/v1/users/app").json(json!({verb: ["read:b"]}))).await.unwrap();
    // A repeated revocation is refused.
    assert!(response.is_ok() || response.code() == "bad_right", "{response}");
}

#[test]
#[ignore = "slow"]
pub(crate) fn acknowledged_revocation_holds_behind_a_partition() {
    scenario(async |cluster| {
        let (token, mut rng) = (require_logins(cluster).await, StdRng::seed_from_u64(1));
        for round in 0..12 {
            let (mut reader, host) = (Stream::new(cluster, 0), 3 - round % 3);
            (reader.token, reader.node) = (Some(token.clone()), Some(host));
            reader.run("BEGIN; SELECT * FROM b; PRAGMA busy_timeout = 0").await;
            pass(rng.random_range(0..200)).await;
            each_link(host, turmoil::hold);
            let clock = rng.random_range(-300..=0);
            cluster.cause(move |scene| scene.set_clock(host, clock)).await;
            if rng.random() {
                // The client gives up, so the next attempt changes nothing.
                select(Box::pin(change(cluster, host % 3 + 1, "revoke")), Box::pin(pass(80))).await;
            }
            change(cluster, host % 3 + 1, "revoke").await;
            assert!(reader.execute("SELECT * FROM b").await.is_err(), "{}", reader.report("a revoked right was used"));
            each_link(host, turmoil::release);
            change(cluster, host, "grant").await;
        }
        log_out();
    });
}

#[test]
fn a_revoked_login_loses_the_write_lock_at_once() {
    scenario(async |cluster| {
        let mut holder = Stream::new(cluster, 0);
        holder.token = Some(require_logins(cluster).await);
        holder.run("BEGIN IMMEDIATE; UPDATE a SET n = 1").await;
        cluster.succeed("DELETE", "/v1/users/app", Value::Null).await;
        assert!(timed(cluster.open(1, "BEGIN IMMEDIATE; UPDATE a SET n = 2; COMMIT")).await < 1_000);
        log_out();
    });
}

#[test]
fn grant_holds_on_a_node_that_has_not_applied_it() {
    scenario(async |cluster| {
        let mut reader = Stream::new(cluster, 0);
        (reader.token, reader.node) = (Some(require_logins(cluster).await), Some(2));
        change(cluster, 1, "revoke").await;
        reader.run("BEGIN; SELECT * FROM a").await;
        each_link(2, turmoil::hold);
        change(cluster, 1, "grant").await;
        let heal = async {
            pass(100).await;
            each_link(2, turmoil::release)
        };
        assert_eq!(futures::future::join(reader.run("SELECT count(*) FROM b"), heal).await.0, json!([[2]]));
        log_out();
    });
}

#[test]
fn turning_logins_on_holds_behind_a_partition() {
    scenario(async |cluster| {
        let mut reader = cluster.open(2, "BEGIN; SELECT * FROM b; PRAGMA busy_timeout = 0").await;
        reader.node = Some(2);
        each_link(2, turmoil::hold);
        require_logins(cluster).await;
        log_out();
        assert!(reader.execute("SELECT * FROM b").await.is_err(), "{}", reader.report("a read needed no login"));
        each_link(2, turmoil::release);
    });
}

#[test]
#[ignore = "slow"]
fn revocation_waits_for_leases_in_other_shards() {
    let links = |act: fn(String, String)| (1..6).for_each(|other| act(name(6), name(other)));
    crate::scene::play(6, |scene| {
        scene.shared.shard_size.set(Some(3));
        crate::shards::succeed(scene, 1, "POST", "/v1/shards", json!({"id": 1, "address": address(4)}));
        run_in(scene, async move |cluster| {
            super::shards::move_table(cluster, "b", 1).await;
            let mut reader = Stream::new(cluster, 0);
            (reader.token, reader.node) = (Some(require_logins(cluster).await), Some(6));
            reader.run("BEGIN; SELECT * FROM b; PRAGMA busy_timeout = 0").await;
            links(turmoil::hold);
            reader.run("SELECT * FROM b").await;
            change(cluster, 1, "revoke").await;
            assert!(reader.execute("SELECT * FROM b").await.is_err(), "{}", reader.report("a revoked right was used"));
            links(turmoil::release);
            log_out();
        });
    });
}
