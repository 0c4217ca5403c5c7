//! Requests that a proxy repeats in a cluster of three shards with one node each, also while shards come and go.

use serde_json::{Value, json};

use super::attempts::{LEDGER, statements};
use super::scenario::{Cluster, run_in};
use super::shards::move_table;
use crate::scene::play_seed;
use crate::shard_commands::with_hashed_table;
use crate::shards::succeed;
use crate::workload::attempts::{Form, create_ledger, first_attempt, repetition};
use crate::workload::hrana::{BUSY, UNKNOWN};
use crate::world::address;

/// The scenarios for the search for mutants.
#[cfg(debug_assertions)]
pub(crate) const ALL: [fn(); 4] = [
    each_form_takes_effect_once_in_another_shard,
    the_schema_of_a_hashed_table_changes_once,
    a_fence_moves_into_a_new_shard,
    a_claim_outlives_its_shard,
];

fn with_ledger_in_shard_1(steps: impl AsyncFnOnce(&Cluster) + 'static) {
    with_hashed_table(|scene| {
        run_in(scene, async |cluster| {
            cluster.write(&create_ledger(LEDGER)).await;
            move_table(cluster, LEDGER, 1).await;
            steps(cluster).await;
        });
    });
}

#[test]
#[ignore = "slow"]
fn each_form_takes_effect_once_in_another_shard() {
    with_ledger_in_shard_1(async |cluster| {
        cluster.check_both_orders(1, 3, 1).await;
        cluster.check_both_orders(2, 2, 3).await;
    });
}

#[test]
fn a_row_of_a_hashed_table_is_inserted_once() {
    with_ledger_in_shard_1(async |cluster| {
        for n in 1..=6 {
            let request = statements(&[&format!("INSERT INTO t (n) VALUES ({n}) RETURNING id")]);
            let key = cluster.key(n).await;
            let mut attempts = [first_attempt(&request, key), repetition(&request, key)];
            attempts.rotate_left(n as usize % 2);
            cluster.assert_codes(n % 3 + 1, &attempts[0], &["ok"]).await;
            cluster.assert_codes((n + 1) % 3 + 1, &attempts[1], &[["ok", BUSY][n as usize % 2]]).await;
            let page = cluster.succeed("GET", &format!("/v1/tables/t/rows?filter=n%3D{n}"), Value::Null).await;
            assert_eq!(page["rows"].as_array().unwrap().len(), 1);
        }
    });
}

#[test]
fn the_schema_of_a_hashed_table_changes_once() {
    with_ledger_in_shard_1(async |cluster| {
        let (add, key) = (statements(&["ALTER TABLE t ADD COLUMN m INT"]), cluster.key(1).await);
        cluster.assert_codes(1, &first_attempt(&add, key), &["ok"]).await;
        cluster.assert_codes(3, &repetition(&add, key), &[UNKNOWN]).await;

        let (remove, key) = (statements(&["ALTER TABLE t DROP COLUMN m"]), cluster.key(2).await);
        cluster.assert_codes(3, &repetition(&remove, key), &["ok"]).await;
        cluster.assert_codes(1, &add, &["ok"]).await;
        cluster.assert_codes(2, &first_attempt(&remove, key), &[BUSY]).await;
    });
}

#[test]
fn a_fence_moves_into_a_new_shard() {
    play_seed(1, 3, |scene| {
        scene.shared.shard_size.set(Some(1));
        succeed(scene, 1, "POST", "/v1/shards", json!({"id": 2, "address": address(3)}));
        run_in(scene, async |cluster| {
            cluster.write(&create_ledger(LEDGER)).await;
            let round = cluster.round(1, Form::Write, 1).await;
            let repeated = cluster.answer(1, &round.repetition()).await;
            cluster.succeed("POST", "/v1/shards", json!({"id": 1, "address": address(2)})).await;
            move_table(cluster, LEDGER, 1).await;
            cluster.assert_codes(3, &round.first_attempt(), &[BUSY]).await;
            assert_eq!(round.check(cluster, &repeated).await, Ok(true));
        });
    });
}

#[test]
fn a_claim_outlives_its_shard() {
    with_ledger_in_shard_1(async |cluster| {
        move_table(cluster, "t", 0).await;
        let round = cluster.round(1, Form::Write, 1).await;
        cluster.assert_codes(1, &round.first_attempt(), &["ok"]).await;
        move_table(cluster, LEDGER, 0).await;
        cluster.succeed("DELETE", "/v1/shards/1?yes=true", Value::Null).await;
        cluster.assert_codes(3, &round.repetition(), &[UNKNOWN]).await;
    });
}
