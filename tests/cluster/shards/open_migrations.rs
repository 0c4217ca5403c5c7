//! Schema changes in open transactions, after the table `item` has moved to shard 1.

use serde_json::json;

use super::hashed::three_shards;
use crate::drivers::Stream;
use crate::harness::Cluster;

const NAMES: &str = "SELECT group_concat(name ORDER BY name) FROM sqlite_master";

/// Runs a statement per line, and compares its first value or its error's code with what follows ` => `.
async fn run(stream: &mut Stream, cluster: &Cluster, script: &str) {
    let steps: Vec<_> = script.lines().map(|line| line.split_once(" => ").unwrap_or((line, "ok"))).collect();
    stream.expect(cluster, &steps).await;
}

async fn error_of(stream: &mut Stream, cluster: &Cluster, sql: &str) -> String {
    let reply = stream.request(cluster, json!({"type": "execute", "stmt": {"sql": sql}})).await;
    assert_eq!(reply["error"]["code"], "CROSS_SHARD", "{reply}");
    reply["error"]["message"].as_str().expect("a message").into()
}

async fn with_moved_table() -> (Vec<Cluster>, Stream) {
    let shards = three_shards().await;
    let mut stream = Stream::default();
    let script = "CREATE TABLE item (id INTEGER PRIMARY KEY, n INT)
        INSERT INTO item VALUES (1, 10)
        CREATE TABLE home (id INTEGER PRIMARY KEY)";
    run(&mut stream, &shards[0], script).await;
    shards[0].type_in("table move item --shards 1 --yes", 0);
    (shards, stream)
}

fn assert_in_shard(cluster: &Cluster, table: &str, shard: u8) {
    let shown = cluster.type_in(&format!("table show {table} -o json"), 0);
    let shown: serde_json::Value = serde_json::from_str(&shown).expect("JSON");
    assert_eq!(shown["shards"], json!([shard]), "{table}");
}

#[tokio::test]
#[ignore = "slow"]
async fn moved_table_is_rebuilt_from_any_shard() {
    let (shards, mut stream) = with_moved_table().await;
    let script = format!(
        "PRAGMA foreign_keys = OFF
        BEGIN
        DROP TABLE IF EXISTS new_item
        CREATE TABLE new_item (id INTEGER PRIMARY KEY, n INT NOT NULL)
        PRAGMA foreign_key_check
        INSERT INTO new_item SELECT id, n FROM item
        DROP TABLE item
        {NAMES} => home,new_item
        ALTER TABLE new_item RENAME TO item
        SELECT * FROM new_item => SQLITE_ERROR
        CREATE INDEX by_n ON item (n)
        PRAGMA foreign_key_check
        COMMIT
        {NAMES} => by_n,home,item
        SELECT n FROM item => 10"
    );
    for host in &shards {
        run(&mut stream, host, &script).await;
        assert_in_shard(host, "item", 1);
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn restart_keeps_rows_and_savepoints() {
    let (shards, mut stream) = with_moved_table().await;
    let script = "SAVEPOINT outermost
        CREATE TEMP TABLE seeds AS SELECT 'a' AS name
        CREATE TABLE tag (id INTEGER PRIMARY KEY, name TEXT UNIQUE, at DEFAULT CURRENT_TIMESTAMP)
        INSERT INTO tag (name) SELECT name FROM seeds RETURNING id, at => 1
        INSERT INTO tag (name) VALUES ('a') => SQLITE_CONSTRAINT
        SAVEPOINT nested
        INSERT INTO tag (name) VALUES ('b')
        ROLLBACK TO nested
        INSERT INTO tag (name) VALUES ('c')
        SELECT group_concat(name) FROM tag, item => a,c
        ROLLBACK TO nested
        CREATE TABLE later (n)
        RELEASE outermost
        SELECT group_concat(name) FROM tag => a";
    for host in &shards {
        run(&mut stream, host, script).await;
        assert_in_shard(host, "tag", 1);
        assert_in_shard(host, "later", 1);
        run(&mut stream, host, "BEGIN\nDROP TABLE tag\nDROP TABLE later\nCOMMIT").await;
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn transaction_stays_if_its_results_would_change() {
    let (shards, mut stream) = with_moved_table().await;
    let script = "CREATE TABLE dice (n)\nINSERT INTO dice VALUES (random()) RETURNING 'ok', n";
    for host in &shards {
        run(&mut stream, host, &format!("BEGIN\n{script}\nDELETE FROM item => CROSS_SHARD")).await;
        let error = error_of(&mut stream, host, "DELETE FROM item").await;
        run(&mut stream, host, "COMMIT\nSELECT count(*) FROM dice, item => 1").await;
        assert_in_shard(host, "dice", 0);
        let first = "SELECT 1 FROM \"item\" LIMIT 0";
        assert!(error.contains(first), "{error}");
        run(&mut stream, host, &format!("DROP TABLE dice\nBEGIN\n{first}\n{script}\nDELETE FROM item\nROLLBACK")).await;
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn own_indexes_triggers_and_renamed_tables_are_found() {
    let (shards, mut stream) = with_moved_table().await;
    let script = "CREATE INDEX by_n ON item (n)
        CREATE TRIGGER guard INSERT ON item BEGIN SELECT 1; END
        BEGIN
        CREATE TABLE part (id INTEGER PRIMARY KEY, kind INT REFERENCES kind (id))
        CREATE TABLE kind (id INTEGER PRIMARY KEY)";
    run(&mut stream, &shards[2], script).await;
    let described = stream.request(&shards[2], json!({"type": "describe", "sql": "SELECT n FROM item, part"})).await;
    assert_eq!(described["response"]["result"]["cols"][0]["name"], "n", "{described}");
    let script = format!(
        "DROP INDEX by_n
        ALTER TABLE item RENAME TO thing
        DROP TRIGGER guard
        CREATE TRIGGER guard DELETE ON thing BEGIN DELETE FROM part; END
        CREATE INDEX by_n ON thing (n)
        CREATE INDEX by_kind ON part (kind)
        DROP INDEX by_kind
        PRAGMA foreign_key_check(part)
        COMMIT
        {NAMES} => by_n,guard,home,kind,part,thing"
    );
    run(&mut stream, &shards[2], &script).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn name_that_is_taken_meanwhile_fails_the_whole_commit() {
    let (shards, mut stream) = with_moved_table().await;
    run(&mut stream, &shards[0], "BEGIN\nCREATE TABLE twin (first)\nDELETE FROM item").await;
    run(&mut Stream::default(), &shards[0], "CREATE TABLE twin (second)").await;
    let script = "COMMIT => SQLITE_ERROR\nROLLBACK\nSELECT n FROM item => 10\nSELECT count(second) FROM twin => 0";
    run(&mut stream, &shards[0], script).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn refusal_names_the_tables_and_a_move_that_helps() {
    for (first, used) in [("SELECT * FROM home", "\"home\" in shard 0"), ("CREATE VIEW v AS SELECT 1", "shard 0")] {
        let (shards, mut stream) = with_moved_table().await;
        let begin = format!("BEGIN\nCREATE TABLE fresh (n)\n{first}");
        run(&mut stream, &shards[2], &begin).await;
        let error = error_of(&mut stream, &shards[2], "DELETE FROM item").await;
        assert!(error.contains(&format!("needs \"item\" in shard 1, but its transaction uses {used}")), "{error}");
        let split = error_of(&mut stream, &shards[2], "SELECT * FROM home, item").await;
        let command = error.split_once("ddb ").unwrap().1;
        assert!(split.ends_with(command), "{split}");
        run(&mut stream, &shards[2], "SELECT count(*) FROM fresh => 0\nROLLBACK").await;
        shards[0].type_in(&format!("{command} --yes"), 0);
        run(&mut stream, &shards[2], &format!("{begin}\nDELETE FROM item\nCOMMIT")).await;
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn write_to_a_sequence_decides_the_shard() {
    let (shards, mut stream) = with_moved_table().await;
    let script = "CREATE TABLE part (id INTEGER PRIMARY KEY AUTOINCREMENT, item INT REFERENCES item (id))
        INSERT INTO part (item) VALUES (1)
        BEGIN
        UPDATE sqlite_sequence SET seq = seq + 10 WHERE name = 'part'
        CREATE TABLE later (n)
        COMMIT
        INSERT INTO part (item) VALUES (1) RETURNING id => 12";
    run(&mut stream, &shards[2], script).await;
    assert_in_shard(&shards[0], "later", 1);
}

#[tokio::test]
async fn sequences_and_key_checks_restart_a_transaction() {
    let (shards, mut stream) = with_moved_table().await;
    let create = "CREATE TABLE part (id INTEGER PRIMARY KEY AUTOINCREMENT, item INT REFERENCES item (id))";
    run(&mut stream, &shards[0], create).await;
    shards[0].type_in("table alter part no-enforce", 0);
    let script = "INSERT INTO part (item) VALUES (7)
        PRAGMA foreign_key_check => part
        BEGIN
        CREATE TABLE checked (n)
        PRAGMA foreign_key_check => part
        COMMIT
        BEGIN
        CREATE TABLE numbered (n)
        UPDATE sqlite_sequence SET seq = 99 WHERE name = 'part'
        COMMIT
        INSERT INTO part (item) VALUES (1) RETURNING id => 100";
    run(&mut stream, &shards[2], script).await;
    assert_in_shard(&shards[0], "checked", 1);
    assert_in_shard(&shards[0], "numbered", 1);
}

#[tokio::test]
#[ignore = "slow"]
async fn second_instance_does_not_repeat_a_migration() {
    let (shards, mut first) = with_moved_table().await;
    run(&mut first, &shards[0], "INSERT INTO home VALUES (1)\nALTER TABLE home ADD n INT").await;
    let openings = ["BEGIN IMMEDIATE", "BEGIN", "BEGIN IMMEDIATE\nCREATE TEMP TABLE scratch (n)"];
    for (round, (host, opening)) in shards.iter().zip(openings).enumerate() {
        for table in ["item", "home"] {
            let guard = format!("SELECT count(*) FROM pragma_table_info('{table}') WHERE name = 'c{round}'");
            let step = format!("ALTER TABLE {table} ADD c{round} INT");
            let mut second = Stream::default();
            run(&mut second, host, &format!("{opening}\n{guard} => 0")).await;
            run(&mut first, &shards[0], &step).await;
            let script = format!(
                "UPDATE {table} SET n = n * 100 => SQLITE_BUSY
                {step} => SQLITE_BUSY
                ROLLBACK
                {opening}
                {guard} => 1
                UPDATE {table} SET n = n + 1
                COMMIT"
            );
            run(&mut second, host, &script).await;
        }
    }
    run(&mut first, &shards[0], "SELECT n FROM item => 13").await;
}

#[tokio::test]
async fn guard_with_the_time_fails_only_if_the_catalog_has_changed() {
    let (shards, mut stream) = with_moved_table().await;
    let guard = "BEGIN IMMEDIATE\nSELECT count(*), datetime('now'), random() FROM sqlite_master WHERE name = 'done'";
    let mut second = Stream::default();
    run(&mut second, &shards[2], &format!("{guard} => 0")).await;
    run(&mut stream, &shards[0], &format!("{guard} => 0\nUPDATE item SET n = n * 100\nCREATE TABLE done (n)\nCOMMIT"))
        .await;
    run(&mut second, &shards[2], "UPDATE item SET n = n * 100 => SQLITE_BUSY\nROLLBACK\nSELECT n FROM item => 1000")
        .await;
}

#[tokio::test]
async fn read_of_the_catalog_is_validated_in_the_shard_where_the_transaction_restarts() {
    let (shards, mut stream) = with_moved_table().await;
    let script = "BEGIN IMMEDIATE
        SELECT count(*) FROM pragma_table_info('item') => 2
        CREATE TABLE new_item (id INTEGER PRIMARY KEY, n INT)";
    run(&mut stream, &shards[0], script).await;
    run(&mut Stream::default(), &shards[1], "BEGIN IMMEDIATE\nALTER TABLE item ADD migrated\nCOMMIT").await;
    run(&mut stream, &shards[0], "INSERT INTO new_item SELECT id, n * 100 FROM item => SQLITE_BUSY").await;
    run(&mut stream, &shards[0], "COMMIT => SQLITE_BUSY\nROLLBACK").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn two_transactions_do_not_reserve_the_same_ids() {
    let (shards, mut first) = with_moved_table().await;
    let script = "CREATE TABLE part (id INTEGER PRIMARY KEY AUTOINCREMENT, item INT REFERENCES item (id))
        INSERT INTO part (item) VALUES (1)";
    run(&mut first, &shards[0], script).await;
    let raise = "UPDATE sqlite_sequence SET seq = seq + 100 WHERE name = 'part'";
    for (host, last) in shards.iter().zip([1, 101, 201]) {
        let read = format!("BEGIN IMMEDIATE\nSELECT seq FROM sqlite_sequence WHERE name = 'part' => {last}");
        let mut second = Stream::default();
        run(&mut second, host, &read).await;
        run(&mut first, host, &format!("{read}\n{raise}\nCOMMIT")).await;
        run(&mut second, host, &format!("{raise} => SQLITE_BUSY\nROLLBACK")).await;
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn unchanged_reads_of_the_catalog_stop_no_transaction() {
    let (shards, mut stream) = with_moved_table().await;
    let script = "CREATE VIEW z AS SELECT 1\nCREATE TABLE middle (n)\nCREATE VIEW a AS SELECT 2";
    run(&mut stream, &shards[0], script).await;
    shards[0].type_in("table create spread id:int --shards 1,2", 0);
    let reads = "SELECT 'ok', group_concat(rowid || name || sql) FROM sqlite_master WHERE name NOT LIKE 'other%'
        SELECT 'ok', * FROM pragma_data_version
        SELECT count(*) FROM pragma_table_info('item') => 2";
    for (round, host) in shards.iter().enumerate() {
        run(&mut stream, host, &format!("BEGIN IMMEDIATE\n{reads}")).await;
        run(&mut Stream::default(), host, &format!("CREATE TABLE other{round} (n)")).await;
        run(&mut stream, host, &format!("CREATE TABLE own (n)\n{reads}\nUPDATE item SET n = n + 1\nROLLBACK")).await;
        for id in 0..4 {
            let insert = format!("INSERT INTO spread VALUES ({round}{id} + 1)");
            run(&mut stream, host, &format!("BEGIN IMMEDIATE\n{reads}\n{insert}\nCOMMIT")).await;
        }
    }
}

#[tokio::test]
async fn deferred_transaction_validates_its_reads_of_the_catalog_without_shards() {
    let (cluster, mut stream) = (Cluster::start(1).await, Stream::default());
    run(&mut stream, &cluster, "CREATE TABLE t (n)\nBEGIN\nSELECT count(*) FROM pragma_table_info('t') => 1").await;
    run(&mut Stream::default(), &cluster, "ALTER TABLE t ADD migrated").await;
    run(&mut stream, &cluster, "UPDATE t SET n = n * 100 => SQLITE_BUSY\nROLLBACK").await;
}
