//! Retries of writes after the name of their table has passed to other shards.

use std::time::Duration;

use ddb_protocol::digest_text;
use ddb_secrets::{digest_of, new_token};
use serde_json::{Value, json};

use crate::http::{log_in, log_out};
use crate::shard_commands::{move_to, send, with_hashed_table};
use crate::workload::Request;

/// A write under a key, and the revision of its first answer.
type Acknowledged = (Request, u64);

async fn write(key: &str, request: Request) -> Acknowledged {
    let request = request.header("idempotency-key", key.into());
    let response = send(1, request.clone()).await;
    assert!(response.is_ok(), "{request}: {response}");
    (request, response.revision())
}

fn sql_request(query: &str) -> Request {
    Request::new("POST", "/v1/sql").json(json!({"query": query, "write": true}))
}

async fn sql(key: &str, query: &str) -> Acknowledged {
    write(key, sql_request(query)).await
}

async fn assert_refused(query: &str, code: &str) {
    let response = send(2, sql_request(query).header("idempotency-key", "unused".into())).await;
    assert!(response.code() == code && response.is_not_applied(), "{response}");
}

async fn create(table: &str, shards: &Value) -> Acknowledged {
    let body = json!({"name": table, "columns": ["id:int", "n:int"], "shards": shards});
    write(&format!("create-{table}-{shards}"), Request::new("POST", "/v1/tables").json(body)).await
}

/// Writes rows into each shard of `t`.
async fn write_rows() -> Vec<Acknowledged> {
    let mut writes = Vec::new();
    for id in 0..6 {
        let row = json!({"data": {"n": 1}});
        let put = Request::new("PUT", format!("/v1/tables/t/rows/{id}")).json(row.clone());
        writes.push(write(&format!("put-{id}"), put).await);
        writes.push(write(&format!("post-{id}"), Request::new("POST", "/v1/tables/t/rows").json(row)).await);
        writes.push(sql(&format!("sql-{id}"), &format!("REPLACE INTO t VALUES ({id}, 2)")).await);
    }
    writes
}

async fn assert_first_answers(writes: &[Acknowledged]) {
    for ((request, revision), node) in writes.iter().zip([1, 2, 3, 3].into_iter().cycle()) {
        let response = send(node, request.clone()).await;
        assert!(response.is_ok() && response.revision() == *revision, "{request} had {revision}: {response}");
    }
}

async fn assert_empty() {
    assert_eq!(send(1, Request::new("GET", "/v1/tables/t/rows")).await.json["rows"], json!([]));
}

#[test]
#[ignore = "slow"]
fn retries_get_their_first_answers_after_a_drop_or_rename() {
    for change in ["DROP TABLE t", "ALTER TABLE t RENAME TO old"] {
        for shards in [json!([0]), json!([2]), json!([1, 2])] {
            with_hashed_table(|scene| {
                scene.ask("the retries", async move {
                    let mut writes = write_rows().await;
                    writes.push(sql("change", change).await);
                    assert_first_answers(&writes).await;
                    create("t", &shards).await;
                    assert_first_answers(&writes).await;
                    assert_empty().await;
                });
            });
        }
    }
}

#[test]
#[ignore = "slow"]
fn retries_leave_a_table_alone_that_was_renamed_into_place() {
    for shards in [json!([2]), json!([1, 2])] {
        with_hashed_table(|scene| {
            scene.ask("the retries", async move {
                let mut writes = write_rows().await;
                writes.push(create("new", &shards).await);
                writes.push(sql("out", "ALTER TABLE t RENAME TO old").await);
                writes.push(sql("in", "ALTER TABLE new RENAME TO t").await);
                assert_first_answers(&writes).await;
                assert_empty().await;
            });
        });
    }
}

#[test]
fn a_hashed_table_is_dropped_on_full_disks() {
    with_hashed_table(|scene| {
        scene.ask("the writes", write_rows());
        (1..=3).for_each(|node| scene.leave(node, 48 << 20));
        scene.pass(Duration::from_secs(3));
        scene.ask("the drop", async {
            write("drop", Request::new("DELETE", "/v1/tables/t")).await;
            assert_eq!(send(2, Request::new("GET", "/v1/tables/t")).await.code(), "table_not_found");
        });
    });
}

fn import(path: &str, csv: &str) -> Request {
    Request::new("POST", format!("/v1/tables/{path}")).body("text/csv", csv.to_string())
}

async fn assert_not_denied(writes: &[Acknowledged]) {
    for ((request, _), node) in writes.iter().flat_map(|write| [(write, 1), (write, 2)]) {
        let response = send(node, request.clone()).await;
        assert!(!response.is_not_applied(), "{request}: {response}");
    }
}

#[test]
#[ignore = "slow"]
fn retries_of_bulk_commands_neither_write_again_nor_deny_their_effect() {
    for (before, after) in [(json!([0]), json!([1, 2])), (json!([0, 1]), json!([0])), (json!([0, 1]), json!([0, 1, 2]))]
    {
        with_hashed_table(|scene| {
            scene.ask("the retries", async move {
                sql("clear", "DROP TABLE t").await;
                create("t", &before).await;
                let mut writes = Vec::new();
                for id in 0..6 {
                    writes.push(write(&format!("import-{id}"), import("t/import", &format!("id,n\n{id},0\n"))).await);
                }
                let add = Request::new("PATCH", "/v1/tables/t/rows?filter=n.lt=9").json(json!({"increment": {"n": 1}}));
                writes.push(write("add", add).await);
                writes
                    .push(write("undo", Request::new("POST", "/v1/undo").json(json!({"revision": writes[6].1}))).await);
                for (key, change) in [
                    ("widen", "ALTER TABLE t ADD COLUMN x INT"),
                    ("alter", "ALTER TABLE t RENAME COLUMN n TO m"),
                    ("drop", "DROP TABLE t"),
                ] {
                    sql(key, change).await;
                    assert_not_denied(&writes).await;
                }
                create("t", &after).await;
                write("fill", import("t/import", "id,n\n10,0\n11,0\n12,0\n13,0\n14,0\n15,0\n")).await;
                let rows = async || send(1, Request::new("GET", "/v1/tables/t/rows")).await.json["rows"].clone();
                let filled = rows().await;
                assert_not_denied(&writes).await;
                assert_eq!(rows().await, filled);
            });
        });
    }
}

#[test]
fn retries_of_a_replacement_and_of_a_limited_delete_get_their_first_answers() {
    with_hashed_table(|scene| {
        scene.ask("the retries", async {
            create("q", &json!([0])).await;
            write("begin", Request::new("PUT", "/v1/tables/q/replacements/r")).await;
            let fill = write("fill", import("q/import?replacement=r", "id,n\n1,0\n2,0\n")).await;
            let writes = [
                write("commit", Request::new("POST", "/v1/tables/q/replacements/r")).await,
                write("take", Request::new("DELETE", "/v1/tables/q/rows?filter=n=0&limit=1")).await,
            ];
            assert_first_answers(&writes).await;
            sql("drop", "DROP TABLE q").await;
            assert_first_answers(&writes).await;
            create("q", &json!([1, 2])).await;
            assert_not_denied(&[fill]).await;
        });
    });
}

#[test]
fn a_retry_does_not_report_imported_lines_as_rejected() {
    with_hashed_table(|scene| {
        scene.ask("the retry", async {
            let import = Request::new("POST", "/v1/tables/t/import?append=true&max_errors=3")
                .body("application/x-ndjson", "{\"n\":1}\n".to_string());
            let (keyed, _) = write("first", import.clone()).await;
            sql("alter", "ALTER TABLE t RENAME COLUMN n TO m").await;
            assert_eq!(send(1, keyed).await.json["error"]["outcome"], "unknown");
            assert_eq!(send(1, import.header("idempotency-key", "second".into())).await.json["rejected"][0]["line"], 1);
        });
    });
}

#[test]
fn retries_of_sql_that_no_longer_compiles_get_their_first_answers() {
    with_hashed_table(|scene| {
        scene.ask("the retries", async {
            let mut writes = Vec::new();
            for id in 0..12 {
                writes.push(sql(&format!("sql-{id}"), &format!("UPDATE t SET n = 1 WHERE id = {id}")).await);
            }
            sql("alter", "ALTER TABLE t RENAME COLUMN n TO m").await;
            assert_first_answers(&writes).await;
            assert_first_answers(&writes).await;
            assert_refused("UPDATE t SET n = 1 WHERE id = 1", "unknown_column").await;
        });
    });
}

#[test]
fn a_retry_of_sql_whose_table_is_in_another_shard_by_now_gets_its_first_answer() {
    with_hashed_table(|scene| {
        scene.ask("the retry", async {
            create("q", &json!([0])).await;
            let query = "CREATE TABLE a (n INT); INSERT INTO q VALUES (1, 1); DROP TABLE a";
            let first = sql("first", query).await;
            sql("drop", "DROP TABLE q").await;
            create("q", &json!([1])).await;
            assert_first_answers(&[first]).await;
        });
    });
}

#[test]
fn a_retry_of_an_import_that_raced_an_alter_does_not_deny_its_effect() {
    with_hashed_table(|scene| {
        scene.ask("the retries", async {
            create("q", &json!([0])).await;
            for round in 0..20 {
                let (key, query) = (format!("import-{round}"), format!("ALTER TABLE q ADD COLUMN c{round} INT"));
                let late = async {
                    tokio::time::sleep(Duration::from_millis(round / 2)).await;
                    write(&key, import("q/import?append=true", "n\n1\n")).await
                };
                let alter = format!("alter-{round}");
                assert_not_denied(&[tokio::join!(sql(&alter, &query), late).1]).await;
            }
        });
    });
}

#[test]
fn sql_under_any_key_needs_only_the_shard_of_its_row() {
    with_hashed_table(|scene| {
        let page = scene.ask("a row", send(1, Request::new("GET", "/v1/tables/t/rows?shard=0&limit=1")));
        let query = format!("UPDATE t SET n = 1 WHERE id = {}", page.json["rows"][0]["row_id"]);
        scene.kill(2);
        scene.ask("the writes", async move {
            for key in 0..12 {
                sql(&format!("sql-{key}"), &query).await;
            }
        });
    });
}

#[test]
fn sql_that_was_refused_before_its_first_row_stays_refused_in_every_shard() {
    with_hashed_table(|scene| {
        scene.ask("the retries", async {
            let assert_all_refused = async |node| {
                for id in 0..12 {
                    let request = sql_request(&format!("REPLACE INTO t (id, added) VALUES ({id}, 1)"));
                    let response = send(node, request.header("idempotency-key", format!("sql-{id}"))).await;
                    assert!(response.code() == "unknown_column" && response.is_not_applied(), "{id}: {response}");
                }
            };
            assert_all_refused(1).await;
            sql("alter", "ALTER TABLE t ADD COLUMN added INT").await;
            for node in 1..=3 {
                assert_all_refused(node).await;
            }
        });
    });
}

#[test]
fn sql_with_a_generated_id_is_applied_once_through_all_nodes() {
    with_hashed_table(|scene| {
        scene.ask("the retries", async {
            for key in 0..12 {
                let first = sql(&format!("sql-{key}"), "INSERT INTO t (n) VALUES (7)").await;
                assert_first_answers(&vec![first; 3]).await;
            }
        });
    });
}

#[test]
fn a_shard_key_that_may_differ_in_a_retry_is_refused() {
    with_hashed_table(|scene| {
        scene.ask("the writes", async {
            sql("view", "CREATE VIEW dice AS SELECT abs(random()) AS n").await;
            for query in [
                "INSERT INTO t VALUES (abs(random()), 1)",
                "INSERT INTO t VALUES (unixepoch(), 1)",
                "INSERT INTO t SELECT n, 1 FROM dice",
                "INSERT INTO t (n) VALUES (1); REPLACE INTO t VALUES (last_insert_rowid() + 1, 1)",
            ] {
                assert_eq!(send(1, sql_request(query)).await.code(), "cross_shard", "{query}");
            }
            let writes = [
                sql("literal", "REPLACE INTO t VALUES (-05, random())").await,
                sql("constant", "REPLACE INTO t VALUES (2 + 5, 1)").await,
                sql(
                    "generated",
                    "INSERT INTO t (n) VALUES (random()); UPDATE t SET n = 1 WHERE id = last_insert_rowid()",
                )
                .await,
            ];
            assert_first_answers(&writes).await;
        });
    });
}

#[test]
fn sql_whose_id_depends_on_its_shard_is_refused() {
    with_hashed_table(|scene| {
        scene.ask("the write", async {
            let mut ids = Vec::new();
            for shard in 0..2 {
                let page = send(1, Request::new("GET", format!("/v1/tables/t/rows?shard={shard}&limit=1"))).await;
                ids.push(page.json["rows"][0]["row_id"].clone());
            }
            let next = send(1, sql_request("BEGIN; INSERT INTO t (n) VALUES (1) RETURNING id; ROLLBACK")).await.json;
            // Each shard finds that it needs a row of the other.
            let id = format!("iif(last_insert_rowid() = {}, {}, {})", next["rows"][0][0], ids[1], ids[0]);
            let query = format!("INSERT INTO t (n) VALUES (1); UPDATE t SET n = 2 WHERE id = {id}");
            let response = send(1, sql_request(&query)).await;
            assert!(response.code() == "cross_shard" && response.is_not_applied(), "{next}: {response}");
        });
    });
}

#[test]
fn a_retried_change_of_a_dropped_user_does_not_deny_its_effect() {
    with_hashed_table(|scene| {
        scene.ask("the retries", async {
            let writes = [
                write("put", Request::new("PUT", "/v1/users/a").json(json!({"rights": []}))).await,
                write("grant", Request::new("PATCH", "/v1/users/a").json(json!({"grant": ["read:t"]}))).await,
            ];
            write("drop", Request::new("DELETE", "/v1/users/a")).await;
            assert_not_denied(&writes).await;
        });
    });
}

async fn create_user(user: &str, right: &str, token: &str) {
    let body = json!({"rights": [right], "password": "correct horse battery"});
    write(user, Request::new("PUT", format!("/v1/users/{user}")).json(body)).await;
    let body =
        json!({"name": user, "user": user, "rights": [format!("as:{user}")], "sha256": digest_text(&digest_of(token))});
    write(&format!("token-{user}"), Request::new("POST", "/v1/tokens").json(body)).await;
}

#[test]
fn users_have_their_own_keys_for_the_schemas_of_hashed_tables() {
    with_hashed_table(|scene| {
        scene.ask("the drops", async {
            let tokens = [1, 2].map(|byte| new_token([byte; 32]));
            for (user, token) in ["a", "b"].into_iter().zip(&tokens) {
                create_user(user, "admin", token).await;
            }
            log_in(&tokens[0]);
            write("auth", Request::new("PUT", "/v1/auth").json(json!({"mode": "on"}))).await;
            for token in &tokens {
                log_in(token);
                let drop = write("drop", Request::new("DELETE", "/v1/tables/t")).await;
                assert_eq!(send(2, Request::new("GET", "/v1/tables/t")).await.code(), "table_not_found");
                assert_first_answers(&[create("t", &json!([1, 2])).await, drop]).await;
                assert_empty().await;
            }
            log_out();
        });
    });
}

#[test]
fn undo_of_a_drop_in_another_shard_needs_no_admin_and_can_be_retried() {
    with_hashed_table(|scene| {
        scene.ask("the undo", async {
            let [admin, owner, later] = [1, 2, 3].map(|byte| new_token([byte; 32]));
            create("d", &json!([1])).await;
            create_user("a", "admin", &admin).await;
            create_user("owner", "schema:d", &owner).await;
            log_in(&admin);
            write("auth", Request::new("PUT", "/v1/auth").json(json!({"mode": "on"}))).await;
            let (_, revision) = write("drop", Request::new("DELETE", "/v1/tables/d")).await;
            let undo = Request::new("POST", "/v1/undo").json(json!({"revision": revision}));
            create_user("later", "schema:d", &later).await;
            for (token, code) in [(&later, "forbidden"), (&owner, "condition_failed")] {
                log_in(token);
                let history = send(3, Request::new("GET", "/v1/tables/d/history")).await;
                assert_eq!(history.to_string().contains("ddb undo"), *token == owner, "{history}");
                assert_eq!(send(3, undo.clone()).await.code(), code);
            }
            log_in(&admin);
            write("remove", Request::new("DELETE", "/v1/users/later")).await;
            log_in(&owner);
            assert_first_answers(&[write("undo", undo).await]).await;
            assert!(send(3, Request::new("GET", "/v1/tables/d")).await.is_ok());
            log_out();
        });
    });
}

async fn restore(parameter: &str) -> Acknowledged {
    let file = send(1, Request::new("GET", "/v1/backup")).await.body;
    let request = Request::new("POST", format!("/v1/restore?replace=true&yes=true&{parameter}"));
    write(parameter, request.body("application/octet-stream", file)).await
}

#[test]
#[ignore = "slow"]
fn a_retried_restore_keeps_later_writes_after_a_move() {
    for (before, after) in [(json!([1, 2]), json!([2])), (json!([2]), json!([1, 2])), (json!([1]), json!([0]))] {
        with_hashed_table(|scene| {
            scene.ask("the retries", async move {
                move_to(before.clone()).await;
                let (request, revision) = restore("table=t").await;
                move_to(after.clone()).await;
                sql("later", "INSERT INTO t VALUES (-1, 1)").await;
                let retry = send(2, request).await;
                assert_eq!(send(1, Request::new("GET", "/v1/tables/t/rows/-1")).await.status, 200, "{before} {after}");
                assert_eq!(retry.revision(), revision, "{retry}");
            });
        });
    }
}

#[test]
fn concurrent_retries_of_a_restore_get_its_first_answer() {
    with_hashed_table(|scene| {
        scene.ask("the retries", async {
            for parameter in ["table=t", "users=false"] {
                let first = [restore(parameter).await];
                tokio::join!(assert_first_answers(&first), assert_first_answers(&first));
            }
        });
    });
}

#[test]
fn a_retried_restore_does_not_bring_back_a_dropped_user() {
    with_hashed_table(|scene| {
        scene.ask("the retry", async {
            write("put", Request::new("PUT", "/v1/users/a").json(json!({"rights": []}))).await;
            let first = restore("users=true").await;
            write("drop", Request::new("DELETE", "/v1/users/a")).await;
            assert_first_answers(&[first]).await;
            assert_eq!(send(1, Request::new("DELETE", "/v1/users/a")).await.status, 404);
        });
    });
}

#[test]
fn a_retried_restore_does_not_turn_on_logins_again() {
    with_hashed_table(|scene| {
        scene.ask("the retry", async {
            let token = new_token([1; 32]);
            let switch = |mode| Request::new("PUT", "/v1/auth").json(json!({"mode": mode}));
            create_user("a", "admin", &token).await;
            log_in(&token);
            write("on", switch("on")).await;
            let file = send(1, Request::new("GET", "/v1/backup")).await.body;
            let request = Request::new("POST", "/v1/restore?replace=true&yes=true");
            let request = request.body("application/octet-stream", file);
            for status in [401, 200] {
                log_in(&token);
                write(&format!("off-{status}"), switch("off")).await;
                log_out();
                write(&format!("drop-{status}"), Request::new("DELETE", "/v1/users/a")).await;
                write("restore", request.clone()).await;
                assert_eq!(send(1, Request::new("GET", "/v1/tables/t")).await.status, status);
            }
        });
    });
}
