//! Restores, reads of the past and watches after a migration of tables outside shard 0.

use super::hashed::three_shards;
use super::new_tables::check_in_shards;
use crate::harness::Cluster;
use crate::start::check;

#[tokio::test]
#[ignore = "slow"]
async fn bad_migration_of_moved_tables_is_restored() {
    let transcript = r#"moved; sql 'PRAGMA user_version = 1'; ddb backup before.ddb; sql 'PRAGMA user_version = 2'
        sql 'CREATE TABLE coupons (id INTEGER PRIMARY KEY); ALTER TABLE c ADD coupon INT REFERENCES coupons'
        sql 'CREATE TRIGGER spent AFTER DELETE ON p BEGIN DELETE FROM coupons; END'
        ddb restore before.ddb --replace --dry-run ~> 5 backup lacks: coupons
        ddb restore before.ddb --replace --drop-others --yes
        rows 'SELECT * FROM c'; rows 'PRAGMA user_version'; shard p c => 1,1 1 1 1
        sql 'ALTER TABLE p RENAME TO people'; ddb restore before.ddb --replace --drop-others --yes
        rows 'SELECT name FROM c JOIN p ON p.id = c.p'; shard p c => one 1 1
        sql 'INSERT INTO c VALUES (2, 9)' ~> 5 foreign key
        sql 'CREATE TABLE later (p INT REFERENCES p); INSERT INTO p VALUES (3, 3); INSERT INTO later VALUES (3)'
        ddb restore - --replace --yes < before.ddb ~> 5 backup lacks: later
        ddb restore before.ddb --replace --drop-others --yes; ddb verify
        ddb table list --keys-only => c near p"#;
    check_in_shards(transcript).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn restore_drops_later_tables_and_views_in_all_shards() {
    let transcript = r#"ddb backup empty.ddb; ddb table create kept id:int; ddb insert kept 1; ddb backup main.ddb
        ddb table create Cased id:int --shards 1,2; ddb insert Cased 1; ddb insert Cased 2; ddb backup cased.ddb
        ddb table drop Cased --yes; ddb table create cased id:int --shards 1,2; ddb insert cased 3
        ddb restore cased.ddb --replace --drop-others --yes
        ddb table list --keys-only; rows 'SELECT id FROM Cased ORDER BY id' => Cased kept 1 2
        moved; ddb table create h id:int --shards 0,1,2; ddb insert h 1; sql 'CREATE VIEW v AS SELECT * FROM p'; ddb lock l -- true
        ddb restore - --replace --dry-run < main.ddb ~> 5 backup lacks: Cased, c, h, near, p, v;
        ddb restore main.ddb --replace --drop-others --dry-run ~> 0 Cased, c, h, near, p, v would be dropped
        rows 'SELECT count(*) FROM v' => 2
        via 2; ddb restore main.ddb --replace --drop-others --yes
        for n in 0 1 2; do via $n; rows "SELECT name FROM sqlite_master WHERE type != 'index' AND name NOT LIKE 'sqlite%' ORDER BY name"; done => ddb_locks kept ddb_locks kept ddb_locks kept
        for table in h p near; do ddb table create $table id:int; ddb insert $table 7; done
        for table in h p near kept; do ddb search $table --keys-only; done => 7 7 7 1
        ddb restore empty.ddb --replace --drop-others --yes; ddb verify
        ddb table list --keys-only => ddb_locks"#;
    check_in_shards(transcript).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn restore_drops_a_later_table_of_a_lost_shard() {
    let mut shards = three_shards().await;
    let tables = "ddb table create kept id:int; ddb backup before.ddb
        ddb table create whole id:int --shards 1; ddb table create h id:int --shards 0,1; for n in 1 2 3 4; do ddb insert h $n; done";
    check(&shards[0], "", tables);
    shards[1].kill(101);
    let transcript = "ddb shard remove 1 --lost --yes --timeout 60s
        ddb restore before.ddb --replace --yes ~> 5 backup lacks: h, whole;
        ddb restore before.ddb --replace --drop-others --yes
        ddb table list --keys-only => kept
        ddb table create h id:int; ddb table create whole id:int
        ddb search h --count => 0";
    check(&shards[0], "", transcript);
}

#[tokio::test]
#[ignore = "slow"]
async fn past_of_a_renamed_or_dropped_table_is_read_in_its_shard() {
    let transcript = r#"moved; mark ddb update p 1 name=then; ddb update p 1 name=later; ddb table rename p q
        for n in 0 1 2; do via $n; ddb search p --at $(cat revision) -o csv --no-header; done => 1,then 2,two 1,then 2,two 1,then 2,two
        ddb search q --at $(cat revision) ~> 4 does not exist as of
        ddb table create p id:int name:text --shards 2; ddb insert p 1 name=successor
        ddb get p 1 --at $(cat revision) ~> 0 then
        ddb export p --at $(cat revision) -o csv --no-header => 1,then 2,two
        rows 'SELECT name FROM P JOIN c ON c.p = P.id' --at $(cat revision) => then
        rows 'SELECT name FROM p, near' --at $(cat revision) ~> 8 several shards
        ddb export p --at 0s -o csv --no-header => 1,successor
        ddb table drop c --yes >&2; ddb export c --at $(cat revision) -o csv --no-header => 1,1
        ddb table create h id:int --shards 0,1; for n in 1 2 3 4; do ddb insert h $n; done; date -u +%FT%T.%3NZ > moment; ddb table rename h g
        ddb export h --at $(cat moment) ~> 8 several shards
        for n in 0 1; do ddb export h --at $(cat moment) --shard $n -o csv --no-header; done | sort => 1 2 3 4
        for n in 1 2 3 4; do ddb get h $n --at $(cat moment); done"#;
    check_in_shards(transcript).await;
}

/// Renames `w` under a running watch, and expects the rows of its successor in shard 0.
const ROTATION: &str = concat!(
    "ddb insert w 1\n",
    "ddb watch w --report-replaced --since $(cat revision) --limit 4 -o jsonl > seen & watch=$!; ",
    "await() { until grep -qs $1 seen; do kill -0 $watch; sleep 0.05; done; }; ",
    "await insert; ddb table rename w w_old; await drop; ddb table create w id:int; ddb insert w 2; wait $watch\n",
    r#"grep -o '"op":"[a-z]*"' seen | cut -d'"' -f4 => insert drop create insert
    ddb watch w --report-replaced --since $(cat revision) --limit 4 -o jsonl | grep -c '"op"' => 4
    ddb watch w --since $(cat revision) ~> 4 was dropped"#
);

#[tokio::test]
async fn watch_waits_for_the_next_table_of_its_name() {
    check(&Cluster::start(1).await, "", &format!("mark ddb table create w id:int\n{ROTATION}"));
}

#[tokio::test]
#[ignore = "slow"]
async fn watch_waits_for_the_next_table_of_its_name_in_another_shard() {
    check_in_shards(&format!("mark ddb table create w id:int --shards 1\n{ROTATION}")).await;
}
