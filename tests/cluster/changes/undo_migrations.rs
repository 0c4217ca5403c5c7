//! The undo of a migration, and tables of the past in SQL, as commands and routes offer them. The unit tests of `ddb_sql`
//! have the kinds of migration.

use std::path::Path;

use serde_json::{Value, json};

use super::dropped_tables::run;
use crate::harness::Cluster;
use crate::security::{ask, closed, say, token};
use crate::upgrading::formats::copy;

const USERS: &str = r#"
    mkdir migrations
    echo "CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT, city TEXT)" > migrations/1_users.sql
    ddb migrate migrations
    ddb sql --write "INSERT INTO users VALUES (1, 'Ahmed', 'Cairo'), (2, 'Sara', 'Doha')"
    migrate() { echo "$2" > "migrations/$1.sql"; ddb migrate migrations > /dev/null; rev history --all; }
"#;

#[test]
fn file_is_reverted_with_its_record_and_runs_again() {
    let script = r#"
        at=$(migrate 2_cities 'CREATE TABLE cities (name TEXT); ALTER TABLE users DROP COLUMN city')
        is '1,Cairo 2,Doha' sql "SELECT id, city FROM users JOIN \"users@$((at - 1))\" USING (id)"
        ddb sql --write "INSERT INTO users VALUES (3, 'Omar'); INSERT INTO cities VALUES ('Oslo')"
        says 5 'discard-new' undo $at --yes
        says 0 'bring back column "city" of table "users"' undo $at --discard-new --dry-run
        says 0 'table "users": copied, 2 rows changed, 1 row given a default; values return in city' undo $at --discard-new --dry-run
        says 2 'do not go with --table' undo $at --sql --table users
        says 2 'redefines no table' undo $((at + 1)) --discard-new --yes
        ddb undo $at --sql > refused.sql
        says 5 'row "1" of table "cities"' sql --write --yes -f refused.sql
        ddb undo $at --sql --discard-new > undo.sql
        undone=$(rev sql --write --yes -f undo.sql)
        is '1,Ahmed,Cairo 2,Sara,Doha 3,Omar,' search users
        says 5 'no longer defined' sql --write --yes -f undo.sql
        says 0 'brought back tables users, cities with 4 rows' undo $undone --yes
        is Oslo sql 'SELECT name FROM cities'
        says 0 '"schema_changes": *2' undo $at --discard-new --yes -o json
        says 0 'applied 2_cities' migrate migrations
        ddb verify
    "#;
    run("1", &[USERS, script].concat());
}

#[test]
fn index_trigger_and_view_go_with_the_record() {
    let script = r#"
        at=$(migrate 2_objects "CREATE INDEX by_name ON users (name); CREATE VIEW names AS SELECT name FROM users;
            CREATE TRIGGER keep BEFORE DELETE ON users BEGIN SELECT RAISE(ABORT, 'no'); END; PRAGMA user_version = 2")
        says 0 'stays in place' undo $at --table ddb_migrations --dry-run
        says 0 'reverted 4 schema changes and 1 row' undo $at --yes
        says 0 'applied 2_objects' migrate migrations
        dropped=$(rev sql --write 'DROP VIEW names')
        says 0 "$dropped  names: altered" history --all
        added=$(rev sql --write 'ALTER TABLE users ADD COLUMN age INT')
        says 2 -migration undo $dropped..$added --yes
        says 0 'reverted 2 schema changes and 0 rows' undo $dropped..$added --migration --yes
        is 'Ahmed Sara' sql 'SELECT * FROM names'
    "#;
    run("1", &[USERS, script].concat());
}

#[test]
fn rebuild_is_brought_back_or_else_copied() {
    let script = r#"
        at=$(migrate 2_rebuild "CREATE TABLE copy (id INTEGER PRIMARY KEY, name TEXT NOT NULL, city TEXT);
            INSERT INTO copy SELECT id, upper(name), city FROM users; DROP TABLE users; ALTER TABLE copy RENAME TO users")
        says 0 'would bring back table users' undo $at --dry-run
        ddb update users 2 name=Lina
        says 5 'on-conflict skip' undo $at --yes
        says 0 'reverted 1 schema change and 2 rows' undo $at --on-conflict skip --yes
        is '1,Ahmed,Cairo 2,Lina,Doha' search users
    "#;
    run("1", &[USERS, script].concat());
}

#[test]
fn earlier_writes_are_undone_across_a_migration_that_was_undone() {
    let script = r#"
        for migration in 'ALTER TABLE users DROP COLUMN city' 'DROP TABLE users; PRAGMA user_version = 2'; do
            updated=$(rev sql --write --yes "UPDATE users SET city = 'Oops'")
            deleted=$(rev delete users 1)
            ddb undo $(rev sql --write --yes "$migration") --yes
            says 0 Oops history users 1
            ddb undo $deleted --yes
            is '1,Ahmed,Oops 2,Sara,Oops' search users
            ddb undo $updated --yes
            is '1,Ahmed,Cairo 2,Sara,Doha' search users
        done
    "#;
    run("1", &[USERS, script].concat());
}

#[test]
fn earlier_write_is_undone_after_a_migration_was_undone_twice() {
    let script = r#"
        deleted=$(rev delete users 1)
        at=$(rev sql --write --yes 'ALTER TABLE users DROP city')
        for step in undo redo undo; do at=$(rev undo $at --yes); done
        ddb undo $deleted --yes
        is '1,Ahmed,Cairo 2,Sara,Doha' search users
    "#;
    run("1", &[USERS, script].concat());
}

#[test]
fn copy_of_an_undo_is_an_ordinary_rebuild_under_another_name() {
    let script = r#"
        ddb insert users 3 name=Omar city=Oslo
        deleted=$(rev delete users 2)
        migrate 2_staging "CREATE TABLE n (id INTEGER PRIMARY KEY, name TEXT, city TEXT, state DEFAULT 'new')"
        ddb undo $(rev sql --write --yes 'ALTER TABLE n DROP state') --yes
        migrate 3_swap 'INSERT INTO n (id, name, city) SELECT * FROM users; DROP TABLE users; ALTER TABLE n RENAME TO users'
        ddb undo $deleted --yes
        is '1,Ahmed,Cairo,new 2,Sara,Doha,new 3,Omar,Oslo,new' search users
    "#;
    run("1", &[USERS, script].concat());
}

#[test]
fn unchanged_documents_stay_when_their_content_returns() {
    let script = r#"
        ddb sql --write "CREATE VIRTUAL TABLE words USING fts5(name, content=users, content_rowid=id);
            INSERT INTO words (rowid, name) VALUES (1, 'Ahmed')"
        dropped=$(rev sql --write --yes 'DROP TABLE users')
        ddb sql --write "INSERT INTO words (words, rank) VALUES ('rank', 'bm25(2.0)')"
        ddb undo $dropped --yes
        is 1 sql "SELECT rowid FROM words('Ahmed OR Sara')"
    "#;
    run("1", &[USERS, script].concat());
}

#[test]
fn documents_that_followed_a_rebuild_are_filled_again() {
    let script = r#"
        ddb sql --write "CREATE VIRTUAL TABLE words USING fts5(name, content=users, content_rowid=id)"
        at=$(migrate 2_rebuild "CREATE TABLE copy (id INTEGER PRIMARY KEY, name TEXT, city TEXT);
            INSERT INTO copy SELECT id, city, name FROM users; DROP TABLE users; ALTER TABLE copy RENAME TO users")
        ddb sql --write "INSERT INTO words (words) VALUES ('rebuild')"
        ddb undo $at --yes
        is 2 sql "SELECT rowid FROM words('Sara')"

        dropped=$(rev sql --write --yes 'DROP TABLE words')
        ddb insert users 3 name=Sara
        ddb undo $dropped --yes
        is '2 3' sql "SELECT rowid FROM words('Sara')"
    "#;
    run("1", &[USERS, script].concat());
}

#[test]
fn migration_in_one_shard_is_reverted() {
    let script = r#"
        ddb table move users --shards 1 --yes
        at=$(rev sql --write --yes 'ALTER TABLE users DROP COLUMN city')
        ddb insert users 3 name=Omar
        is 'Cairo Doha' sql "SELECT city FROM \"users@$((at - 1))\""
        says 0 'reverted 1 schema change and 3 rows' undo $at --yes
        is '1,Ahmed,Cairo 2,Sara,Doha 3,Omar,' search users
    "#;
    run("2", &[USERS, script].concat());
}

const NOTES: &str = "PRAGMA sqlite_types = EXACT; CREATE TABLE notes (id INTEGER PRIMARY KEY, body TEXT); \
                     INSERT INTO notes VALUES (1, 'secret')";

#[tokio::test]
async fn request_needs_schema_and_takes_effect_once() {
    let cluster = Cluster::start(3).await;
    cluster.commit(1, NOTES).await;
    let revision = cluster.commit(1, "ALTER TABLE notes DROP COLUMN body").await;
    cluster.post(2, "/v1/undo", json!({"revision": revision})).await.expect(400);
    let mut answers = Vec::new();
    for node in [2, 3] {
        let body = json!({"revision": revision, "schema": true});
        let answer = cluster.send(node, "POST", "/v1/undo", &[("idempotency-key", "once")], Some(body)).await.unwrap();
        answers.push(answer.expect(200).json);
    }
    let expected = json!({"rows": 1, "transactions": 1, "revision": revision + 1, "schema_changes": 1});
    assert_eq!(answers, [expected.clone(), expected]);
    assert_eq!(cluster.rows(1, "SELECT body FROM notes").await, json!([["secret"]]));

    let past = format!("SELECT * FROM \"notes@{revision}\"");
    assert_eq!(cluster.rows(1, &past).await, json!([[1]]));
    let pipeline = json!({"requests": [{"type": "execute", "stmt": {"sql": past}}]});
    let error = cluster.post(1, "/v2/pipeline", pipeline).await.json["results"][0]["error"]["message"].take();
    assert!(error.as_str().is_some_and(|message| message.contains("no such table")), "{error}");
}

#[tokio::test]
async fn undo_needs_rights_only_to_its_own_tables() {
    let cluster = closed(1).await;
    let [admin, owner, writer, stranger] =
        [("root", "admin"), ("owner", "schema:notes"), ("writer", "write:notes"), ("stranger", "schema:other")]
            .map(|(name, right)| token(&cluster, name, right));
    let post = async |token: &str, path: &str, body: Value| ask(&cluster, 1, token, ("POST", path), Some(body)).await;
    let mut revision = 0;
    for query in [NOTES, "ALTER TABLE notes DROP COLUMN body"] {
        let written = post(&admin, "/v1/sql", json!({"query": query, "write": true})).await.expect(200);
        revision = written.json["revision"].as_u64().unwrap();
    }
    let past = json!({"query": format!("SELECT body FROM \"notes@{}\"", revision - 1)});
    assert_eq!(post(&writer, "/v1/sql", past.clone()).await.expect(200).json["rows"], json!([["secret"]]));
    post(&stranger, "/v1/sql", past).await.expect(403);
    for option in ["sql", "dry_run", "schema"] {
        let mut body = json!({"revision": revision, "schema": true});
        body[option] = true.into();
        assert!(post(&writer, "/v1/undo", body.clone()).await.expect(403).text.contains("schema:notes"));
        assert!(!post(&stranger, "/v1/undo", body.clone()).await.expect(403).text.contains("notes"));
        post(&owner, "/v1/undo", body).await.expect(200);
    }
    assert!(say(&cluster, "history --all", 0).contains("owner"));
}

/// A killed node. Revision 2 has deleted a row, 3 has dropped a column, and 4 has created a view and set `user_version`. The
/// undo of 3 is only in its log.
#[tokio::test]
async fn history_of_release_0_7_can_be_undone() {
    let mut cluster = Cluster::prepare(1, json!({}));
    copy(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/formats/0.7/undo"), &cluster.data(1));
    cluster.spawn(1);
    cluster.led_by(1).await;
    assert!(cluster.ok(&["undo", "4", "--yes"]).contains("reverted 2 schema changes"));
    cluster.ok(&["undo", "2", "--yes"]);
    assert_eq!(cluster.rows(1, "SELECT * FROM users").await, json!([[1, "Cairo"], [2, "Doha"]]));
}
