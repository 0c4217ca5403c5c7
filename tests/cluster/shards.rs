//! Shards from the shell, in a demo with three shards of one node. `tests/sim/shards.rs` has the faults.

/// Runs a script, in which `fails CODE COMMAND` expects an exit code and `is TEXT COMMAND` an output.
fn run(script: &str) {
    let (dir, exe) = (tempfile::tempdir().expect("a directory"), env!("CARGO_BIN_EXE_ddb"));
    let functions = r#"
        fails() { code=$1; shift; "$@" && exit 1; test $? = "$code"; }
        is() { text=$1; shift; test "$("$@" -o csv | tail -n +2 | xargs)" = "$text"; }
    "#;
    let script = format!("set -ex; ddb() {{ {exe} --timeout 60s \"$@\"; }}; {functions}{script}");
    let demo = crate::demo::ddb(dir.path(), &["demo", "--nodes", "1", "--shards", "3", "--", "sh", "-c", &script]);
    assert_cmd::Command::from_std(demo).assert().success();
}

#[test]
fn linked_tables_move_together_and_keep_their_rules() {
    run(r#"
        ddb table create users id:int mail:text:unique --shards 1
        fails 8 ddb table create orders id:int user:int:references=users
        ddb table create orders id:int user:int:references=users:on-delete=cascade --shards 1
        ddb table create log id:int
        ddb wait --for nodes=3
        ddb sql --write "INSERT INTO users (mail) VALUES ('a'), ('b'), ('c'); INSERT INTO orders (user) VALUES (1), (2);
            DELETE FROM users WHERE id = 3"
        ddb sql --write 'CREATE VIEW buyers AS SELECT mail FROM users JOIN orders ON user = users.id'
        fails 8 ddb sql --write 'INSERT INTO log SELECT id FROM users'
        fails 8 ddb table move users --shards 2 --yes
        fails 2 ddb table move users orders --shards 2
        fails 5 ddb shard remove 1 --yes
        ddb table move users orders log --shards 2 --yes
        ddb shard remove 1 --yes
        fails 4 ddb table move log --shards 1 --yes
        is 'a b' ddb sql 'SELECT * FROM buyers ORDER BY mail'
        fails 5 ddb insert users 9 mail=a
        ddb sql --write "INSERT INTO users (mail) VALUES ('d'); DELETE FROM users WHERE id = 1; INSERT INTO log SELECT id FROM users"
        is '2 4' ddb search log
        is '2,2' ddb search orders
        ddb table rename log journal
        ddb table drop journal --yes
        fails 4 ddb search journal
        ddb table create journal id
        ddb verify
    "#);
}

#[test]
fn a_backup_puts_tables_back_into_their_shards() {
    run(r#"
        for shard in 0 1 2; do ddb table create t$shard id:int --shards $shard; ddb insert t$shard $shard; done
        ddb backup all.ddb
        fails 5 ddb restore all.ddb
        ddb table drop t1 --yes
        ddb insert t2 7
        ddb restore all.ddb --replace --yes
        for shard in 0 1 2; do is $shard ddb search t$shard; ddb table show t$shard | grep "in shard $shard"; done
        ddb restore all.ddb --table t2 --as copy --shards 1
        is '2,2' ddb sql 'SELECT id, (SELECT id + 1 FROM t1) FROM copy'
        ddb verify
    "#);
}

#[test]
fn shard_limits_reads_and_bulk_changes_to_its_rows() {
    run(r#"
        ddb table create t id:int n:int --shards 1
        ddb table index t add n
        ddb insert t 1 n=5
        for shard in 0 2; do
            is '' ddb search t --shard $shard
            is '' ddb search t n=5 --at 0s --shard $shard
            is 't,0' ddb search t --count --shard $shard
            is '' ddb export t --shard $shard
            is 0 ddb sql 'SELECT count(*) FROM t' --shard $shard
            is 0 ddb sql 'SELECT count(*) FROM t WHERE id = 1' --shard $shard
            test -z "$(ddb watch t --initial --no-follow --shard $shard | grep n=5)"
            ddb delete t --all --yes --shard $shard
            fails 4 ddb update t --all --limit 1 n=6 --shard $shard
        done
        is 1 ddb sql 'SELECT count(*) FROM t WHERE id = 1' --shard 1
        revision=$(ddb update t --where n=5 n=7 --yes --shard 1 -o csv | tail -n 1 | cut -d, -f4)
        is '1,7' ddb export t --shard 1
        for what in t --all; do
            ddb watch $what --since $((revision - 1)) --no-follow --shard 1 -o jsonl | grep '"n":7'
            test -z "$(ddb watch $what --since $((revision - 1)) --no-follow --shard 2 -o jsonl)"
        done
        fails 4 ddb search t --shard 3
    "#);
}
