//! Triggers, generated columns and ordinary `id` columns in dumps, SQLite files, exports and scripts.

use rusqlite::Connection;

use crate::harness::{Cluster, remark};
use crate::scripts::{stderr_of, stdout_of};

const SCHEMA: &str = "
CREATE TABLE t (id INTEGER PRIMARY KEY, twice INT NOT NULL AS (n * 2) STORED UNIQUE, n INT, label TEXT AS (CAST(n AS TEXT)));
CREATE TABLE log (nr INTEGER PRIMARY KEY, what TEXT);
CREATE TABLE pairs (id INT, part INT, PRIMARY KEY (id, part));
CREATE TRIGGER z AFTER INSERT ON t
BEGIN
  INSERT INTO log (what) VALUES ('z;' || (NEW.twice
/
  2));
END;
CREATE TRIGGER a AFTER INSERT ON t BEGIN
  INSERT INTO log (what) SELECT CASE WHEN 1 THEN 'a' || NEW.label
  END;
END;
INSERT INTO t VALUES (1, 5);
INSERT INTO pairs VALUES (7, 1), (7, 2);
";
const INSERT: &str = "INSERT INTO t VALUES (2, 6)";
const SUMMARY: &str =
    "SELECT group_concat(what) || (SELECT -sum(twice) FROM t) || (SELECT -sum(id) FROM pairs) FROM log";
const EXPECTED: &str = "a5,z;5,a6,z;6-22-14";
const DROP: &str = "ddb -q sql --write --yes 'DROP TABLE t; DROP TABLE log; DROP TABLE pairs'";

async fn start() -> Cluster {
    let cluster = Cluster::start(1).await;
    std::fs::write(cluster.path().join("schema.sql"), SCHEMA).unwrap();
    cluster
}

/// Loads a dump into a new file, by the `sqlite3` program if that is installed.
fn load_in_sqlite(cluster: &Cluster, dump: &str, file: &str) -> Connection {
    let path = cluster.path().join(file);
    if let Ok(output) = assert_cmd::Command::new("sqlite3").arg(&path).write_stdin(dump).output() {
        assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    } else {
        remark("not checked: that the sqlite3 program loads triggers (it is not installed)");
        Connection::open(&path).unwrap().execute_batch(dump).unwrap();
    }
    Connection::open(path).unwrap()
}

#[tokio::test]
#[ignore = "slow"]
async fn triggers_keep_their_order_and_do_not_fire_in_a_load() {
    let cluster = start().await;
    for (run, types, file) in [("sql --write", "--sqlite-types=off", "own.db"), ("shell", "", "exact.db")] {
        let dump = stdout_of(&cluster, &format!("ddb -q {run} -f schema.sql {types}; ddb dump | tee dump.sql; {DROP}"));
        let sqlite = load_in_sqlite(&cluster, &dump, file);
        // The tables of an SQLite file are exact.
        let from_file = types.is_empty().then(|| format!("import --all {file}"));
        for load in ["import --all dump.sql", "shell --yes -f dump.sql"].into_iter().chain(from_file.as_deref()) {
            let again = stdout_of(&cluster, &format!("ddb -q {load}; ddb dump"));
            assert_eq!(again.split_once('\n').unwrap().1, dump.split_once('\n').unwrap().1, "{load}");
            let script = format!("ddb -q sql --write '{INSERT}'; ddb sql '{SUMMARY}' -o raw; {DROP}");
            assert_eq!(stdout_of(&cluster, &script).trim(), EXPECTED, "{load}");
        }
        sqlite.execute_batch(INSERT).unwrap();
        assert_eq!(sqlite.query_row(SUMMARY, [], |row| row.get::<_, String>(0)).unwrap(), EXPECTED);
    }
}

#[tokio::test]
async fn exports_load_again_and_a_replacement_needs_no_triggers() {
    let cluster = start().await;
    let shown =
        stdout_of(&cluster, "ddb -q shell -f schema.sql; ddb export t -o csv > t.csv; ddb shell -c '.schema t'");
    assert!(shown.contains("\nCREATE TRIGGER z AFTER") && shown.ends_with("  END;\nEND;\n"), "{shown}");
    assert!(stderr_of(&cluster, "ddb import t t.csv --replace-table --yes", 2).contains("--no-triggers"));
    let script = format!(
        "ddb -q import t t.csv --replace-table --yes --no-triggers
        ddb -q export pairs --into p.db; ddb -q table drop pairs --yes; ddb -q import --all p.db
        sed s/^1,10,5/2,10,6/ t.csv | ddb -q import t -; ddb sql '{SUMMARY}' -o raw"
    );
    assert_eq!(stdout_of(&cluster, &script).trim(), EXPECTED);
}

#[tokio::test]
async fn skip_unsupported_keeps_the_other_triggers() {
    let cluster = Cluster::start(1).await;
    let dump = format!(
        "{SCHEMA} CREATE TRIGGER sync AFTER DELETE ON t BEGIN DELETE FROM log WHERE what IN hits; END;
        CREATE VIEW hits AS SELECT * FROM f; CREATE VIRTUAL TABLE f USING fts4(a); UPDATE f SET a = 1;"
    );
    std::fs::write(cluster.path().join("dump.sql"), dump).unwrap();
    assert!(stderr_of(&cluster, "ddb import --all dump.sql", 8).contains("ddb has no virtual tables"));
    let said = stderr_of(&cluster, "ddb import --all dump.sql --skip-unsupported", 0);
    let trigger = "trigger \"sync\"; its writes to \"log\" will not happen\n";
    for what in [trigger, "view \"hits\"", "virtual table \"f\"", "statement \"UPDATE f"] {
        assert!(said.contains(&format!("left out {what}")), "{said}");
    }
    let script = "ddb search log --count; ddb sql 'SELECT name FROM sqlite_master WHERE rootpage = 0' -o raw";
    assert_eq!(stdout_of(&cluster, script), "0\nz\na\n");
}
