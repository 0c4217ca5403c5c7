//! A foreign key holds for every new write, whatever orphans exist, and old orphans stop nothing else.

use ddb_sql::each_statement;
use rusqlite::Connection;
use serde_json::Value;

use super::hrana::{Stream, execute};
use super::hrana_oracle::on_sqlite;
use crate::harness::Cluster;
use crate::shards::three_shards;
use crate::start::check;

/// Row 2 of `c` loses its parent, and `strays` their parent table.
const ORPHANS: &str = "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE gone (id INTEGER PRIMARY KEY);
    CREATE TABLE c (id INTEGER PRIMARY KEY, p INT REFERENCES p ON DELETE CASCADE ON UPDATE CASCADE, n INT);
    CREATE TABLE strays (g INT REFERENCES gone);
    INSERT INTO p VALUES (1), (2); INSERT INTO c (p) VALUES (1), (2);
    PRAGMA foreign_keys = OFF; DROP TABLE gone; INSERT INTO strays VALUES (5);
    DROP TABLE p; CREATE TABLE p (id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1); PRAGMA foreign_keys = ON";

const ORPHAN_LIST: &str = "rows 'PRAGMA foreign_key_check' => c,2,p,0 strays,1,gone,0";

async fn store_orphans(cluster: &Cluster) -> Stream {
    let mut stream = Stream::default();
    stream.expect(cluster, &Vec::from_iter(each_statement(ORPHANS).map(|sql| (sql, "ok")))).await;
    stream
}

#[tokio::test]
async fn writes_beside_orphans_do_what_they_do_on_sqlite() {
    let cluster = Cluster::start(1).await;
    let mut stream = store_orphans(&cluster).await;
    let sqlite = Connection::open_in_memory().unwrap();
    sqlite.execute_batch(ORPHANS).unwrap();
    let writes = "INSERT INTO c (p) VALUES (77); INSERT INTO c (p) VALUES (2); INSERT INTO c (p) VALUES (1), (NULL);
        UPDATE c SET n = 1; UPDATE c SET p = 78 WHERE id = 2; INSERT INTO strays VALUES (6);
        UPDATE p SET id = 3; DELETE FROM p WHERE id = 3;
        BEGIN; PRAGMA defer_foreign_keys = ON; INSERT INTO c (p) VALUES (4); INSERT INTO p VALUES (4); COMMIT;
        PRAGMA foreign_keys = OFF; BEGIN; CREATE TABLE copy (id INTEGER PRIMARY KEY); INSERT INTO copy SELECT id FROM p;
        DROP TABLE p; ALTER TABLE copy RENAME TO p; COMMIT; PRAGMA foreign_keys = ON;
        DELETE FROM p; DROP TABLE p; CREATE TABLE p (id INT); INSERT INTO p VALUES (2); DELETE FROM p;
        DROP TABLE p; CREATE TABLE p (id INTEGER PRIMARY KEY); INSERT INTO p VALUES (2); DELETE FROM p";
    for write in each_statement(writes) {
        for sql in [write, "SELECT * FROM c", "PRAGMA foreign_key_check(c)"] {
            let answer = stream.request(&cluster, execute(sql)).await;
            let expected = on_sqlite(&sqlite, sql);
            let rows = if expected[0].is_array() { &expected[1] } else { &Value::Null };
            assert_eq!(answer["response"]["result"]["rows"], *rows, "{sql} after {write}: {answer} {expected}");
        }
    }
}

#[tokio::test]
async fn commit_without_foreign_keys_adds_no_orphan_beside_a_parent_table() {
    let cluster = Cluster::start(1).await;
    let mut stream = store_orphans(&cluster).await;
    stream.expect(&cluster, &[("DROP TABLE p", "SQLITE_CONSTRAINT"), ("PRAGMA foreign_keys = OFF", "ok")]).await;
    let create = "CREATE TABLE p (id INTEGER PRIMARY KEY)";
    for writes in [
        &["INSERT INTO c (p) VALUES (2)"][..],
        &["DELETE FROM p"],
        &["DROP TABLE p", create],
        &["DELETE FROM p", "DROP TABLE p", create],
        &["DROP TABLE p", "INSERT INTO c (p) VALUES (9)", create, "INSERT INTO p VALUES (1)"],
        &["PRAGMA legacy_alter_table = ON", "ALTER TABLE p RENAME TO old", create],
    ] {
        let steps = ["BEGIN"].iter().chain(writes).map(|sql| (*sql, "ok"));
        let end = [("COMMIT", "SQLITE_CONSTRAINT"), ("ROLLBACK", "ok")];
        stream.expect(&cluster, &Vec::from_iter(steps.chain(end))).await;
    }
    check(&cluster, "", &format!("sql 'PRAGMA foreign_keys = OFF; DROP TABLE p' ~> 5 foreign key\n{ORPHAN_LIST}"));
}

#[tokio::test]
async fn old_orphans_stop_no_restore() {
    let cluster = Cluster::start(1).await;
    store_orphans(&cluster).await;
    let transcript = format!(
        "ddb backup all.ddb
        ddb restore all.ddb --replace --dry-run
        ddb restore all.ddb --replace --yes
        ddb restore all.ddb --table p --replace --dry-run
        ddb restore all.ddb --table p --replace --yes
        lines id 1 3 | ddb import p - --replace-table --yes
        lines id 3 | ddb import p - --replace-table --yes ~> 5 foreign key
        {ORPHAN_LIST}
        ddb insert c 3 p=3
        ddb restore all.ddb --table p --replace --dry-run ~> 5 foreign key
        ddb restore all.ddb --table p --replace --yes ~> 5 foreign key
        ddb insert c 4 p=2 ~> 5 foreign key"
    );
    check(&cluster, "", &transcript);
}

#[tokio::test]
async fn old_orphans_stop_no_undo() {
    let cluster = Cluster::start(1).await;
    store_orphans(&cluster).await;
    let transcript = format!(
        "mark ddb update c 2 n=1; undo
        mark ddb delete p 1; undo
        mark ddb table drop c --yes; undo
        mark sql 'DROP TABLE c; DROP TABLE p'; undo
        mark sql 'ALTER TABLE p ADD n; UPDATE p SET n = 1'; undo
        rows 'SELECT * FROM c' => 1,1, 2,2,
        {ORPHAN_LIST}
        ddb insert c 4 p=2 ~> 5 foreign key
        mark ddb table drop c --yes; ddb delete p 1; undo ~> 5 refers to no row"
    );
    check(&cluster, "", &transcript);
}

#[tokio::test]
async fn copy_of_an_orphan_needs_a_key_that_is_off() {
    let cluster = Cluster::start(1).await;
    store_orphans(&cluster).await;
    let transcript = format!(
        "ddb dump > all.sql; ddb database create copy
        ddb --database copy import --all all.sql ~> 5 --skip-unsupported
        ddb --database copy import --all all.sql --skip-unsupported ~> 0 is not enforced
        rows --database copy 'PRAGMA foreign_key_check' => c,2,p,0 strays,1,gone,0
        mark sql 'ALTER TABLE c DROP n'; undo ~> 5 refers to no row
        ddb table alter c no-enforce; undo
        {ORPHAN_LIST}"
    );
    check(&cluster, "", &transcript);
}

#[tokio::test]
#[ignore = "slow"]
async fn orphans_move_with_their_tables() {
    let shards = three_shards().await;
    store_orphans(&shards[0]).await;
    let transcript = "ddb table move p c --shards 1 --yes
        rows 'PRAGMA foreign_key_check(c)' => c,2,p,0
        rows 'PRAGMA foreign_key_check' ~> 0 table \"c\" is in another shard
        ddb backup all.ddb; ddb restore all.ddb --replace --yes
        ddb insert c 4 p=2 ~> 5 foreign key
        ddb delete p 1
        rows 'SELECT id FROM c' => 2";
    check(&shards[0], "", transcript);
}
