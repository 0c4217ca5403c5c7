//! Requests that a proxy repeats: what each form gets in either order of its attempts, and keys that cannot be trusted.

use ddb_model::{AttemptKey, Thresholds};
use serde_json::{Value, json};

use super::failures::require_logins;
use super::scenario::{Cluster, PROMPT, pass, scenario, timed};
use crate::http::log_out;
use crate::workload::attempts::{
    Form, Round, StepOutcome, create_ledger, execute, first_attempt, new_key, outcomes, pipeline, repetition,
};
use crate::workload::hrana::{BUSY, LOST, UNKNOWN};
use crate::workload::{Request, Response, Transport};
use crate::world::name;

/// The scenarios for the search for mutants.
#[cfg(debug_assertions)]
pub(crate) const ALL: [fn(); 5] = [
    each_form_takes_effect_once_in_either_order,
    a_second_repetition_runs_nothing,
    a_repetition_has_lost_its_transaction_although_the_host_lives,
    a_key_out_of_time_neither_commits_nor_fences,
    a_forgotten_fence_holds_when_the_clocks_go_back,
];

pub(super) const LEDGER: &str = "ledger";
const INCREMENT: &str = "UPDATE a SET n = n + 1 WHERE id = 1";
const MINUTE_MS: i64 = 60_000;

/// `ok`, or the code of each statement.
fn codes(steps: &[StepOutcome]) -> Vec<&str> {
    steps.iter().flatten().map(|step| step.as_ref().map_or_else(String::as_str, |_| "ok")).collect()
}

pub(super) fn statements(texts: &[&str]) -> Request {
    pipeline(&Value::Null, texts.iter().copied().map(execute))
}

impl Cluster {
    pub(super) async fn answer(&self, node: u64, request: &Request) -> Response {
        let response = self.send(node, request).await.unwrap_or_else(|_| panic!("no answer to {request}"));
        assert!(response.is_ok(), "{request}: {response}");
        response
    }

    pub(super) async fn assert_codes(&self, node: u64, request: &Request, expected: &[&str]) {
        let response = self.answer(node, request).await;
        assert_eq!(codes(&outcomes(&response)), expected, "{request}: {response}");
    }

    pub(super) async fn key(&self, secret: u64) -> AttemptKey {
        new_key(self, 1, secret).await.unwrap()
    }

    pub(super) async fn round(&self, host: u64, form: Form, number: u64) -> Round {
        Round::new(self, host, LEDGER, form, number).await.unwrap().expect("no transaction was begun")
    }

    /// Sends each form through two nodes, with the first attempt before and after its repetition.
    pub(super) async fn check_both_orders(&self, host: u64, first: u64, second: u64) {
        for (number, form) in (1_000 * (100 * host + 10 * first + second)..).step_by(2).zip(Form::ALL) {
            let round = self.round(host, form, number).await;
            self.answer(first, &round.first_attempt()).await;
            let repeated = self.answer(second, &round.repetition()).await;
            assert_eq!(round.check(self, &repeated).await, Ok(true), "{form:?}");

            let round = self.round(host, form, number + 1).await;
            let repeated = self.answer(second, &round.repetition()).await;
            self.answer(first, &round.first_attempt()).await;
            let needs_transaction = matches!(form, Form::Commit | Form::LastWrite);
            assert_eq!(round.check(self, &repeated).await, Ok(!needs_transaction), "{form:?}");
        }
    }

    async fn counter(&self) -> Value {
        self.read("SELECT n FROM a WHERE id = 1").await[0][0].take()
    }

    async fn set_clocks(&self, ahead_ms: i64) {
        self.cause(move |scene| (1..=3).for_each(|node| scene.set_clock(node, ahead_ms))).await;
    }
}

#[test]
fn each_form_takes_effect_once_in_either_order() {
    scenario(async |cluster| {
        cluster.write(&create_ledger(LEDGER)).await;
        cluster.check_both_orders(3, 2, 1).await;
    });
}

#[test]
#[ignore = "slow"]
fn large_transactions_take_effect_once() {
    Thresholds { script_rows: 1, ..Thresholds::NONE }.install();
    scenario(async |cluster| {
        cluster.write(&create_ledger(LEDGER)).await;
        cluster.check_both_orders(1, 1, 2).await;
        let request = statements(&["UPDATE a SET n = n + 1 RETURNING n"]);
        let [committed, fenced] = [cluster.key(1).await, cluster.key(2).await];
        cluster.assert_codes(1, &first_attempt(&request, committed), &["ok"]).await;
        cluster.assert_codes(2, &repetition(&request, committed), &["ok"]).await;
        cluster.assert_codes(2, &repetition(&request, fenced), &["ok"]).await;
        cluster.assert_codes(1, &first_attempt(&request, fenced), &[BUSY]).await;
        assert_eq!(cluster.counter().await, 2);
    });
}

#[test]
fn a_repetition_gets_the_row_that_its_queue_has_given() {
    scenario(async |cluster| {
        let take = "UPDATE a SET n = 1 WHERE id = (SELECT id FROM a WHERE n = 0 ORDER BY id LIMIT 1) RETURNING id";
        let request = statements(&[take]);
        let keys = [cluster.key(1).await, cluster.key(2).await];
        let [one, other] = keys.map(|key| first_attempt(&request, key));
        let taken = tokio::join!(cluster.answer(2, &one), cluster.answer(3, &other));
        let rows = |response: &Response| response.json["results"][0]["response"]["result"]["rows"].clone();
        assert_ne!(rows(&taken.0), rows(&taken.1));
        for (key, first) in keys.into_iter().zip([taken.0, taken.1]) {
            assert_eq!(rows(&cluster.answer(1, &repetition(&request, key)).await), rows(&first));
        }
    });
}

#[test]
fn a_replayed_write_leaves_its_counts_in_the_connection() {
    scenario(async |cluster| {
        let (request, key) = (statements(&["INSERT INTO a VALUES (7, 0), (8, 0)"]), cluster.key(1).await);
        cluster.answer(1, &first_attempt(&request, key)).await;
        let mut client = cluster.open(2, "SELECT 1").await;
        client.baton = cluster.answer(2, &repetition(&request, key)).await.json["baton"].take();
        assert_eq!(client.run("SELECT changes(), total_changes(), last_insert_rowid()").await, json!([[2, 2, 8]]));
    });
}

#[test]
fn results_that_are_not_kept_give_an_unknown_outcome() {
    scenario(async |cluster| {
        let large = format!("{INCREMENT} RETURNING zeroblob(300000)");
        for (secret, text) in (1..).zip([&large, "CREATE INDEX by_n ON a (n)"]) {
            let (request, key) = (statements(&[text]), cluster.key(secret).await);
            cluster.assert_codes(1, &first_attempt(&request, key), &["ok"]).await;
            cluster.assert_codes(2, &repetition(&request, key), &[UNKNOWN]).await;
        }
        assert_eq!(cluster.counter().await, 1);
    });
}

#[test]
fn a_batch_with_an_unknown_outcome_has_one_error() {
    scenario(async |cluster| {
        let steps = [INCREMENT; 3].map(|text| json!({"stmt": {"sql": text}}));
        let request = pipeline(&Value::Null, [json!({"type": "batch", "batch": {"steps": steps}})]);
        let key = cluster.key(1).await;
        cluster.assert_codes(1, &first_attempt(&request, key), &["ok"; 3]).await;
        cluster.assert_codes(2, &repetition(&request, key), &[UNKNOWN]).await;
        assert_eq!(cluster.counter().await, 3);
    });
}

#[test]
fn a_script_that_is_one_commit_is_answered() {
    scenario(async |cluster| {
        let scripts = [
            ("SELECT 1".into(), format!("{INCREMENT};\n")),
            ("SELECT 1".into(), format!("BEGIN; UPDATE b SET n = 1; {INCREMENT}; COMMIT;")),
            (format!("BEGIN IMMEDIATE; {INCREMENT}"), "COMMIT".into()),
        ];
        for (count, (opening, script)) in (1..).zip(scripts) {
            let client = cluster.open(1, &opening).await;
            let request = pipeline(&client.baton, [json!({"type": "sequence", "sql": script})]);
            let key = cluster.key(count).await;
            cluster.assert_codes(1, &first_attempt(&request, key), &[]).await;
            cluster.assert_codes(2, &repetition(&request, key), &[]).await;
            assert_eq!(cluster.counter().await, count);
        }
    });
}

#[test]
fn a_transaction_with_savepoints_is_answered_unless_one_has_failed() {
    scenario(async |cluster| {
        let (defer, returning) = ("PRAGMA defer_foreign_keys = ON", format!("{INCREMENT} RETURNING n"));
        let texts = ["BEGIN", defer, "SAVEPOINT s", &returning, "ROLLBACK TO s", &returning, "RELEASE s", "COMMIT"];
        let (request, key) = (statements(&texts), cluster.key(1).await);
        let results = async |node, request| {
            let steps = outcomes(&cluster.answer(node, &request).await).into_iter().map(|step| step.unwrap().unwrap());
            Vec::from_iter(steps.map(|step| json!([step["cols"], step["rows"], step["affected_row_count"]])))
        };
        assert_eq!(results(1, first_attempt(&request, key)).await, results(2, repetition(&request, key)).await);
        assert_eq!(cluster.counter().await, 1);

        let (request, key) = (statements(&["BEGIN", "RELEASE missing", INCREMENT, "COMMIT"]), cluster.key(2).await);
        cluster.answer(1, &first_attempt(&request, key)).await;
        cluster.assert_codes(2, &repetition(&request, key), &[UNKNOWN; 4]).await;
        assert_eq!(cluster.counter().await, 2);
    });
}

#[test]
fn a_second_repetition_runs_nothing() {
    scenario(async |cluster| {
        let repeated = repetition(&statements(&[INCREMENT]), cluster.key(1).await);
        cluster.assert_codes(2, &repeated, &["ok"]).await;
        cluster.assert_codes(3, &repeated, &[UNKNOWN]).await;
        assert_eq!(cluster.counter().await, 1);
    });
}

#[test]
fn a_repetition_has_lost_its_transaction_although_the_host_lives() {
    scenario(async |cluster| {
        let mut client = cluster.open(1, "BEGIN IMMEDIATE; UPDATE b SET n = 1").await;
        let (request, key) = (pipeline(&client.baton, [execute(INCREMENT)]), cluster.key(1).await);
        let repeated = cluster.answer(2, &repetition(&request, key)).await;
        assert_eq!(codes(&outcomes(&repeated)), [LOST]);
        client.baton = repeated.json["baton"].clone();
        assert!(timed(cluster.write("UPDATE b SET n = 2")).await < PROMPT, "its lock is free");
        client.assert_lost().await;
    });
}

#[test]
fn a_repetition_does_not_wait_for_a_frozen_host() {
    scenario(async |cluster| {
        let client = cluster.open(3, &format!("BEGIN IMMEDIATE; {INCREMENT}")).await;
        let (commit, key) = (pipeline(&client.baton, [execute("COMMIT")]), cluster.key(1).await);
        [1, 2].into_iter().for_each(|other| turmoil::hold(name(3), name(other)));
        assert!(timed(cluster.assert_codes(1, &repetition(&commit, key), &[LOST])).await < PROMPT);
        [1, 2].into_iter().for_each(|other| turmoil::release(name(3), name(other)));
        cluster.answer(3, &first_attempt(&commit, key)).await;
        assert_eq!(cluster.counter().await, 0);
    });
}

#[test]
fn the_beginning_of_a_transaction_is_repeated() {
    scenario(async |cluster| {
        let (request, key) = (statements(&["BEGIN", "SELECT * FROM a"]), cluster.key(1).await);
        cluster.answer(1, &first_attempt(&request, key)).await;
        let mut client = cluster.open(2, "SELECT 1").await;
        client.baton = cluster.answer(2, &repetition(&request, key)).await.json["baton"].take();
        client.run(&format!("{INCREMENT}; COMMIT")).await;
        assert_eq!(cluster.counter().await, 1);
    });
}

#[test]
fn a_key_out_of_time_neither_commits_nor_fences() {
    scenario(async |cluster| {
        let (request, now) = (statements(&[INCREMENT]), cluster.key(0).await.at_ms());
        for offset in [-9 * MINUTE_MS - 1_000, MINUTE_MS + 5_000] {
            let key = AttemptKey::new(now.saturating_add_signed(offset), 1);
            cluster.assert_codes(1, &first_attempt(&request, key), &[BUSY]).await;
            cluster.assert_codes(2, &repetition(&request, key), &[UNKNOWN]).await;
            cluster.assert_codes(2, &repetition(&statements(&["SELECT * FROM a"]), key), &["ok"]).await;
        }
        assert_eq!(cluster.counter().await, 0);
    });
}

#[test]
fn a_forgotten_fence_holds_when_the_clocks_go_back() {
    scenario(async |cluster| {
        let (request, key) = (statements(&[INCREMENT]), cluster.key(1).await);
        cluster.assert_codes(2, &repetition(&request, key), &["ok"]).await;
        cluster.set_clocks(11 * MINUTE_MS).await;
        // This removes the fence.
        cluster.assert_codes(1, &first_attempt(&request, cluster.key(2).await), &["ok"]).await;
        cluster.assert_codes(1, &first_attempt(&request, key), &[BUSY]).await;
        cluster.set_clocks(5 * MINUTE_MS).await;
        cluster.assert_codes(1, &first_attempt(&request, key), &[BUSY]).await;
        cluster.assert_codes(1, &first_attempt(&request, cluster.key(3).await), &["ok"]).await;
        assert_eq!(cluster.counter().await, 3);
    });
}

#[test]
fn a_request_outlives_its_key_once_it_has_committed() {
    scenario(async |cluster| {
        let mut holder = cluster.open(1, "BEGIN IMMEDIATE; UPDATE b SET n = 1").await;
        let request = first_attempt(&statements(&[INCREMENT, "DELETE FROM b"]), cluster.key(1).await);
        tokio::join!(cluster.assert_codes(2, &request, &["ok", "ok"]), async {
            pass(200).await;
            cluster.set_clocks(11 * MINUTE_MS).await;
            cluster.assert_codes(1, &first_attempt(&statements(&[INCREMENT]), cluster.key(2).await), &["ok"]).await;
            holder.run("ROLLBACK").await;
        });
    });
}

#[test]
fn a_node_that_stops_asks_for_a_repetition() {
    scenario(async |cluster| {
        let (sender, receiver) = std::sync::mpsc::channel();
        cluster.cause(move |scene| sender.send(scene.shared.with(2, |node| node.group.clone())).unwrap()).await;
        receiver.recv().unwrap().unwrap().retire().await;
        let (request, key) = (statements(&[INCREMENT]), cluster.key(1).await);
        cluster.assert_codes(2, &request, &[BUSY]).await;
        assert_eq!(cluster.send(2, &first_attempt(&request, key)).await.unwrap().status, 502);
        cluster.assert_codes(1, &repetition(&request, key), &["ok"]).await;
        assert_eq!(cluster.counter().await, 1);
    });
}

#[test]
fn a_long_batch_keeps_the_results_of_its_repeated_steps() {
    scenario(async |cluster| {
        let mut texts = vec!["BEGIN IMMEDIATE", "CREATE TABLE c (n INT)"];
        texts.extend(["INSERT INTO c VALUES (1)"; 12].into_iter().chain(["COMMIT"]));
        let steps: Vec<Value> = texts.iter().map(|sql| json!({"stmt": {"sql": sql}})).collect();
        let request = pipeline(&Value::Null, [json!({"type": "batch", "batch": {"steps": steps}})]);
        let key = cluster.key(1).await;
        let counts = |response: Response| -> Vec<[Value; 2]> {
            let results = outcomes(&response).into_iter().map(|step| step.unwrap().unwrap());
            results.map(|result| ["affected_row_count", "last_insert_rowid"].map(|name| result[name].clone())).collect()
        };
        let first = counts(cluster.answer(1, &first_attempt(&request, key)).await);
        assert_eq!(first[13], [json!(1), json!("12")]);
        assert_eq!(counts(cluster.answer(2, &repetition(&request, key)).await), first);
    });
}

#[test]
fn only_its_user_gets_a_stored_answer() {
    scenario(async |cluster| {
        let token = require_logins(cluster).await;
        let (request, key) = (statements(&["UPDATE b SET n = 7 RETURNING n"]), cluster.key(1).await);
        cluster.assert_codes(1, &first_attempt(&request, key), &["ok"]).await;
        let foreign = repetition(&request, key).header("authorization", format!("Bearer {token}"));
        cluster.assert_codes(2, &foreign, &[UNKNOWN]).await;
        cluster.assert_codes(2, &repetition(&request, key), &["ok"]).await;
        log_out();
    });
}
