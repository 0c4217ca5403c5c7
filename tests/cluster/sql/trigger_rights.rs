//! The bodies of triggers need no rights, so changing what they do needs `schema` on all tables.

use super::triggers::AUDIT;
use crate::harness::Cluster;
use crate::security::{closed, saved_token, token};
use crate::start::check;

/// The prelude of an admin, in which `as USER` switches to another one.
fn with_users(cluster: &Cluster, users: &[(&str, &str)]) -> String {
    let tokens: String =
        users.iter().map(|(name, rights)| format!("{name}={}\n", token(cluster, name, rights))).collect();
    format!("{AUDIT}\n{tokens}export DDB_TOKEN={}\nas() {{ eval DDB_TOKEN=\\$$1; }}", saved_token(cluster))
}

#[tokio::test]
async fn writers_need_no_right_on_the_tables_of_triggers_and_learn_nothing_of_them() {
    let cluster = closed(1).await;
    let transcript = r#"audited
        as sensor; ddb insert t 1 n=1; sql 'INSERT INTO t (n) VALUES (2)'; lines id,n 3,3 | ddb import t -
        as sensor; ddb update t 1 n=2 ~> 9
        as app; ddb update t 1 n=4; ddb txn -- ddb sql --write 'DELETE FROM t WHERE id = 2'; mark ddb delete t 3
        as app; undo ~> 9
        as app; undo --table t ~> 9
        as app; sql 'INSERT INTO t (n) VALUES (2); SELECT * FROM audit' ~> 9
        as app; sql 'INSERT INTO t (n) VALUES (2); DELETE FROM audit' ~> 9
        as app; ddb watch t --since $(($(cat revision) - 1)) --no-follow > said; grep audit said ~> 1
        fired => +1 +2 +3 1>4 -2 -3
        sql "CREATE TABLE vault (v TEXT UNIQUE); INSERT INTO vault VALUES ('secret')"
        sql 'CREATE TRIGGER copies INSERT ON t BEGIN INSERT INTO vault SELECT v FROM vault; END'
        ddb insert t 5 n=5 ~> 5 vault
        @ as app; exec 2>> errors
        ddb insert t 5 n=5 ~> 5
        sql 'INSERT INTO t (n) VALUES (5)' ~> 5
        lines id,n 5,5 | ddb import t - --dry-run ~> 5
        grep -o 'vault\|copies' errors => copies copies copies"#;
    check(&cluster, &with_users(&cluster, &[("sensor", "insert:t"), ("app", "write:t")]), transcript);
}

#[tokio::test]
async fn changing_or_bypassing_a_trigger_needs_schema_on_all_tables() {
    let cluster = closed(1).await;
    let transcript = r#"as dba; audited; lines id,n 1,1 > t.csv
        @ as owner
        sql 'CREATE TRIGGER mine INSERT ON t BEGIN SELECT 1; END' ~> 9 schema
        sql 'DROP TRIGGER added' ~> 9 schema
        sql 'ALTER TABLE audit ADD more' ~> 9 schema
        ddb table alter audit add until:timestamp ttl until ~> 9 schema
        ddb table index audit add what ~> 9 schema
        ddb table alter t rename n to m ~> 9 schema
        ddb table drop t --yes ~> 9 schema
        ddb import t t.csv --replace-table --no-triggers --yes ~> 9 schema
        ddb table create other id; ddb table alter other add v
        mark ddb insert t 1 n=1; undo --table audit ~> 9 schema
        undo ~> 9 can refuse writes
        as dba; sql 'DROP TRIGGER guard'; as owner; undo
        mark ddb insert t 1 n=1; ddb update t 1 note=a; undo --on-conflict skip ~> 9 schema
        as dba; undo --table audit; ddb import t t.csv --replace-table --no-triggers --yes; mark ddb table drop t --yes
        undo ~> 9 schema
        as dba; undo; ddb table drop audit --yes
        ddb table create audit what ~> 9 schema
        ddb table rename other audit ~> 9 schema
        sql 'CREATE VIEW audit AS SELECT 1' ~> 9 schema"#;
    let users = [("owner", "schema:t schema:audit schema:other"), ("dba", "schema")];
    check(&cluster, &with_users(&cluster, &users), transcript);
}

#[tokio::test]
async fn conflict_clause_of_the_sender_stops_at_tables_they_may_not_write() {
    let cluster = closed(1).await;
    let transcript = r"sql 'CREATE TABLE t (n INT); CREATE TABLE u (n INT); CREATE TABLE vault (k INT UNIQUE, n INT)'
        sql 'CREATE TRIGGER a INSERT ON t BEGIN INSERT INTO u VALUES (NEW.n); END'
        sql 'CREATE TRIGGER b INSERT ON u BEGIN INSERT INTO vault VALUES (0, NEW.n); END'
        sql 'INSERT INTO t VALUES (1); INSERT OR REPLACE INTO t VALUES (2)'
        as app; sql 'INSERT OR REPLACE INTO t VALUES (3)' ~> 5
        as app; sql 'INSERT OR IGNORE INTO u VALUES (3)' ~> 5
        ddb sql 'SELECT n FROM vault' -o raw => 2
        sql 'DROP TRIGGER a; CREATE TRIGGER a INSERT ON t BEGIN INSERT OR REPLACE INTO u VALUES (NEW.n); END'
        as app; sql 'INSERT INTO t VALUES (4)'
        ddb sql 'SELECT n FROM vault' -o raw => 4";
    check(&cluster, &with_users(&cluster, &[("app", "write:t write:u")]), transcript);
}

#[tokio::test]
async fn undo_needs_no_right_on_the_documents_that_triggers_keep() {
    let cluster = closed(1).await;
    let transcript = r#"sql "CREATE TABLE t (id INTEGER PRIMARY KEY, body); INSERT INTO t VALUES (1, 'fox')"
        mark ddb update t 1 body=cat
        sql "CREATE VIRTUAL TABLE f USING fts5(body, content=t); INSERT INTO f (f) VALUES ('rebuild')"
        sql 'CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO f (rowid, body) VALUES (NEW.id, NEW.body); END'
        as app; undo
        rows "SELECT rowid FROM f('fox')" => 1"#;
    check(&cluster, &with_users(&cluster, &[("app", "write:t")]), transcript);
}
