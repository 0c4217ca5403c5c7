//! What the tables of all shards share: views, `sqlite_sequence`, index names and the records of migrations.

use super::hashed::three_shards;
use crate::start::check;

/// `via N` sends commands to shard N. `driver` sends statements on one connection, and fails with the messages of their
/// errors. `obey` expects a command to be refused, runs the command that the error ends with, and tries again.
const PRELUDE: &str = r#"via() { export DDB_ENDPOINTS=$(echo $SHARDS | cut -d' ' -f$(($1 + 1))); }
    move() { to=$1; shift; ddb -q table move "$@" --shards $to --yes; }
    driver() {
        steps=$(lines "$@" | sed 's/"/\\"/g; s/.*/{"type":"execute","stmt":{"sql":"&"}},/')
        curl -fsS "$DDB_ENDPOINTS/v2/pipeline" --json "{\"requests\":[$steps{\"type\":\"close\"}]}" > reply
        ! sed 's/\\"//g' reply | grep -o '"message":"[^"]*'
    }
    suggested() { eval "$(grep -o 'ddb \(table move\|delete\) [^;]*$' said | tail -1) --yes" >&2; }
    obey() { if "$@" > said 2>&1; then echo not refused; exit 1; fi; cat said >&2; suggested; "$@"; }
    via 0"#;

pub(super) async fn check_in_shards(transcript: &str) {
    let shards = three_shards().await;
    let addresses: Vec<String> = shards.iter().map(|shard| shard.nodes[0].address.to_string()).collect();
    check(&shards[0], &format!("SHARDS='{}'\n{PRELUDE}", addresses.join(" ")), transcript);
}

#[tokio::test]
#[ignore = "slow"]
async fn change_that_a_view_cannot_follow_is_refused() {
    let transcript = r#"sql "CREATE TABLE it (id INTEGER PRIMARY KEY, state TEXT, a, b); INSERT INTO it (state) VALUES ('draft'), ('live')"
        sql 'CREATE TABLE near (id INTEGER PRIMARY KEY, x); CREATE VIEW pair AS SELECT x FROM near JOIN it USING (id)'
        sql "CREATE VIEW pub AS SELECT id FROM it WHERE state <> 'draft'"; move 1 it
        @ via 2
        driver BEGIN 'ALTER TABLE it RENAME state TO status' COMMIT ~> 1 view pub in shard 0
        sql 'ALTER TABLE it RENAME TO other' ~> 8 views "pair", "pub"
        sql 'ALTER TABLE it DROP state' ~> 2 error in view pub
        ddb table alter it rename state to status ~> 8 view "pub"
        ddb table alter it drop state --yes ~> 2 error in view pub
        ddb table rename it other ~> 8 "pub"
        sql 'ALTER TABLE it RENAME a TO c'; ddb table alter it rename c to a
        sql 'ALTER TABLE near RENAME x TO y'; ddb table alter near rename y to z; rows 'SELECT z FROM pair' ~> 0
        driver BEGIN 'CREATE TABLE n (id INTEGER PRIMARY KEY, state TEXT, a, b)' 'INSERT INTO n SELECT * FROM it' 'DROP TABLE it' 'ALTER TABLE n RENAME TO it' COMMIT
        move 0,1 it
        via 0; sql 'ALTER TABLE it RENAME state TO status' ~> 8 view "pub"
        via 0; ddb table alter it rename state to status ~> 8 view "pub"
        via 1; ddb table alter it drop state --yes ~> 2 error in view pub
        sql 'ALTER TABLE it DROP a'; ddb table alter it drop b --yes
        obey driver 'ALTER TABLE it RENAME state TO status'
        rows 'SELECT * FROM pub' => 2
        move 1 near; sql 'ALTER TABLE near ADD w REFERENCES later'; sql 'CREATE VIEW later AS SELECT 1' ~> 8 must be in shard 0"#;
    check_in_shards(transcript).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn refusals_name_no_hidden_view_or_table() {
    let transcript = r#"sql 'CREATE TABLE it (id INTEGER PRIMARY KEY, x, y); CREATE TABLE kid (i REFERENCES it); CREATE TABLE near (x)'
        sql 'CREATE VIEW secret AS SELECT x FROM it'; move 1 it kid
        echo correct-horse-battery > password; ddb user create boss admin --password-file password
        ddb login boss --password-file password; ddb -q token create app schema:it write:it write:near > app; ddb auth on --yes
        @ via 2; export DDB_TOKEN=$(cat app)
        sql 'ALTER TABLE it RENAME x TO z' ~> 2 a view depends on the name
        ddb table alter it drop x --yes ~> 2 a view depends on the name
        sql 'ALTER TABLE it RENAME y TO z'
        sql 'INSERT INTO near SELECT x FROM it' ~> 8 bring the tables together"#;
    check_in_shards(transcript).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn refused_query_of_a_hidden_table_does_not_move_its_transaction() {
    let transcript = r#"sql 'CREATE TABLE secret (x); CREATE TABLE near (x)'; move 1 secret
        echo correct-horse-battery > password; ddb user create boss admin --password-file password
        ddb login boss --password-file password; ddb -q token create app schema:new write:new read:near > app; ddb auth on --yes
        @ export DDB_TOKEN=$(cat app); try() { ddb txn -- sh -c "ddb sql --write 'CREATE TABLE new (x)' -q; ddb sql 'SELECT * FROM $1'; ddb sql 'SELECT * FROM near' -o csv; exit 9"; }
        try secret 2> of_secret ~> 9 => x
        try absent 2> of_absent ~> 9 => x
        sed s/secret/absent/g of_secret | diff - of_absent"#;
    check_in_shards(transcript).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn write_to_sqlite_sequence_reaches_the_shard_of_its_tables() {
    let transcript = r#"for t in emp near; do sql "CREATE TABLE $t (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO $t VALUES (504); DELETE FROM $t"; done; move 1 emp
        @ via 2; next() { sql 'INSERT INTO emp DEFAULT VALUES' >&2; rows 'SELECT max(id) FROM emp'; sql 'DELETE FROM emp' >&2; }
        sql "DELETE FROM sqlite_sequence WHERE name = 'emp'" >&2; next => 1
        driver "UPDATE sqlite_sequence SET seq = 40 WHERE name LIKE 'e%'"; next => 41
        driver BEGIN "INSERT INTO sqlite_sequence VALUES ('emp', 70)" COMMIT; next => 71
        driver BEGIN 'DELETE FROM emp' "UPDATE sqlite_sequence SET seq = 0 WHERE name IN ('emp')" COMMIT; next => 1
        driver BEGIN "DELETE FROM sqlite_sequence WHERE name = 'emp'" 'DELETE FROM emp' COMMIT; next => 1
        sql "DELETE FROM emp; DELETE FROM sqlite_sequence WHERE name = 'emp'" >&2; next => 1
        sql "DELETE FROM sqlite_sequence WHERE name = 'emp'; DELETE FROM near" ~> 8 ddb table move emp --shards 0
        driver BEGIN 'DELETE FROM near' "DELETE FROM sqlite_sequence WHERE name = 'emp'" ~> 1 ddb table move emp --shards 0
        rows 'SELECT * FROM sqlite_sequence ORDER BY 1' => emp,1 near,504
        obey sql 'DELETE FROM sqlite_sequence' >&2; rows 'SELECT count(*) FROM sqlite_sequence' => 0"#;
    check_in_shards(transcript).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn index_name_is_taken_in_all_shards() {
    let transcript = r#"sql 'CREATE TABLE a (x); CREATE TABLE b (x); CREATE INDEX i ON a (x)'; move 1 a
        driver 'CREATE INDEX I ON b (x)' ~> 1 already exists
        driver 'CREATE INDEX IF NOT EXISTS i ON b (x)' BEGIN 'DROP INDEX i' 'CREATE INDEX i ON a (x)' COMMIT
        rows "SELECT tbl_name FROM sqlite_master WHERE type = 'index'" => a"#;
    check_in_shards(transcript).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn integrity_check_covers_all_shards() {
    let transcript = r#"sql 'CREATE TABLE a (id INTEGER PRIMARY KEY); CREATE TABLE b (x); CREATE VIEW v AS SELECT 1'; move 1 a b
        for n in 0 1 2; do via $n; rows 'PRAGMA integrity_check'; driver BEGIN 'PRAGMA quick_check(5)' COMMIT; done => ok ok ok
        move 2 b
        for n in 0 1 2; do via $n; rows 'PRAGMA integrity_check(B)'; done => ok ok ok
        driver 'PRAGMA quick_check' 'SELECT * FROM pragma_integrity_check'
        move 1,2 a
        driver 'PRAGMA integrity_check(a)'
        for n in 0 1 2; do via $n; rows 'PRAGMA integrity_check' 2>&1; rows 'PRAGMA quick_check(A)' 2>&1; done => ok ok ok ok ok ok
        rows 'SELECT *, (SELECT count(*) FROM a) FROM pragma_integrity_check' 2>&1 => ok,0"#;
    check_in_shards(transcript).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn undone_migration_can_run_again() {
    let transcript = r#"@ migrate() { ddb migrate m; }; noted() { migrate 2>&1 | sed -n 's/.*revision \([0-9]*\).*/\1/p' > revision; }
        mkdir m; echo 'CREATE TABLE r (id INTEGER PRIMARY KEY, x INT); INSERT INTO r VALUES (1, 1);' > m/1.sql; migrate; move 1 r
        echo 'UPDATE r SET x = 99;' > 'm/2 b.sql'; noted
        echo 'UPDATE r SET x = 0 WHERE 0;' > m/3.sql; migrate
        undo 2> said; cat said ~> 0 ddb delete ddb_migrations '2 b.sql'
        suggested; rm m/3.sql; ddb delete ddb_migrations 3.sql >&2; migrate >&2; rows 'SELECT x FROM r' => 99
        echo 'CREATE TABLE n (id INTEGER PRIMARY KEY, x); INSERT INTO n SELECT * FROM r; DROP TABLE r; ALTER TABLE n RENAME TO r;' > m/3.sql
        echo 'CREATE TABLE kid (r REFERENCES r (id));' > m/4.sql; migrate; ddb table show kid ~> 0 in shard 1
        move 1 ddb_migrations; cp m/3.sql m/5.sql; echo 'CREATE TABLE lone (x);' >> m/5.sql; migrate; ddb table show lone ~> 0 in shard 1
        echo 'UPDATE r SET x = 7;' > m/6.sql; noted; undo >&2; rows 'SELECT max(id) FROM ddb_migrations' => 5.sql"#;
    check_in_shards(transcript).await;
}
