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
