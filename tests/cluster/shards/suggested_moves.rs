//! After the command that a `cross_shard` error suggests, the refused request succeeds.

use super::shared_schema::check_in_shards;

#[tokio::test]
#[ignore = "slow"]
async fn suggested_move_brings_whole_groups_together() {
    let transcript = r#"sql 'CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE "c 1" (id INTEGER PRIMARY KEY, p REFERENCES P); CREATE TABLE g (c REFERENCES "c 1")'
        sql 'CREATE TABLE stray (id INTEGER PRIMARY KEY); CREATE VIRTUAL TABLE f USING fts5 (x); CREATE VIEW v AS SELECT * FROM p'
        obey move 1 p ~> 0 ddb table move 'c 1' g p --shards 1
        @ move 1 p 'c 1' g; move 0 stray f; via 2
        obey sql 'INSERT INTO STRAY SELECT * FROM v' ~> 0 ddb table move stray --shards 1
        obey driver BEGIN 'DELETE FROM p' 'CREATE TABLE n (a REFERENCES p, b REFERENCES stray)' ROLLBACK
        obey sql 'DELETE FROM p; PRAGMA user_version = 3'
        obey sql 'DELETE FROM p; CREATE VIEW w AS SELECT 1'
        obey driver BEGIN 'DELETE FROM p' 'DROP VIEW w' ROLLBACK
        obey sql 'DELETE FROM p; DELETE FROM stray; DROP VIEW w'
        obey rows "SELECT * FROM f, p WHERE f MATCH 'a'"
        obey driver "SELECT * FROM f, p WHERE f MATCH 'a'" ~> 0 MATCH
        obey driver 'SELECT "text" FROM stray, p' ~> 0 double quotes
        obey driver 'SELECT last_insert_rowid(), changes() FROM stray, p' ~> 0 changes()
        mkdir m; echo 'DELETE FROM p; DELETE FROM stray;' > m/1.sql; obey ddb migrate m
        obey sql 'CREATE TRIGGER t INSERT ON g BEGIN SELECT * FROM v; END' ~> 0 uses view "v"
        @ via 2
        move 1 p 'c 1' g ~> 8 view "v" stays in shard 0"#;
    check_in_shards(transcript).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn suggested_move_makes_a_hashed_table_whole() {
    let transcript = r#"sql 'CREATE TABLE "h 1" (id INTEGER PRIMARY KEY AUTOINCREMENT, x INT); CREATE TABLE near (id INTEGER PRIMARY KEY)'
        @ move 1,2 'h 1'
        obey driver 'INSERT INTO "h 1" VALUES (1, 1), (2, 2)'
        obey sql 'INSERT INTO near SELECT id FROM "h 1"'
        obey sql 'ALTER TABLE "h 1" ADD y INT; ALTER TABLE "h 1" ADD z INT'
        obey sql "UPDATE sqlite_sequence SET seq = 50 WHERE name = 'h 1'"
        obey sql 'CREATE UNIQUE INDEX u ON "h 1" (x)'"#;
    check_in_shards(transcript).await;
}
