//! A trigger has all rights, so only those who may make a change may fire its triggers.

use serde_json::json;

use super::failures::require_logins;
use super::scenario::scenario;
use crate::http::log_out;
use crate::workload::hrana::Stream;

/// Each trigger logs a change, and then skips it.
const TRIGGERS: &str = "CREATE TABLE log (what TEXT);
    CREATE TRIGGER inserted BEFORE INSERT ON b WHEN NEW.id > 2 BEGIN INSERT INTO log VALUES ('insert'); SELECT RAISE(IGNORE); END;
    CREATE TRIGGER updated BEFORE UPDATE ON b BEGIN INSERT INTO log VALUES ('update'); SELECT RAISE(IGNORE); END;
    CREATE TRIGGER deleted BEFORE DELETE ON b BEGIN INSERT INTO log VALUES ('delete'); SELECT RAISE(IGNORE); END";

const INSERT: &str = "INSERT INTO b VALUES (3, 0)";
const CHANGES: [&str; 3] = [
    "INSERT INTO b VALUES (1, 0) ON CONFLICT DO UPDATE SET n = 1",
    "UPDATE b SET n = 1 WHERE id = 1",
    "DELETE FROM b WHERE id = 1",
];

#[test]
fn a_skipped_change_needs_its_right() {
    scenario(async |cluster| {
        cluster.write(TRIGGERS).await;
        let mut client = Stream::new(cluster, 0);
        client.token = Some(require_logins(cluster).await);
        let log = async || cluster.read("SELECT group_concat(what) FROM log").await;

        for statement in CHANGES.into_iter().chain([INSERT]) {
            assert!(client.execute(statement).await.is_err(), "a reader ran {statement}");
        }
        assert_eq!(log().await, json!([[null]]));

        cluster.succeed("PATCH", "/v1/users/app", json!({"grant": ["insert:b"]})).await;
        client.run(INSERT).await;
        for statement in CHANGES {
            assert!(client.execute(statement).await.is_err(), "the right to insert ran {statement}");
        }
        assert_eq!(log().await, json!([["insert"]]));

        cluster.succeed("PATCH", "/v1/users/app", json!({"grant": ["write:b"]})).await;
        client.run(&CHANGES.join("; ")).await;
        assert_eq!(log().await, json!([["insert,update,update,delete"]]));
        log_out();
    });
}
