//! Triggers, generated columns and temporary tables in a cluster with shards.

use super::hashed::three_shards;
use crate::sql::AUDIT;
use crate::start::check;

/// Checks a transcript in which `via N` sends the following commands to shard N.
async fn check_in_shards(transcript: &str) {
    let shards = three_shards().await;
    let endpoints: Vec<String> = shards.iter().map(|shard| shard.endpoints()).collect();
    let via = format!("via() {{ export DDB_ENDPOINTS=$(echo {} | cut -d' ' -f$(($1 + 1))); }}", endpoints.join(" "));
    check(&shards[0], &format!("{AUDIT}\n{via}"), transcript);
}

#[tokio::test]
#[ignore = "slow"]
async fn tables_of_a_trigger_move_together_and_work_from_any_shard() {
    let transcript = r#"audited; ddb table create near id; ddb table create spread id --shards 1,2
        ddb table move t --shards 1 --yes ~> 8 trigger "added"
        ddb table move audit --shards 1,2 --yes ~> 8 trigger "added"
        ddb table move t audit --shards 1,2 --yes ~> 8 triggers
        ddb table move t audit --shards 1 --yes
        for n in 0 1 2; do via $n; ddb -q insert t $n n=1$n; lines n 2$n | ddb -q import t - --append; ddb -q delete t --all --yes; done
        fired => +10 +20 -10 -20 +11 +21 -11 -21 +12 +22 -12 -22
        @ via 2
        ddb insert t 1 n=-1 ~> 8 too small
        sql 'CREATE TRIGGER x INSERT ON t BEGIN DELETE FROM near; END' ~> 8 several shards
        sql 'CREATE TRIGGER x INSERT ON t BEGIN DELETE FROM spread; END' ~> 8 several shards
        sql 'CREATE TRIGGER x INSERT ON spread BEGIN SELECT 1; END' ~> 8 trigger
        sql 'CREATE TRIGGER guard INSERT ON near BEGIN SELECT 1; END' ~> 2 already exists
        sql 'CREATE TRIGGER IF NOT EXISTS guard INSERT ON near BEGIN SELECT 1; END' >&2; triggers near =>
        sql 'CREATE TRIGGER x INSERT ON t BEGIN SELECT 1; END'; sql 'DROP TRIGGER GUARD'; ddb txn -- ddb sql --write --yes 'DROP TRIGGER removed'
        triggers t => added changed x
        sql 'DROP TRIGGER guard' ~> 2 no such trigger
        ddb table rename audit log; ddb table rename t u; ddb table alter u rename n to m
        sql 'ALTER TABLE log RENAME TO audit'; sql 'ALTER TABLE u RENAME TO t'
        ddb table drop audit --yes; ddb table create audit id what --shards 1,2 ~> 8 trigger "added"
        sql 'CREATE TABLE audit (id INTEGER PRIMARY KEY, what TEXT)'; mark ddb table drop t --yes; undo
        ddb -q insert t 1 m=1; fired => +1"#;
    check_in_shards(transcript).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn restore_keeps_the_tables_of_a_trigger_in_one_shard() {
    let transcript = r#"audited; ddb backup all.ddb; ddb table move t audit --shards 1 --yes
        ddb restore all.ddb --table audit --replace --yes ~> 0 tables that stay as they are
        ddb restore all.ddb --table t --as copy --shards 0,2 ~> 0 left out
        ddb table drop t --yes; ddb restore all.ddb --table t --shards 2 ~> 8 trigger "added"
        ddb restore all.ddb --table t --shards 1,2 ~> 8 triggers
        ddb restore all.ddb --table t; ddb table show t ~> 0 in shard 1
        ddb table drop audit --yes; ddb restore all.ddb --table audit --shards 1,2 ~> 8 trigger "added"
        ddb restore all.ddb --replace --drop-others --yes --shards 1
        ddb -q insert t 1 n=1; fired => +1"#;
    check_in_shards(transcript).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn generated_columns_and_temporary_tables_work_outside_shard_0() {
    let transcript = r#"sql 'CREATE TABLE t (id INTEGER PRIMARY KEY, n INT, twice INT AS (n * 2))'; ddb table move t --shards 1 --yes
        @ via 2
        sql 'CREATE TEMP TABLE x (n); INSERT INTO x VALUES (1), (2); INSERT INTO t (n) SELECT n FROM x; DROP TABLE x'
        lines 'CREATE TEMP TABLE x AS SELECT n FROM t' 'UPDATE x SET n = n + 2' 'INSERT INTO t (n) SELECT n FROM x' 'DROP TABLE x' > steps
        ddb txn -- sh -ec 'while read step; do ddb sql --write --yes "$step"; done < steps'
        ddb table move t --shards 0,1 --yes; lines id,n,twice 5,5,0 6,6,0 | ddb import t -; ddb update t --all n+=1 --yes
        rows 'SELECT twice FROM t ORDER BY n' => 4 6 8 10 12 14"#;
    check_in_shards(transcript).await;
}
