//! What ORMs need of real nodes: the catalog under rights and shards, declared types, and migration scripts.

use serde_json::json;

use super::hrana::{Stream, execute};
use crate::harness::Cluster;
use crate::security::{ask, closed, saved_token};
use crate::shards::three_shards;

const NAMES: &str = "SELECT group_concat(name ORDER BY name) FROM sqlite_master";

#[tokio::test]
async fn catalog_shows_a_limited_user_no_other_table() {
    let cluster = closed(1).await;
    let (token, rights) = (saved_token(&cluster), json!({"name": "app", "rights": ["schema:app%"]}));
    let created = ask(&cluster, 1, &token, ("POST", "/v1/tokens"), Some(rights)).await;
    let schema = [
        "CREATE TABLE secret (id INTEGER PRIMARY KEY AUTOINCREMENT, pin UNIQUE)",
        "INSERT INTO secret VALUES (7, 1)",
        "CREATE INDEX by_pin ON secret (pin)",
        "CREATE VIEW pins AS SELECT * FROM secret",
        "CREATE TABLE app (n)",
        "PRAGMA user_version = 3",
        "PRAGMA index_info(none)",
    ];
    Stream::with_token(&token).expect(&cluster, &schema.map(|sql| (sql, "ok"))).await;
    let mut limited = Stream::with_token(created.json["token"].as_str().unwrap());
    for step in ["BEGIN", "COMMIT"] {
        let hidden = [
            "table_info(secret)",
            "table_info(pins)",
            "table_list(secret)",
            "index_info(by_pin)",
            "index_xinfo(sqlite_autoindex_secret_1)",
        ];
        for pragma in hidden {
            limited.expect(&cluster, &[(&format!("PRAGMA {pragma}"), "ok")]).await;
        }
        limited
            .expect(
                &cluster,
                &[(NAMES, "app"), ("SELECT count(*) FROM sqlite_sequence", "0"), ("PRAGMA user_version", "3")],
            )
            .await;
        limited.expect(&cluster, &[("PRAGMA user_version = 4", "SQLITE_AUTH"), (step, "ok")]).await;
    }
}

#[tokio::test]
async fn catalog_has_all_shards_and_decides_none() {
    let (shards, mut stream) = (three_shards().await, Stream::default());
    let schema = [
        "CREATE TABLE a (n)",
        "CREATE TABLE b (at DateTime)",
        "CREATE TABLE h (id INTEGER PRIMARY KEY)",
        "PRAGMA user_version = 2",
    ];
    stream.expect(&shards[2], &schema.map(|sql| (sql, "ok"))).await;
    shards[0].type_in("table move b --shards 1 --yes", 0);
    shards[0].type_in("table move h --shards 0,1,2 --yes", 0);
    stream
        .expect(
            &shards[2],
            &[
                ("ALTER TABLE h ADD doc JSON", "ok"),
                ("SELECT sql FROM sqlite_master WHERE name = 'h'", "CREATE TABLE h (id INTEGER PRIMARY KEY, doc JSON)"),
                ("BEGIN IMMEDIATE", "ok"),
                (NAMES, "a,b,h"),
                ("CREATE INDEX i ON b (at)", "ok"),
                (NAMES, "a,b,h,i"),
                ("PRAGMA foreign_key_check", "ok"),
                ("PRAGMA user_version = 3", "CROSS_SHARD"),
            ],
        )
        .await;
    for step in ["COMMIT", "DROP INDEX i"] {
        let result = stream.request(&shards[2], execute("INSERT INTO b VALUES (5) RETURNING at")).await;
        assert_eq!(result["response"]["result"]["cols"][0]["decltype"], "DateTime", "{result}");
        stream.expect(&shards[2], &[(step, "ok")]).await;
    }
    stream
        .expect(
            &shards[2],
            &[
                ("ALTER TABLE b RENAME TO c", "ok"),
                (NAMES, "a,c,h"),
                ("PRAGMA user_version", "2"),
                ("SELECT count(*) FROM c, sqlite_master", "6"),
                ("PRAGMA foreign_keys = OFF", "ok"),
                ("SELECT * FROM pragma_foreign_keys", "0"),
                ("PRAGMA page_count", "5"),
            ],
        )
        .await;
    let mut versions = Vec::new();
    for step in ["INSERT INTO a VALUES (1)", "INSERT INTO c VALUES (6)"] {
        stream.expect(&shards[2], &[(step, "ok")]).await;
        let reply = stream.request(&shards[2], execute("PRAGMA data_version")).await;
        versions.push(reply["response"]["result"]["rows"][0][0]["value"].as_str().unwrap().parse::<u64>().unwrap());
    }
    assert!(versions[0] < versions[1], "{versions:?}");
}

#[tokio::test]
async fn user_version_is_transactional() {
    let (cluster, mut first, mut second) = (Cluster::start(1).await, Stream::default(), Stream::default());
    first.expect(&cluster, &[("BEGIN", "ok"), ("PRAGMA user_version", "0")]).await;
    second.expect(&cluster, &[("PRAGMA user_version = 1", "ok")]).await;
    first
        .expect(&cluster, &[("PRAGMA user_version", "0"), ("CREATE TABLE t (n)", "SQLITE_BUSY"), ("ROLLBACK", "ok")])
        .await;
    first
        .expect(
            &cluster,
            &[
                ("BEGIN", "ok"),
                ("PRAGMA user_version = 2", "ok"),
                ("PRAGMA user_version", "2"),
                ("ROLLBACK", "ok"),
                ("PRAGMA user_version", "1"),
            ],
        )
        .await;
}

#[tokio::test]
async fn script_is_one_transaction_while_foreign_keys_are_off() {
    let (cluster, mut stream) = (Cluster::start(1).await, Stream::default());
    let script = |sql: &str| json!({"type": "sequence", "sql": sql});
    let schema = "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p INT REFERENCES p ON DELETE CASCADE);
        INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)";
    stream.request(&cluster, script(schema)).await;
    for (condition, outcome, columns) in [("0", "error", "1"), ("1", "ok", "2")] {
        let rebuild = format!("PRAGMA foreign_keys = OFF; CREATE TABLE n (id INTEGER PRIMARY KEY, v);
            INSERT INTO n (id) SELECT id FROM p WHERE {condition}; DROP TABLE p; ALTER TABLE n RENAME TO p; PRAGMA foreign_keys = ON");
        assert_eq!(stream.request(&cluster, script(&rebuild)).await["type"], outcome);
        stream
            .expect(
                &cluster,
                &[
                    (NAMES, "c,p"),
                    ("SELECT count(*) FROM c, pragma_table_info('p')", columns),
                    ("COMMIT", "SQLITE_ERROR"),
                ],
            )
            .await;
    }
}

#[tokio::test]
async fn script_may_drop_a_parent_before_its_children() {
    let (cluster, mut stream) = (Cluster::start(1).await, Stream::default());
    let reset = "DROP TABLE IF EXISTS p; DROP TABLE IF EXISTS c;
        CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p INT REFERENCES p ON DELETE CASCADE);
        INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)";
    let refill = format!("{reset}; PRAGMA foreign_keys = OFF; DELETE FROM p; INSERT INTO p VALUES (1)");
    for (sql, outcome) in [(reset, "ok"), (reset, "ok"), ("DROP TABLE p", "error"), (refill.as_str(), "ok")] {
        let response = stream.request(&cluster, json!({"type": "sequence", "sql": sql})).await;
        assert_eq!(response["type"], outcome, "{sql}");
        stream.expect(&cluster, &[("SELECT count(*) FROM p, c", "1"), ("COMMIT", "SQLITE_ERROR")]).await;
    }
}
