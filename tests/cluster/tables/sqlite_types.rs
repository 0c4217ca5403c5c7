//! Commands on tables with the SQLite types of release 0.4, and on their neighbours of other kinds.

use std::fs;

use crate::harness::{Cluster, ddb};
use crate::scripts::stdout_of;
use crate::start::check;

/// As Python's `iterdump` writes it: children before their parents, and indexes last.
const APPLICATION: &str = r#"BEGIN TRANSACTION;
CREATE TABLE lines (id INT, post TEXT REFERENCES posts (slug), "a.b, ""c""" NUMERIC, PRIMARY KEY (id, post));
INSERT INTO lines VALUES(2,'a',1.5),(1,'a',X'00FF');
CREATE TABLE posts (id INTEGER PRIMARY KEY AUTOINCREMENT, slug TEXT DEFAULT (hex(randomblob(4))), at DATETIME,
  doc JSON, /* as text */ code UUID, next TEXT REFERENCES posts (slug));
INSERT INTO posts VALUES(1,'a',1700000000000,'{"a": 1}','007','b'),(2,'b','soon','1.50',NULL,NULL);
CREATE UNIQUE INDEX "posts.slug" on posts(slug);
DELETE FROM "sqlite_sequence";
INSERT INTO "sqlite_sequence" VALUES('posts',9);
PRAGMA user_version = 7;
COMMIT;"#;

const CONTENTS: &str = r#"SELECT sql FROM sqlite_master ORDER BY name; SELECT id, quote("a.b, ""c""") FROM lines;
    SELECT quote(at), doc, code FROM posts; SELECT * FROM sqlite_sequence; PRAGMA user_version;"#;

/// The rows that a script of the shell prints, without headers.
#[track_caller]
fn shell(cluster: &Cluster, script: &str) -> String {
    let mut command = cluster.ddb(&["shell", "--yes", "-q", "-o", "raw", "-c", script]);
    String::from_utf8(command.current_dir(cluster.path()).assert().success().get_output().stdout.clone()).unwrap()
}

/// Whether a command that succeeds says this on stderr.
#[track_caller]
fn remarks(cluster: &Cluster, words: &[&str], text: &str) -> bool {
    let result = cluster.ddb(words).current_dir(cluster.path()).assert().success();
    String::from_utf8_lossy(&result.get_output().stderr).contains(text)
}

async fn has_property(cluster: &Cluster, table: &str) -> bool {
    cluster.get(1, &format!("/v1/tables/{table}")).await.expect(200).json["sqlite_types"] == true
}

async fn application() -> Cluster {
    let cluster = Cluster::start(1).await;
    let dump = format!("-- ddb dump of release 0.4\nPRAGMA sqlite_types = ON;\n{APPLICATION}");
    cluster.ddb(&["import", "--all", "-"]).write_stdin(dump).assert().success();
    cluster
}

#[tokio::test]
async fn dumps_and_backups_keep_texts_values_and_version() {
    let cluster = application().await;
    assert!(remarks(&cluster, &["export", "lines"], "base64"));
    assert!(!remarks(&cluster, &["export", "posts"], "base64"));
    let contents = shell(&cluster, CONTENTS);
    for part in [
        "doc JSON, /* as text */ code UUID,",
        "on posts(slug)",
        "X'00FF'",
        "1700000000000\t{\"a\": 1}\t007",
        "posts\t9\n7\n",
    ] {
        assert!(contents.contains(part), "{part}: {contents}");
    }
    cluster.type_in("insert lines --generate-id id=3 post=none", 5);
    shell(&cluster, "backup all.ddb; PRAGMA sqlite_types = OFF; CREATE TABLE days (day DATE);");
    let (dump, drop_all) = (cluster.type_in("dump", 0), "DROP TABLE lines; DROP TABLE posts; PRAGMA user_version = 8;");
    shell(&cluster, &format!("{drop_all} DROP TABLE days; PRAGMA user_version = 0;"));
    cluster.ddb(&["import", "--all", "-"]).write_stdin(dump).assert().success();
    assert!(has_property(&cluster, "posts").await && !has_property(&cluster, "days").await);
    for script in ["DROP TABLE days;", &format!("{drop_all} restore all.ddb")] {
        shell(&cluster, script);
        assert_eq!(shell(&cluster, CONTENTS), contents, "{script}");
    }
    let older = "PRAGMA user_version = 0; backup 0.ddb; PRAGMA user_version = 1; restore 0.ddb --replace --yes";
    shell(&cluster, older);
    assert_eq!(shell(&cluster, "PRAGMA user_version;"), "0\n");
}

#[tokio::test]
async fn an_ordinary_id_is_not_the_row_id() {
    let cluster = application().await;
    assert_eq!(shell(&cluster, "get lines 0000000001"), "0000000001\t2\ta\t1.5\n");
    cluster.type_in("get lines 1", 4);
    let changes = r#"update lines --key 2,a 'a.b, "c"+=1'; delete lines --key 1,a
        insert lines --generate-id id=5 post=a; insert lines --generate-id id=5 post=b"#;
    shell(&cluster, changes);
    assert_eq!(shell(&cluster, r#"search lines '"a.b, ""c"""=2.5' --columns id"#), "2\n");
    cluster.type_in("update lines 0000000001 a/b=1", 2);
    for format in ["csv", "jsonl"] {
        let export = || cluster.type_in(&format!("export lines -o {format}"), 0);
        let rows = export();
        shell(&cluster, "DELETE FROM lines;");
        cluster.ddb(&["import", "lines", "-"]).write_stdin(rows.clone()).assert().success();
        assert_eq!(export(), rows);
    }
}

#[tokio::test]
async fn settings_last_for_a_shell_and_leave_errors_alone() {
    let cluster = Cluster::start(1).await;
    let run =
        |script| cluster.ddb(&["shell", "-o", "raw", "-c", script]).env("DDB_SQLITE_TYPES", "1").assert().success();
    run("PRAGMA sqlite_types; PRAGMA foreign_keys = OFF; PRAGMA foreign_keys;").stdout("2\n0\n");
    run("CREATE TABLE a (x); PRAGMA sqlite_types = OFF; CREATE TABLE b (x);");
    assert!(has_property(&cluster, "a").await && !has_property(&cluster, "b").await);
    let error = |value| {
        cluster
            .ddb(&["sql", "--write", "INSERT INTO a VALUES (1); SELECT y FROM a"])
            .env("DDB_SQLITE_TYPES", value)
            .output()
            .unwrap()
    };
    assert_eq!(error("1"), error("0"));
}

#[test]
fn a_demo_loads_an_application() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("app.sql"), APPLICATION).unwrap();
    let mut demo = assert_cmd::Command::new(ddb());
    demo.current_dir(directory.path()).args(["demo", "--nodes=1", "--load=app.sql", "--"]);
    demo.arg(ddb()).args(["get", "posts", "2", "--columns=at"]).assert().success().stdout("soon\n");
}

#[tokio::test]
async fn filters_treat_variants_alike_in_tables_and_views() {
    let cluster = Cluster::start(1).await;
    let script = r#"ddb -q sql --write -- "-- ddb dump of release 0.4
        PRAGMA sqlite_types = ON; CREATE TABLE t (id INTEGER PRIMARY KEY, a JSON COLLATE NOCASE,
        n INT DEFAULT (1 + 2)); INSERT INTO t (a) VALUES (X'31'), ('mq=='), (5); CREATE VIEW v AS SELECT * FROM t"
        for name in t v; do for filter in a=MQ== a.prefix=MQ a.gt=z a=05; do
            ddb search $name $filter --columns id -o raw
        done; ddb export $name 2>&1 | grep -c -e MQ== -e base64; done
        ddb update t 9 n+=1 --upsert 2>&1 | grep -c 'computed default' || true"#;
    assert_eq!(stdout_of(&cluster, script).replace('\n', ""), "22132221321");
}

#[tokio::test]
async fn relative_times_are_not_compared_with_dates_as_text() {
    let transcript = r#"ddb table create t id:int v:variant a s:text word:text
        ddb insert t 1 v=2099-01-01 a=2099-01-01 s='2099-01-01 10:00:00' word=e-mail
        ddb delete t --where v.lt=now --yes ~> 8 it is variant, not timestamp
        ddb delete t --where a.lt=now --yes ~> 8 it is any, not timestamp
        ddb delete t 1 --if s.le=now ~> 8 it is text, not timestamp
        ddb search t s.gt=+1d ~> 8 not timestamp
        ddb export t a.ge=-30d ~> 8 not timestamp
        ddb search t word.lt=now --count => 1
        ddb delete t --where v.lt=NOW --yes ~> 8 not timestamp
        ddb search t s.lt=now-1d ~> 8 not timestamp
        lines '{"if":{"table":"t","row_id":"1","filter":["s.lt=now"]}}' '{"delete":{"table":"t","row_id":"1"}}' | ddb txn -f - ~> 8 not timestamp
        ddb table create u id:int s:text; (echo id,s; seq -f %g,- 30; echo 31,2099-01-01) | ddb import u -
        ddb delete u --where s.lt=now --yes ~> 8 not timestamp
        ddb delete u --where s.gt=now --yes ~> 8 not timestamp
        ddb update u --where s.le=now --limit 1 s=taken ~> 8 not timestamp
        ddb search u --count => 31
        ddb watch u s.lt=now --initial --no-follow ~> 8 not timestamp
        sql 'CREATE VIEW w AS SELECT * FROM u'; ddb search w s.gt=now ~> 8 not timestamp
        ddb backup all.ddb; ddb export u s.gt=now --backup all.ddb ~> 8 not timestamp"#;
    let cluster = Cluster::start(1).await;
    check(&cluster, "", transcript);
    for path in ["rows?filter=s.lt=now", "rows?filter=s.gt=now", "export?filter=s.gt=now"] {
        assert_eq!(cluster.get(1, &format!("/v1/tables/u/{path}")).await.expect(422).code(), "type_mismatch", "{path}");
    }
}

#[tokio::test]
async fn blob_in_a_text_column_is_refused_with_the_column() {
    let transcript = r#"sql 'PRAGMA sqlite_types = OFF; CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT, b TEXT)'
        sql "INSERT INTO t VALUES (1, 'x', X'00')" ~> 2 column "b" is of type text, and keeps no bytes"#;
    check(&Cluster::start(1).await, "", transcript);
}
