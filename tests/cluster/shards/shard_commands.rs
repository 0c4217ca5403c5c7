//! Migrations, reloads and the plans of moves in a cluster with shards.

use std::fs;

use serde_json::{Value, json};

use super::hashed::three_shards;

#[tokio::test]
async fn migrations_change_moved_and_hashed_tables() {
    let shards = three_shards().await;
    let run = |words: &str, code| shards[0].type_in(&format!("{words} --timeout 60s"), code);
    let write = |name: &str, sql: &str| fs::write(shards[0].path().join(name), sql).unwrap();
    run("table create moved id:int --shards 1", 0);
    run("table create hashed id:int --shards 0,2", 0);
    write("1.sql", "ALTER TABLE moved ADD COLUMN c TEXT; INSERT INTO moved VALUES (1, 'a');");
    write("2.sql", "BEGIN; ALTER TABLE hashed ADD COLUMN c TEXT; COMMIT;");
    write("3.sql", "INSERT INTO moved VALUES (2, 'b');\nINSERT INTO moved VALUES (1, 'b');");
    let said = run("migrate .", 5);
    assert!(said.contains("3.sql, line 2") && !said.contains("(line"), "{said}");
    write("3.sql", "DELETE FROM moved; INSERT INTO hashed VALUES (1, 'b');");
    assert!(run("migrate .", 8).contains("for each shard, or first run: ddb table move"));
    write("3.sql", "ALTER TABLE moved RENAME TO renamed;");
    write("4.sql", "DROP TABLE hashed;");
    run("migrate .", 0);
    run("migrate . --check", 0);
    assert_eq!(run("export renamed -o csv", 0), "id,c\n1,a\n");
}

#[tokio::test]
async fn config_reload_reaches_all_shards() {
    let mut shards = three_shards().await;
    for shard in &shards {
        let config = fs::read_to_string(shard.config()).unwrap();
        fs::write(shard.config(), config.replacen('{', r#"{"audit": "all","#, 1)).unwrap();
    }
    let reloaded = shards[0].type_in("config reload -o csv --timeout 60s", 0);
    assert!([1, 101, 201].iter().all(|id| reloaded.contains(&format!("\n{id},audit,"))), "{reloaded}");
    shards[2].kill(201);
    let said = shards[0].type_in("config reload --timeout 60s", 1);
    assert!(said.contains("1 of 3 nodes kept their old configuration; shard 2 does not answer"), "{said}");
    shards[0].type_in("config reload 101", 0);
}

#[tokio::test]
async fn table_move_prints_only_json() {
    let shards = three_shards().await;
    let run = |words: &str, code| -> Value {
        serde_json::from_str(&shards[0].type_in(&format!("{words} -o json --timeout 60s"), code)).unwrap()
    };
    for words in ["table create t id", "table create u id --shards 1", "insert t 1", "insert t 2", "insert u 1"] {
        run(words, 0);
    }
    let plan = json!({"tables": ["t", "u"], "shards": [1], "rows": 2, "revision": null});
    assert_eq!(run("table move t u --shards 1 --dry-run", 0), plan);
    assert!(run("table move t --shards 1", 2)["error"].is_object());
    assert_eq!(run("table move t --shards 0 --dry-run", 0)["rows"], 0);
}
