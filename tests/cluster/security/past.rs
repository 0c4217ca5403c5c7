//! A user sees the past of a table only from the moment since which they may read it.

use serde_json::json;

use super::logins::{ask, closed, say, token};
use crate::harness::Cluster;
use crate::shards::three_shards;
use crate::start::check;

/// `as USER …` runs a command with a token that `add USER RIGHT…` has made. `note NAME …` saves the revision of a command.
const PRELUDE: &str = r#"as() { user=$1; shift; ddb --token-file "$user.token" "$@"; }
    add() { ddb user create "$@" --no-password; ddb -q token create t "as:$1" --user "$1" > "$1.token"; }
    note() { name=$1; shift; mark "$@"; mv revision "$name"; }
    revisions() { as "$@" -o csv --no-header | wc -l; }"#;

const LOGINS: &str = "echo 'correct horse battery' > password; ddb user create sara admin --password-file password
    ddb login sara --password-file password; ddb auth on --yes";

/// A row is deleted and a column dropped before `bob` gets his right. `$P` is the prefix of rights in the database.
const ERASED: &str = r#"add old ${P}schema
    sql "CREATE TABLE staff (id INTEGER PRIMARY KEY, name TEXT, ssn TEXT)"; $PLACE
    note filled sql "INSERT INTO staff VALUES (1, 'ann', 'secret1'), (2, 'gone', 'secret2')"
    note deleted sql 'DELETE FROM staff WHERE id = 2'
    note dropped sql 'ALTER TABLE staff DROP COLUMN ssn'
    add bob ${P}schema:staff
    note updated sql "UPDATE staff SET name = 'anna'""#;

const ONLY_LATER_CHANGES: &str = r#"as bob search staff --at $(cat filled) ~> 9 older than the right to read it
    as bob get staff 2 --at $(cat filled) ~> 9
    as bob export staff --at $(cat deleted) ~> 9
    as bob sql 'SELECT * FROM staff' --at $(cat deleted) ~> 9 older than the right
    as bob sql "SELECT * FROM \"staff@$(cat deleted)\"" ~> 9 older than the right
    as bob sql --write "INSERT INTO staff SELECT 9, ssn FROM \"staff@$(cat deleted)\" LIMIT 1" ~> 9 older than the right
    as bob search staff --at $(cat dropped) -o csv => id,name 1,ann
    as bob sql "SELECT name FROM \"staff@$(cat dropped)\"" -o csv => name ann
    as bob history staff 2 ~> 4 no version
    revisions bob history staff 1 => 1
    revisions bob history staff => 1
    revisions bob history --all => 1
    as bob watch staff --since $(cat deleted) --no-follow ~> 9 older than the right
    as bob watch staff --since $(cat dropped) --no-follow -o jsonl ~> 0 anna
    as bob watch staff --since $(cat filled) --initial --no-follow -o jsonl > feed; grep -q anna feed; ! grep secret feed
    as bob undo $(cat deleted) --dry-run ~> 9 older than the right
    as bob undo $(cat dropped) --yes ~> 9 older than the right
    as bob undo $(cat dropped) --sql ~> 9 older than the right
    as bob undo $(cat deleted)..$(cat updated) --table staff --yes ~> 9
    as bob undo $(cat updated) --yes
    as old search staff --at $(cat filled) ~> 0 secret2
    as old watch staff --since $(cat filled) --no-follow -o jsonl ~> 0 secret2
    ddb history staff 2 ~> 0 secret2"#;

fn check_erased(cluster: &Cluster, variables: &str) {
    check(cluster, &format!("{PRELUDE}\n{variables}"), &[ERASED, ONLY_LATER_CHANGES].join("\n"));
}

#[tokio::test]
#[ignore = "slow"]
async fn a_new_reader_does_not_see_what_was_erased_before() {
    let cluster = Cluster::start(1).await;
    check(&cluster, "", LOGINS);
    check_erased(&cluster, "P= PLACE=");
}

#[tokio::test]
#[ignore = "slow"]
async fn a_named_database_keeps_the_times_of_grants_through_a_crash() {
    let mut cluster = Cluster::start(1).await;
    check(&cluster, "", &format!("{LOGINS}; ddb database create shop"));
    let prelude = format!("{PRELUDE}\nexport DDB_DATABASE=shop; P=shop/ PLACE=");
    check(&cluster, &prelude, ERASED);
    cluster.kill(1);
    cluster.spawn(1);
    check(&cluster, &prelude, ONLY_LATER_CHANGES);
}

#[tokio::test]
#[ignore = "slow"]
async fn each_shard_knows_since_when_a_right_is_held() {
    let shards = three_shards().await;
    check(&shards[0], "", LOGINS);
    check_erased(&shards[0], "P= PLACE='ddb table move staff --shards 1 --yes'");
}

#[tokio::test]
#[ignore = "slow"]
async fn the_oldest_right_that_is_still_held_decides() {
    let cluster = Cluster::start(1).await;
    let transcript = r#"ddb table create t id:int v:text; ddb table create quiet id:int; ddb insert quiet 1
        add role read:t; add early read:t; add member; add empty; add waiting as:empty
        note first ddb insert t 1 v=a; ddb update t 1 v=b
        ddb -q user grant early write; as early get t 1 --at $(cat first) --columns v => a
        ddb -q token create new read:t --user early > new.token; as new get t 1 --at $(cat first) --columns v => a
        ddb user revoke early read:t; as early get t 1 --at $(cat first) ~> 9
        as early sql 'SELECT count(*) AS t FROM quiet' --at $(cat first) -o csv => t 1
        as early sql 'SELECT * FROM quiet, T' --at $(cat first) ~> 9 older than the right
        as early watch quiet --since $(cat first) --no-follow
        as early watch --all --since $(cat first) --no-follow ~> 9
        ddb user grant member as:role; as member get t 1 --at $(cat first) ~> 9
        ddb user grant empty read:t; as waiting get t 1 --at $(cat first) ~> 9
        ddb -q user grant role read:t; as role get t 1 --at $(cat first) --columns v => a
        ddb user revoke role read:t; ddb -q user grant role read:t; as role get t 1 --at $(cat first) ~> 9
        ddb -q user grant member admin; as member get t 1 --at $(cat first) --columns v => a"#;
    check(&cluster, PRELUDE, &format!("{LOGINS}\n{transcript}"));
}

#[tokio::test]
async fn a_feed_from_before_the_right_is_told_where_it_can_begin() {
    let cluster = closed(1).await;
    say(&cluster, "table create t id:int", 0);
    say(&cluster, "insert t 1", 0);
    let bob = token(&cluster, "bob", "read:t");
    say(&cluster, "insert t 2", 0);
    let get = async |path: &str| ask(&cluster, 1, &bob, ("GET", path), None).await;
    let oldest = get("/v1/tables/t/changes?since=10m&follow=false").await.expect(403).json["oldest"].clone();
    let feed = get(&format!("/v1/tables/t/changes?since={oldest}&follow=false")).await.expect(200).text;
    assert_eq!(feed.matches("\"insert\"").count(), 1, "{feed}");
    let list = get("/v1/tables/t/history").await.expect(200).json;
    assert_eq!((list["commands"].as_array().unwrap().len(), &list["complete"]), (1, &json!(false)));
}

#[tokio::test]
#[ignore = "slow"]
async fn a_new_right_does_not_open_the_snapshot_of_an_older_transaction() {
    let cluster = Cluster::start(1).await;
    let transcript = r#"ddb table create t id:int v:text; ddb table create other id:int; ddb insert t 1 v=secret
        add bob read:other
        echo 'ddb sql "SELECT * FROM other"; read line < go; ddb sql "SELECT v FROM t"' > script; mkfifo go
        as bob txn -- sh script > seen 2>&1 & (exec 3> go; ddb delete t 1; ddb user grant bob read:t; echo >&3); wait
        cat seen; ! grep secret seen ~> 0 rights have changed"#;
    check(&cluster, PRELUDE, &format!("{LOGINS}\n{transcript}"));
}

#[tokio::test]
#[ignore = "slow"]
async fn a_restore_opens_no_past_that_was_closed() {
    let (source, target) = (Cluster::start(1).await, Cluster::start(1).await);
    let backup = source.path().join("all.ddb");
    let prelude = format!("{PRELUDE}\nP= PLACE= BACKUP='{}'", backup.display());
    check(&source, &prelude, &format!("{LOGINS}\n{ERASED}\nddb backup \"$BACKUP\""));
    let transcript = r#"cp "${BACKUP%/*}/bob.token" .
        sql 'CREATE TABLE staff (ssn)'; note filled sql "INSERT INTO staff VALUES ('secret')"
        ddb restore "$BACKUP" --replace --yes
        as bob search staff --at $(cat filled) ~> 5 the history begins after
        as bob search staff -o csv => id,name 1,anna
        as bob -q update staff 1 name=anne; revisions bob history staff 1 => 1"#;
    check(&target, &prelude, transcript);
}
