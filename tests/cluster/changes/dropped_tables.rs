//! The undo of drops and replacements.

use serde_json::json;

use crate::security::{ask, closed, say, token};

/// Runs a script in a demo. `rev COMMAND` prints a revision, `says CODE TEXT COMMAND` expects an exit code and a
/// message, and `is ROWS COMMAND` an output.
pub(super) fn run(shards: &str, script: &str) {
    let (dir, exe) = (tempfile::tempdir().expect("a directory"), env!("CARGO_BIN_EXE_ddb"));
    let functions = r#"
        rev() { ddb "$@" -o jsonl | grep -o '"revision":[0-9]*' | cut -d: -f2 | sort -n | tail -n 1; }
        says() {
            wanted=$1; text=$2; code=0; shift 2
            (set +x; ddb "$@") > said 2>&1 || code=$?
            cat said >&2; test $code = "$wanted"; grep -q -e "$text" said
        }
        is() { text=$1; shift; test "$(ddb "$@" -o csv | tail -n +2 | xargs)" = "$text"; }
    "#;
    let script = format!("set -ex; ddb() {{ {exe} --timeout 60s \"$@\"; }}; {functions}{script}");
    let demo = crate::start::ddb(dir.path(), &["demo", "--nodes", "1", "--shards", shards, "--", "sh", "-c", &script]);
    assert_cmd::Command::from_std(demo).assert().success();
}

#[test]
fn dropped_table_returns_with_schema_ids_and_history() {
    run(
        "1",
        r#"
        ddb table create t id:int mail:text:unique until:timestamp --ttl until
        ddb sql --write "INSERT INTO t (mail) VALUES ('a'), ('b'), ('c'); CREATE VIEW v AS SELECT id, mail FROM t"
        deleted=$(rev delete t 3)
        dropped=$((deleted + 1))
        says 0 "to bring it back: ddb undo $dropped" table drop t --yes
        says 4 "ddb undo $dropped" history t
        is '1,a, 2,b,' export t --at $deleted
        says 4 "ddb undo $dropped" undo $deleted --yes
        says 2 "ddb undo $dropped brings" undo $dropped..$dropped --yes
        ddb backup without.ddb
        says 4 '' restore without.ddb --table t
        ddb table create t id
        says 5 'in use again' undo $dropped --yes
        purged=$(rev table drop t --purge --yes)
        says 5 'was purged' undo $purged --yes
        says 0 'would bring back table t with 2 rows' undo $dropped --dry-run
        says 0 'brought back table t with 2 rows' undo $dropped --yes
        says 5 'already been brought back' undo $dropped --yes
        says 0 replace watch --all --report-replaced --since $purged --no-follow
        is '1,a, 2,b, 3,c,' export t --at $((deleted - 1))
        says 4 'does not exist' export t --at $dropped
        says 5 '' insert t 9 mail=a
        ddb sql --write "INSERT INTO t (mail) VALUES ('d')"
        ddb undo $deleted --yes
        is '1,a 2,b 3,c 4,d' sql 'SELECT * FROM v ORDER BY mail'
        says 0 '"ttl": *"until"' table show t -o json
        dropped=$(rev table drop t --yes)
        ddb table drop t --purge --yes
        says 5 'was purged' undo $dropped --yes
        says 4 'does not exist' table drop t --purge --yes
        ddb verify
    "#,
    );
}

#[test]
fn replacement_from_a_cut_pipe_warns_and_is_undone() {
    run(
        "1",
        r#"
        ddb table create t id:int
        full=$( (echo id; seq 4) | rev import t -)
        cut=$((full + 1))
        echo id | says 0 "warning: table t had 4 rows and now has 0.*ddb undo $cut" import t - --replace-table --yes -q
        written=$(rev insert t 9)
        says 5 'has changed since it was replaced' undo $cut --yes --on-conflict skip
        ddb undo $written --yes
        undone=$(rev undo $cut --yes)
        is '1 2 3 4' export t
        redone=$(rev undo $undone --yes)
        is '' export t
        ddb undo $redone --yes
        is 10 sql --write 'INSERT INTO t DEFAULT VALUES RETURNING id'
        ddb backup t.ddb
        (echo id; seq 3) | says 0 imported import t - --replace-table --yes
        test -z "$(grep warning said)"
        (echo id; seq 1) > one.csv
        says 0 imported import t one.csv --replace-table --yes
        test -z "$(grep warning said)"
        ddb undo $(rev restore t.ddb --table t --replace --yes) --yes
        is 1 export t
    "#,
    );
}

#[test]
fn sql_drops_are_undone_whole_and_leave_no_orphans() {
    run(
        "1",
        r#"
        sql() { rev sql --write --yes --sqlite-types=off "$1"; }
        sql 'CREATE TABLE p (id INT PRIMARY KEY); CREATE TABLE c (id INT PRIMARY KEY, p INT REFERENCES p);
            INSERT INTO p VALUES (1), (2); INSERT INTO c VALUES (7, 1)'
        both=$(sql 'DROP TABLE c; DROP TABLE p')
        says 5 'bring back table p' undo $both --table c --dry-run
        says 0 'tables p, c with 3 rows' undo $both --yes
        says 5 '' delete p 1
        mixed=$(sql 'DROP TABLE c; DELETE FROM p WHERE id = 1')
        says 2 "ddb undo $mixed --table c" undo $mixed --yes
        says 5 'refers to no row' undo $mixed --table c --yes
        ddb undo $mixed --table p --yes
        ddb undo $mixed --table c --yes
        rebuilt=$(sql 'CREATE TABLE n (id INT PRIMARY KEY, x); INSERT INTO n VALUES (1, 0), (3, 0);
            DROP TABLE p; ALTER TABLE n RENAME TO p')
        ddb insert c 8 p=3
        says 5 '' undo $rebuilt --yes
        is '1,0 3,0' export p
        ddb delete c 8
        ddb undo $rebuilt --yes
        is '1 2' export p
        says 2 'cannot be reverted' undo $(rev table rename c d) --yes
        changed=$(sql 'INSERT INTO d VALUES (9, 2); DROP TABLE d')
        says 0 "stay, but ddb export --at $((changed - 1))" undo $changed --table d --yes
        is '7,1' export d --at $((changed - 1))
        is '7,1 9,2' export d
    "#,
    );
}

#[tokio::test]
async fn undo_needs_schema_rights_and_a_reader_of_the_old_table() {
    let cluster = closed(1).await;
    say(&cluster, "table create p id:int", 0);
    say(&cluster, "table create secret id:int p:int:references=p", 0);
    let users = [("owner", "schema"), ("writer", "write"), ("child", "schema:secret"), ("granted", "read:p")];
    let [owner, writer, child, granted] = users.map(|(name, rights)| token(&cluster, name, rights));
    let dropped = ask(&cluster, 1, &owner, ("DELETE", "/v1/tables/secret"), None).await.expect(200);
    say(&cluster, "user grant granted schema", 0);
    let later = token(&cluster, "later", "schema");
    let undo = Some(json!({"revision": dropped.json["revision"]}));
    for (token, why) in [(&writer, "schema:secret"), (&granted, "read then"), (&later, "read then")] {
        let refused = ask(&cluster, 1, token, ("POST", "/v1/undo"), undo.clone()).await.expect(403).json.to_string();
        assert!(refused.contains(why), "{refused}");
    }
    let history = ask(&cluster, 1, &later, ("GET", "/v1/tables/secret/history"), None).await.expect(404);
    assert!(!history.json.to_string().contains("undo"));
    ask(&cluster, 1, &writer, ("DELETE", "/v1/tables/secret?purge=true"), None).await.expect(403);
    let refused = ask(&cluster, 1, &owner, ("POST", "/v1/undo"), undo.clone()).await;
    assert!(refused.code() == "condition_failed" && !refused.json.to_string().contains("later"), "{}", refused.json);
    let said = say(&cluster, &format!("undo {} --yes", dropped.json["revision"]), 5);
    assert!(said.contains("revoke for: granted, later;"), "{said}");
    say(&cluster, "user revoke granted schema", 0);
    say(&cluster, "user revoke later schema", 0);
    let refused = ask(&cluster, 1, &child, ("POST", "/v1/undo"), undo.clone()).await.expect(403).json.to_string();
    assert!(refused.contains("schema:p"), "{refused}");
    let undone = ask(&cluster, 1, &owner, ("POST", "/v1/undo"), undo).await.expect(200).json;
    assert_eq!(undone["tables"], json!(["secret"]));
}

#[test]
#[ignore = "slow"]
fn table_returns_to_its_shard_unless_it_was_hashed() {
    run(
        "3",
        r#"
        ddb table create t id:int boss:int:references=t --shards 1
        ddb insert t 1 boss=1
        says 0 'to bring it back' table drop t --yes
        dropped=$(sed -n 's/.*ddb undo //p' said)
        says 4 "ddb undo $dropped brings" history t
        says 0 'would bring back' undo $dropped --dry-run
        for shards in 0 2 1,2; do
            ddb table create t id --shards $shards
            says 5 'in use again' undo $dropped --dry-run
            says 5 'in use again' undo $dropped --yes
            ddb table drop t --purge --yes
        done
        says 4 'leave out --table' undo $dropped --table t --yes
        ddb undo $dropped --yes
        says 0 'in shard 1' table show t
        ddb table move t --shards 2 --yes
        ddb undo $(echo id | rev import t - --replace-table --yes) --yes
        is 1,1 export t
        for shards in 0,1 1,2; do
            ddb table create h id --shards $shards
            says 0 dropped table drop h --yes
            test -z "$(grep undo said)"
            says 2 hashed undo $(tr -dc 0-9 < said) --yes
        done
        ddb verify
    "#,
    );
}
