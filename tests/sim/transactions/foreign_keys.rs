//! The foreign keys that a node keeps with its schemas, and the children that a write locks.

use serde_json::json;

use super::scenario::scenario;
use crate::workload::hrana::BUSY;

const PARENT: &str = "CREATE TABLE parent (id INTEGER PRIMARY KEY, code TEXT UNIQUE, name TEXT);
    INSERT INTO parent VALUES (1, 'a', ''), (2, 'b', ''), (3, 'c', ''), (4, 'd', '')";
const CHILD: &str = "CREATE TABLE child (code TEXT REFERENCES parent (code) ON UPDATE CASCADE ON DELETE CASCADE)";

#[test]
pub(crate) fn actions_follow_each_change_of_the_schemas() {
    scenario(async |cluster| {
        cluster.write(PARENT).await;
        let undone = format!(
            "BEGIN IMMEDIATE; SAVEPOINT s; {CHILD}; INSERT INTO child VALUES ('a'); DELETE FROM parent WHERE id = 1"
        );
        let mut client = cluster.open(1, &undone).await;
        assert_eq!(client.run("SELECT * FROM child").await, json!([]));
        client.run("ROLLBACK TO s; DELETE FROM parent WHERE id = 1; COMMIT").await;

        cluster.write(&format!("{CHILD}; INSERT INTO child VALUES ('b'), ('c'), ('d')")).await;
        cluster.write("UPDATE parent SET name = 'new'; UPDATE parent SET code = 'x' WHERE id = 2").await;
        cluster.write("ALTER TABLE child RENAME TO renamed").await;
        cluster.write("DELETE FROM parent WHERE id = 3").await;
        assert_eq!(cluster.read("SELECT code FROM renamed ORDER BY 1").await, json!([["d"], ["x"]]));
    });
}

#[test]
pub(crate) fn parent_that_had_a_child_is_gone_after_its_deletion() {
    scenario(async |cluster| {
        cluster.write(&format!("{PARENT}; CREATE TABLE child (parent REFERENCES parent)")).await;
        let insert = "INSERT INTO child VALUES (1)";
        // Each transaction has its own cache of the parents that it has found.
        let mut client = cluster.open(1, &format!("BEGIN; {insert}; DELETE FROM child; DELETE FROM parent")).await;
        client.assert_fails(insert, "SQLITE_CONSTRAINT").await;
    });
}

#[test]
fn only_writes_that_can_reach_children_lock_them() {
    scenario(async |cluster| {
        cluster.write(&format!("{PARENT}; {CHILD}")).await;
        for (write, is_locked) in [
            ("UPDATE parent SET name = 'new'", false),
            ("INSERT INTO parent (code) VALUES ('e')", false),
            ("INSERT INTO parent (code) VALUES ('b') ON CONFLICT DO UPDATE SET name = 'again'", false),
            ("INSERT INTO parent (code) VALUES ('b') ON CONFLICT DO UPDATE SET code = 'f'", true),
            ("REPLACE INTO parent (code) VALUES ('b')", true),
            ("UPDATE OR REPLACE parent SET name = ''", true),
            ("UPDATE parent SET CODE = 'g' WHERE id = 3", true),
            ("UPDATE parent SET rowid = 9 WHERE id = 3", true),
            ("DELETE FROM parent WHERE id = 4", true),
        ] {
            let mut holder = cluster.open(1, &format!("BEGIN IMMEDIATE; SAVEPOINT s; {write}; ROLLBACK TO s")).await;
            let mut other = cluster.open(2, "PRAGMA busy_timeout = 100").await;
            let insert = "INSERT INTO child VALUES ('a')";
            if is_locked {
                other.assert_fails(insert, BUSY).await;
            } else {
                other.run(insert).await;
            }
            // The undone write has not read the child, so its new row is no conflict.
            holder.run("UPDATE a SET n = n + 1; COMMIT").await;
        }
    });
}
