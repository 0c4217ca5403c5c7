//! Where new tables are placed, and schema changes outside shard 0 that are sent as one request.

use serde_json::json;

use super::hashed::three_shards;
use crate::start::check;

const PRELUDE: &str = r#"
    moved() {
        sql 'CREATE TABLE p (id INTEGER PRIMARY KEY, name TEXT); CREATE TABLE c (id INTEGER PRIMARY KEY, p INT REFERENCES p (id));
            CREATE TABLE near (id INTEGER PRIMARY KEY)'
        sql "INSERT INTO p VALUES (1, 'one'), (2, 'two'); INSERT INTO c VALUES (1, 1)"
        ddb table move p c --shards 1 --yes
    }
    shard() { for table; do ddb table show "$table" -o json | tr -d ' \n' | sed 's/.*"shards":\[\([0-9,]*\).*/\1 /'; done; }"#;

/// Checks a transcript in which `via N` sends the following commands to shard N.
pub(super) async fn check_in_shards(transcript: &str) {
    let shards = three_shards().await;
    let endpoints: Vec<String> = shards.iter().map(|shard| shard.endpoints()).collect();
    let via = format!("via() {{ export DDB_ENDPOINTS=$(echo {} | cut -d' ' -f$(($1 + 1))); }}", endpoints.join(" "));
    check(&shards[0], &format!("{PRELUDE}\n{via}"), transcript);
}

#[tokio::test]
#[ignore = "slow"]
async fn a_new_table_joins_the_tables_that_its_request_uses() {
    let transcript = r#"moved
        for n in 0 1 2; do via $n; sql "CREATE TABLE kid$n (p INT REFERENCES P (id))"; sql "CREATE TABLE alone$n (n INT)"; done
        shard kid0 kid1 kid2 alone0 alone1 alone2 => 1 1 1 0 0 0
        @ via 2
        sql 'CREATE TABLE copy AS SELECT * FROM p'; ddb table create typed id p:int:references=p
        sql "CREATE VIRTUAL TABLE words USING fts5 (name, content=p, content_rowid=id); INSERT INTO words (words) VALUES ('rebuild')"
        shard copy typed words; rows "SELECT rowid FROM words('two')" => 1 1 1 2
        sql 'DROP TABLE IF EXISTS nothing_yet; CREATE TABLE IF NOT EXISTS early (p REFERENCES p, l REFERENCES late (id))'
        sql 'CREATE TRIGGER noted AFTER DELETE ON p BEGIN INSERT INTO log VALUES (old.id); END'
        sql 'CREATE TABLE late (id INTEGER PRIMARY KEY); CREATE TABLE log (n INT); CREATE TABLE other (n INT)'
        shard early late log other => 1 1 1 1
        sql 'CREATE TABLE dry AS SELECT * FROM p' --dry-run; ddb table show dry ~> 4
        sql 'CREATE TABLE x (p INT REFERENCES p, n INT REFERENCES near)' ~> 8 several shards
        ddb table create x id p:int:references=p n:int:references=near ~> 8 several shards
        sql 'CREATE TABLE x AS SELECT * FROM p, missing' ~> 4 missing
        ddb table create near id p:int:references=p ~> 5 exists
        sql 'CREATE VIEW v AS SELECT * FROM c'; sql 'CREATE TRIGGER x INSERT ON p BEGIN SELECT * FROM v; END' ~> 8 trigger "x"
        ddb verify"#;
    check_in_shards(transcript).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn moved_tables_are_renamed_rebuilt_and_dropped() {
    let transcript = r#"moved
        @ via 2
        sql 'ALTER TABLE p RENAME TO near' ~> 5 exists
        sql 'ALTER TABLE p RENAME TO p2'; sql "ALTER TABLE p2 RENAME TO p; INSERT INTO p VALUES (3, 'three')"
        mark sql 'PRAGMA foreign_keys = OFF; CREATE TABLE new_p (id INTEGER PRIMARY KEY); INSERT INTO new_p SELECT id FROM p; DROP TABLE p; ALTER TABLE new_p RENAME TO p'
        shard p; rows 'SELECT * FROM p' => 1 1 2 3
        sql 'INSERT INTO c VALUES (2, 9)' ~> 5 foreign key
        undo
        rows 'SELECT name FROM p' => one two three
        sql 'ALTER TABLE p ALTER COLUMN name TO name TEXT COLLATE NOCASE'
        rows "SELECT id FROM p WHERE name = 'TWO'" => 2
        sql 'DROP TABLE c; DROP TABLE p'; sql 'CREATE TABLE p (n INT); CREATE TABLE new_p (n INT)'
        shard p new_p => 0 0
        ddb verify; via 0; ddb shard remove 1 --yes"#;
    check_in_shards(transcript).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_name_gets_one_table_whoever_has_claimed_it() {
    let transcript = r#"moved; ddb table create far id:int --shards 2
        sql 'CREATE TABLE gone (f REFERENCES far, a REFERENCES stale_a, b REFERENCES stale_b)'; sql 'DROP TABLE gone'
        sql 'CREATE TABLE stale_a (n INT)'; sql 'CREATE TABLE stale_b AS SELECT * FROM p'
        shard stale_a stale_b => 0 1
        for n in 1 2 3; do for from in near p far; do sql -q "CREATE TABLE t$n AS SELECT id FROM $from" > /dev/null && echo $n & done; wait; done => 1 2 3
        rows "SELECT name FROM sqlite_master WHERE name LIKE 't_' ORDER BY 1" => t1 t2 t3
        for n in 0 1 2; do via $n; sql -q 'CREATE TABLE IF NOT EXISTS kid (p INT REFERENCES p)' > /dev/null && echo ok & done; wait => ok ok ok"#;
    check_in_shards(transcript).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_new_name_needs_its_right_and_reveals_no_hidden_table() {
    let transcript = r#"moved; echo long-enough-password > password; ddb user create boss admin --password-file password
        ddb login boss --password-file password; ddb -q token create app schema:p schema:kid > app; ddb auth on --yes
        @ via 2; export DDB_TOKEN=$(cat app)
        sql 'CREATE TABLE kid (p INT REFERENCES p)'
        shard kid => 1
        sql 'CREATE TABLE vacant (p INT REFERENCES p)' ~> 9
        sql 'CREATE TABLE near (p INT REFERENCES p)' ~> 9
        sql 'ALTER TABLE kid RENAME TO near' ~> 9"#;
    check_in_shards(transcript).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_retry_gets_its_answer_after_its_tables_are_gone() {
    let shards = three_shards().await;
    check(&shards[0], PRELUDE, "moved");
    let send = async |shard: usize, key: usize, query: &str| {
        let request = shards[shard].http.post(format!("{}/v1/sql?timeout=30s", shards[shard].nodes[0].address));
        let request =
            request.header("idempotency-key", format!("key-{key}")).header("content-type", "application/json");
        let response = request.body(json!({"query": query, "write": true}).to_string()).send().await.unwrap();
        (response.status().as_u16(), response.text().await.unwrap())
    };
    let queries = [
        "CREATE INDEX by_name ON p (name); CREATE TRIGGER noted INSERT ON p BEGIN SELECT 1; END",
        "DROP INDEX by_name",
        "DROP TRIGGER noted",
        "CREATE TABLE copy AS SELECT * FROM c; DROP TABLE c",
        "ALTER TABLE p RENAME TO q; DELETE FROM q WHERE id = 1",
        "DROP TABLE q; DROP TABLE copy",
    ];
    let mut answers = Vec::new();
    for (key, query) in queries.iter().enumerate() {
        answers.push(send(0, key, query).await);
        assert_eq!(answers[key].0, 200, "{answers:?}");
        for (earlier, answer) in answers.iter().enumerate() {
            for shard in 0..3 {
                assert_eq!(&send(shard, earlier, queries[earlier]).await, answer);
            }
        }
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn only_the_drop_of_a_missing_index_or_trigger_needs_all_shards() {
    let mut shards = three_shards().await;
    let create =
        "CREATE TABLE t (n INT); CREATE INDEX by_n ON t (n); CREATE TRIGGER noted INSERT ON t BEGIN SELECT 1; END";
    shards[0].commit(1, create).await;
    shards[2].kill(201);
    let send = async |key: &str, query: &str| {
        let body = json!({"query": query, "write": true});
        shards[0].send(1, "POST", "/v1/sql?timeout=19s", &[("idempotency-key", key)], Some(body)).await.unwrap()
    };
    for (key, query) in [("index", "DROP INDEX IF EXISTS by_n"), ("trigger", "DROP TRIGGER IF EXISTS noted")] {
        let dropped = send(key, query).await.expect(200);
        assert_eq!(send(key, query).await.text, dropped.text);
        let missing = send(&format!("missing-{key}"), query).await.expect(503);
        assert_eq!(missing.json["error"]["message"], "shard 2 does not answer");
        assert_eq!(missing.json["error"]["outcome"], "not_applied");
    }
}
