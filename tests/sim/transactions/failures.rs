//! Transactions that lose their node, their lease or their rights, and commits whose answers are lost.

use ddb_model::Thresholds;
use ddb_protocol::digest_text;
use ddb_secrets::{digest_of, new_token};
use futures::future::join;
use serde_json::{Value, json};

use super::scenario::{Cluster, PROMPT, pass, run_in, scenario, timed};
use crate::http::{log_in, log_out};
use crate::scene::play;
use crate::workload::hrana::{BUSY, CONSTRAINT, Ending, LOST, Stream};
use crate::world::name;

/// The scenarios for the search for mutants.
#[cfg(debug_assertions)]
pub(crate) const ALL: [fn(); 4] = [
    undone_statements_are_not_committed,
    a_restart_loses_open_transactions_and_no_commit,
    a_holder_without_its_lock_is_lost_if_its_reads_have_changed,
    large_reads_are_checked_too,
];

const COPY: &str = "BEGIN IMMEDIATE; UPDATE b SET n = 1 + (SELECT sum(n) FROM a)";

fn each_link_of_node_2(act: fn(String, String)) {
    [1, 3].into_iter().for_each(|other| act(name(2), name(other)));
}

#[test]
fn undone_statements_are_not_committed() {
    scenario(async |cluster| {
        let mut client = cluster.open(2, "BEGIN; INSERT INTO a VALUES (3, 0); SAVEPOINT s").await;
        client.run("INSERT INTO a VALUES (4, 0); ROLLBACK TO s").await;
        client.assert_fails("INSERT INTO a VALUES (5, 0), (1, 0)", CONSTRAINT).await;
        // The transaction then has to move to a later snapshot.
        cluster.write("UPDATE b SET n = 6").await;
        client.run("INSERT INTO a SELECT max(n), 0 FROM b; COMMIT").await;
        assert_eq!(cluster.read("SELECT id FROM a WHERE id > 2").await, json!([[3], [6]]), "undone rows are kept");
    });
}

#[test]
fn a_plain_transaction_cannot_write_after_a_stale_read() {
    scenario(async |cluster| {
        let mut client = cluster.open(2, "BEGIN; SELECT * FROM a WHERE n > 0").await;
        cluster.write("INSERT INTO a VALUES (3, 1); DELETE FROM b").await;
        client.assert_fails("INSERT INTO b VALUES (3, 1)", BUSY).await;
        assert_eq!(client.run("SELECT count(*) FROM b").await, json!([[2]]));
        assert!(timed(cluster.open(3, COPY)).await < PROMPT, "it keeps no lock");
    });
}

#[test]
fn a_restart_loses_open_transactions_and_no_commit() {
    scenario(async |cluster| {
        let mut committed = cluster.open(2, "BEGIN; UPDATE a SET n = n + 1").await;
        let baton = committed.baton.clone();
        committed.run("COMMIT").await;
        assert_ne!(committed.repeat_commit(baton.clone()).await, Ending::RolledBack);
        let mut holder = cluster.open(2, COPY).await;
        cluster.restart(2).await;
        assert_ne!(committed.repeat_commit(baton).await, Ending::RolledBack, "a commit is denied");
        holder.assert_lost().await;
        assert!(timed(cluster.open(3, COPY)).await < 3_000, "the lease has ended");
        assert_eq!(cluster.read("SELECT a.n, b.n FROM a JOIN b USING (id)").await, json!([[1, 0], [1, 0]]));
    });
}

#[test]
fn a_holder_without_its_lock_is_lost_if_its_reads_have_changed() {
    scenario(async |cluster| {
        let mut idle = cluster.open(2, COPY).await;
        cluster.write("INSERT INTO a VALUES (3, 1)").await;
        idle.assert_lost().await;
        // This one does not know that its lease has ended, so only apply can refuse it.
        let mut isolated = cluster.open(2, COPY).await;
        isolated.node = Some(2);
        each_link_of_node_2(turmoil::hold);
        cluster.write("INSERT INTO a VALUES (4, 1)").await;
        join(isolated.assert_fails("COMMIT", LOST), async {
            pass(100).await;
            each_link_of_node_2(turmoil::release);
        })
        .await;
        assert_eq!(cluster.read("SELECT sum(n) FROM b").await, json!([[0]]));
    });
}

#[test]
fn large_reads_are_checked_too() {
    Thresholds { seen_rows: 1, ..Thresholds::NONE }.install();
    a_holder_without_its_lock_is_lost_if_its_reads_have_changed();
}

#[test]
#[ignore = "slow"]
fn a_holder_that_has_yielded_commits_only_what_is_still_valid() {
    const SETUP: &str = "CREATE VIEW v AS SELECT * FROM a; CREATE TABLE child (a INT REFERENCES a ON DELETE CASCADE)";
    for (own, other, ending) in [
        ("CREATE TABLE c (n INT); INSERT INTO c VALUES (1)", "CREATE TABLE d (n INT)", Ending::Committed),
        ("CREATE TABLE c (n INT)", "CREATE TABLE C (m INT)", Ending::RolledBack),
        ("CREATE TABLE IF NOT EXISTS child (n INT)", "DROP TABLE child", Ending::RolledBack),
        ("DROP TABLE IF EXISTS c", "CREATE TABLE c (n INT)", Ending::RolledBack),
        ("SELECT * FROM v", "DROP VIEW v; CREATE VIEW v AS SELECT 1 AS n", Ending::RolledBack),
        ("SELECT * FROM v", "UPDATE a SET n = 1", Ending::RolledBack),
        ("SELECT * FROM a", "ALTER TABLE a ADD COLUMN m INT", Ending::RolledBack),
        ("CREATE UNIQUE INDEX i ON child (a)", "INSERT INTO child VALUES (1), (1)", Ending::RolledBack),
        ("ALTER TABLE child RENAME TO c; SELECT * FROM c", "INSERT INTO child VALUES (1)", Ending::RolledBack),
        ("SELECT * FROM child; DROP TABLE child", "INSERT INTO child VALUES (1)", Ending::RolledBack),
        ("INSERT INTO child VALUES (1)", "DELETE FROM a", Ending::RolledBack),
        ("INSERT INTO a (n) VALUES (1)", "INSERT INTO a VALUES (9, 9)", Ending::RolledBack),
        ("SAVEPOINT s; INSERT INTO a VALUES (3, 0); ROLLBACK TO s", "INSERT INTO a VALUES (3, 1)", Ending::RolledBack),
    ] {
        play(1, |scene| {
            run_in(scene, async move |cluster| {
                cluster.write(SETUP).await;
                let mut holder = cluster.open(1, &format!("BEGIN IMMEDIATE; {own}; UPDATE b SET n = 1")).await;
                cluster.open(1, &format!("BEGIN IMMEDIATE; {other}; COMMIT")).await;
                assert_eq!(holder.commit().await, Ok(ending), "{}", holder.report(other));
                assert_eq!(cluster.read("SELECT max(n) FROM b").await[0][0], u8::from(ending == Ending::Committed));
            });
        });
    }
}

#[test]
fn a_delayed_commit_has_no_effect_once_it_was_called_lost() {
    scenario(async |cluster| {
        let (mut first, mut second) = (cluster.open(2, COPY).await, Stream::new(cluster, 0));
        (first.node, second.node, second.baton) = (Some(2), Some(3), first.baton.clone());
        each_link_of_node_2(turmoil::hold);
        let (ending, ()) = join(first.commit(), async {
            second.assert_fails("COMMIT", LOST).await;
            each_link_of_node_2(turmoil::release);
        })
        .await;
        assert_eq!(ending, Ok(Ending::RolledBack));
        assert_eq!(cluster.read("SELECT sum(n) FROM b").await, json!([[0]]));
    });
}

/// Logs in as an admin, and returns the token of the user `app`, who may write `a` and read `b`.
pub(super) async fn require_logins(cluster: &Cluster) -> String {
    let [admin, token] = [1, 2].map(|byte| new_token([byte; 32]));
    let root = json!({"rights": ["admin"], "password": "correct horse battery"});
    for (user, body, token) in [("root", root, &admin), ("app", json!({"rights": ["write:a", "read:b"]}), &token)] {
        cluster.succeed("PUT", &format!("/v1/users/{user}"), body).await;
        let (rights, sha256) = ([format!("as:{user}")], digest_text(&digest_of(token)));
        let body = json!({"name": "t", "user": user, "rights": rights, "sha256": sha256});
        cluster.succeed("POST", "/v1/tokens", body).await;
    }
    log_in(&admin);
    cluster.succeed("PUT", "/v1/auth", json!({"mode": "on"})).await;
    token
}

#[test]
fn a_revocation_stops_open_transactions_and_denies_no_commit() {
    scenario(async |cluster| {
        let token = require_logins(cluster).await;
        let [mut committed, mut writer, mut reader] = [0, 1, 2].map(|seed| Stream::new(cluster, seed));
        for client in [&mut committed, &mut writer, &mut reader] {
            client.token = Some(token.clone());
        }
        committed.node = Some(2);
        committed.run("BEGIN; UPDATE a SET n = 1").await;
        let baton = committed.baton.clone();
        committed.run("COMMIT").await;
        writer.run("BEGIN; UPDATE a SET n = 2").await;
        reader.run("BEGIN; SELECT * FROM b").await;
        let change = json!({"revoke": ["write:a", "read:b"], "grant": ["read:a"]});
        assert!(timed(cluster.succeed("PATCH", "/v1/users/app", change)).await < PROMPT);
        reader.assert_fails("SELECT * FROM b", "SQLITE_AUTH").await;
        writer.assert_fails("UPDATE a SET n = 3", "SQLITE_AUTH").await;
        writer.assert_fails("COMMIT", "SQLITE_AUTH").await;
        writer.run("ROLLBACK; BEGIN IMMEDIATE; SELECT * FROM a").await;
        assert!(timed(cluster.succeed("DELETE", "/v1/tables/a/rows/2", Value::Null)).await < PROMPT, "it has no lock");
        cluster.restart(2).await;
        assert_ne!(committed.repeat_commit(baton).await, Ending::RolledBack);
        assert_eq!(cluster.read("SELECT n FROM a").await, json!([[1]]));
        log_out();
    });
}

#[test]
fn revocation_releases_the_write_lock() {
    // It is left with no right to write, or with none on its table.
    for (other_right, next) in
        [("read:a", "SELECT * FROM b; SELECT * FROM a"), ("write:b", "SELECT * FROM b"), ("write:b", "SAVEPOINT s")]
    {
        scenario(async move |cluster| {
            let mut writer = Stream::new(cluster, 0);
            writer.token = Some(require_logins(cluster).await);
            writer.run("BEGIN IMMEDIATE; UPDATE a SET n = 2").await;
            cluster.succeed("PATCH", "/v1/users/app", json!({"revoke": ["write:a"], "grant": [other_right]})).await;
            match next {
                "SELECT * FROM b" => writer.assert_fails(next, "SQLITE_AUTH").await,
                _ => drop(writer.run(next).await),
            }
            assert!(timed(cluster.succeed("DELETE", "/v1/tables/a/rows/1", Value::Null)).await < PROMPT);
            cluster.succeed("PATCH", "/v1/users/app", json!({"grant": ["write:a"]})).await;
            writer.assert_fails("COMMIT", LOST).await;
            log_out();
        });
    }
}

#[test]
fn a_new_right_does_not_reveal_a_dropped_table_of_the_same_name() {
    scenario(async |cluster| {
        cluster.write("CREATE TABLE staff (salary INT); INSERT INTO staff VALUES (9); CREATE TABLE kept (n INT)").await;
        let mut reader = Stream::new(cluster, 0);
        reader.token = Some(require_logins(cluster).await);
        reader.run("BEGIN; SELECT * FROM b").await;
        cluster.write("DROP TABLE staff; CREATE TABLE staff (name TEXT)").await;
        cluster.succeed("PATCH", "/v1/users/app", json!({"grant": ["read:kept"]})).await;
        reader.run("SELECT * FROM kept").await;
        cluster.succeed("PATCH", "/v1/users/app", json!({"grant": ["read:staff"]})).await;
        reader.assert_fails("SELECT * FROM staff", LOST).await;
        log_out();
    });
}
