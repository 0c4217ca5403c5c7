//! Tests that no kind of write skips a trigger, and what triggers depend on.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::commands::run_with_triggers;
use crate::query::NOW_MS;
use crate::transaction::Tables;
use crate::{NewIds, QueryCancellation};
use ddb_model::{
    Alteration, Answer, Cell, Change, Code, Effect, OnConflict, Operation, Precondition, Proposal, PutMode, PutRow,
    Reason, ScriptStep, Write,
};

impl Tables {
    fn apply_now(&self, write: Write) -> Answer {
        self.store.apply(&[Proposal { write, key: None, at_ms: NOW_MS }], Default::default()).unwrap().remove(0)
    }

    /// Applies a command as the service does.
    pub(crate) fn command(&self, write: Write) -> Answer {
        let (view, cancellation) = (self.store.view(), Arc::new(QueryCancellation::new(Duration::from_secs(60))));
        match self.apply_now(write.clone()) {
            Err(failure) if failure.reason() == Some(&Reason::TriggersNotRun {}) => self.apply_now(
                run_with_triggers(&view, &write, (NOW_MS, NewIds::new(String::new)), None, &cancellation)
                    .unwrap()
                    .write,
            ),
            answer => answer,
        }
    }
}

const TABLES: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, n INT, due TIMESTAMP, twice INT AS (2 * n));
    CREATE TABLE log (id INTEGER PRIMARY KEY, what TEXT); INSERT INTO t VALUES (1, 1, '2000-01-01');";
const TRIGGERS: &str = "CREATE TRIGGER i AFTER INSERT ON t BEGIN INSERT INTO log (what) VALUES ('+' || NEW.twice); END;
    CREATE TRIGGER u AFTER UPDATE ON t BEGIN INSERT INTO log (what) VALUES (OLD.n || '>' || NEW.twice); END;
    CREATE TRIGGER d BEFORE DELETE ON t BEGIN INSERT INTO log (what) VALUES ('-' || OLD.n); END;";

/// The number of a kind of write that fires triggers. A new kind has to be listed here, and to get a case below.
fn firing_kind(write: &Write) -> Option<usize> {
    use Write::*;
    Some(match write {
        Put { .. } => 0,
        Delete { .. } => 1,
        InsertNew { .. } => 2,
        PutRows { .. } => 3,
        AppendRows { .. } => 4,
        Transaction { .. } => 5,
        ChangeRows { .. } => 6,
        TakeRows { .. } => 7,
        Expire { .. } => 8,
        Continue { .. } => 9,
        Script(_) => 10,
        TakeNext { .. } => 11,
        CheckedScript { .. } => 12,
        Step(_) => 13,
        KeyedTransaction { .. } => 14,
        // The manual lists undo, restores and replacements. A move only copies rows.
        Revert { .. } | Undrop(_) | Restore(_) | Shard(_) => return None,
        // These change no row of a table.
        CreateTable { .. } | CreateExpiring { .. } | CreateKeyless { .. } | AlterTable { .. } | Define(_) => {
            return None;
        }
        DropTable { .. } | PurgeTable { .. } | PurgeRetained { .. } | CreateIndex { .. } | DropIndex { .. } => {
            return None;
        }
        BuildIndex { .. } | FitRows { .. } | ReserveIds { .. } | StagePiece { .. } | RaiseEdition { .. } => {
            return None;
        }
        SetMembers { .. }
        | TrimHistory { .. }
        | LimitHistory(_)
        | Archive(_)
        | FenceAttempt(_)
        | Access(_)
        | Database(_) => return None,
        #[cfg(feature = "next-edition")]
        Truncate { .. } => return None,
    })
}

/// Commands, with what they add to the log.
fn commands() -> Vec<(Write, &'static str)> {
    let (table, when, ids) = (|| "t".to_string(), Precondition::Always, || vec!["1".to_string(), "8".into()]);
    let (cells, columns) = (|| vec![("n".to_string(), Cell::Text("5".into()))], || vec!["n".to_string()]);
    let rows = |ids: [&str; 2]| {
        ids.map(|id| PutRow { line: 1, row_id: id.into(), cells: vec![(0, Cell::Text("5".into()))] }).into()
    };
    let put = |id: &str, mode| Write::Put { table: table(), row_id: id.into(), cells: cells(), mode, when };
    let operations = vec![
        Operation::Put { table: table(), row_id: "2".into(), cells: cells(), mode: PutMode::Insert },
        Operation::Get { table: table(), row_id: "2".into() },
        Operation::Delete { table: table(), row_id: "1".into(), if_exists: true },
    ];
    vec![
        (put("1", PutMode::Replace), "1>10"),
        (Write::Delete { table: table(), row_id: "1".into(), when }, "-1"),
        (Write::InsertNew { table: table(), row_id: "x".into(), cells: cells() }, "+10"),
        (
            Write::PutRows {
                table: table(),
                columns: columns(),
                rows: rows(["1", "2"]),
                on_conflict: OnConflict::Update,
            },
            "1>10 +10",
        ),
        (
            Write::AppendRows {
                table: table(),
                columns: columns(),
                rows: rows(["", "2"]),
                on_conflict: OnConflict::Error,
                text_ids: ids(),
            },
            "+10 +10",
        ),
        (Write::KeyedTransaction { checks: Vec::new(), operations: operations.clone(), text_ids: ids() }, "+10 -1"),
        (Write::Transaction { checks: Vec::new(), operations }, "+10 -1"),
        (
            Write::ChangeRows {
                table: table(),
                row_ids: ids(),
                filters: Vec::new(),
                change: Change::Delete,
                last: true,
            },
            "-1",
        ),
        (
            Write::TakeRows {
                table: table(),
                row_ids: ids(),
                filters: Vec::new(),
                change: Change::Update(cells()),
                most: 2,
            },
            "1>10",
        ),
        (Write::Expire { table: table(), row_ids: ids() }, "-1"),
        (Write::Continue { command: 1, write: Box::new(put("2", PutMode::Insert)) }, "+10"),
    ]
}

#[test]
fn every_kind_of_write_fires_triggers_or_is_listed() {
    let mut kinds = BTreeSet::new();
    for (write, log) in commands() {
        let [with, without] = [TRIGGERS, ""].map(|triggers| {
            let tables = Tables::with(&format!("{TABLES} {triggers}"));
            tables
                .apply(Write::alter_table("t".into(), vec![Alteration::Ttl { column: Some("due".into()) }]), None)
                .unwrap();
            (
                (tables.command(write.clone()).unwrap(), tables.line("SELECT * FROM t")),
                tables.line("SELECT what FROM log"),
            )
        });
        assert_eq!(with, (without.0, log.into()), "{write:?}");
        kinds.extend(firing_kind(&write));
    }
    for (text, log) in [
        ("UPDATE t SET n = 5 WHERE id = 1", "1>10"),
        ("DELETE FROM t WHERE id = (SELECT id FROM t ORDER BY id LIMIT 1)", "-1"),
        ("INSERT INTO t (n) VALUES (5)", "+10"),
    ] {
        let tables = Tables::with(TABLES);
        let mut early = tables.run(text).unwrap();
        // As for a sender who may not read the table.
        early.script.seen.clear();
        tables.write(TRIGGERS).unwrap();
        let moved =
            ScriptStep::MoveRow { table: "t".into(), row_id: "1".into(), new_id: "2".into(), cells: Vec::new() };
        for write in [early.script.into_checked_write(early.filters, early.reads, early.guards), Write::Step(moved)] {
            kinds.extend(firing_kind(&write));
            assert_eq!(tables.apply(write, None).unwrap_err().code, Code::Conflict, "{text}");
        }
        tables.write(text).unwrap();
        assert_eq!(tables.line("SELECT what FROM log"), log);
    }
    assert_eq!(kinds, (0..15).collect());
}

#[test]
fn script_conflicts_with_changes_to_what_its_triggers_use() {
    let schema = "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE s (id INTEGER PRIMARY KEY, n INT);
        CREATE TABLE c (id INTEGER PRIMARY KEY, p INT REFERENCES p ON DELETE CASCADE, n INT);
        CREATE TRIGGER g AFTER DELETE ON c BEGIN UPDATE s SET n = n + OLD.n; END;
        INSERT INTO p VALUES (1), (2); INSERT INTO c VALUES (1, 1, 1); INSERT INTO s VALUES (1, 0)";
    for (other, conflicts) in [
        ("INSERT INTO c VALUES (2, 2, 1)", false),
        ("INSERT INTO c VALUES (2, 1, 1)", true),
        ("UPDATE c SET n = 7", true),
        ("UPDATE s SET n = 7", true),
        ("DROP TRIGGER g", true),
        ("CREATE TRIGGER h AFTER UPDATE ON s BEGIN SELECT 1; END", true),
        ("CREATE TABLE e (p INT REFERENCES p ON DELETE CASCADE); INSERT INTO e VALUES (1)", true),
    ] {
        let tables = Tables::with(schema);
        let output = tables.run("REPLACE INTO p VALUES (1)").unwrap();
        tables.write(other).unwrap();
        assert_eq!(tables.commit(output).is_err(), conflicts, "{other}");
    }
}

#[test]
fn triggers_nest_32_deep() {
    let chain = |n: usize| {
        format!(
            "CREATE TABLE t{n} (a); CREATE TRIGGER g{n} INSERT ON t{n} BEGIN INSERT INTO t{} VALUES (NEW.a + 1); END;",
            n + 1
        )
    };
    let tables = Tables::with(&((0..33).map(chain).collect::<String>() + "CREATE TABLE t33 (a)"));
    assert!(tables.write("INSERT INTO t0 VALUES (0)").unwrap_err().message.contains("too many levels"));
    tables.write("INSERT INTO t1 VALUES (0)").unwrap();
    assert_eq!(tables.line("SELECT a FROM t33"), "32");
}

#[test]
fn batch_ends_before_its_triggers_exceed_the_limit() {
    let tables = Tables::with(&format!(
        "{TABLES} INSERT INTO t (n) VALUES (2), (3), (4), (5), (6);
        CREATE TRIGGER g DELETE ON t BEGIN INSERT INTO log (what) VALUES (hex(zeroblob(450000))); END"
    ));
    let row_ids = (1..7).map(|id| id.to_string()).collect();
    let write =
        Write::ChangeRows { table: "t".into(), row_ids, filters: Vec::new(), change: Change::Delete, last: true };
    assert_eq!(
        tables.command(write).unwrap().effect,
        Effect::Changed { rows: 4, through: Some("4".into()), last: false }
    );
    assert_eq!(tables.line("SELECT count(*), (SELECT min(id) FROM t) FROM log"), "4,5");
}

#[test]
fn new_and_old_keep_the_types_that_sqlite_lacks() {
    let tables = Tables::with(
        "CREATE TABLE t (id INTEGER PRIMARY KEY, at TIMESTAMP, ok BOOLEAN, doc JSON, sum DECIMAL(9,2)); CREATE TABLE u AS SELECT * FROM t;
        CREATE TRIGGER g AFTER INSERT ON t WHEN NEW.at < '2020-01-01 11:00' AND NEW.ok = 'true' AND NEW.sum > 1
        BEGIN INSERT INTO u VALUES (NEW.id, NEW.at, NEW.ok, NEW.doc, NEW.sum); END;
        INSERT INTO t VALUES (1, '2020-01-01T10:00:00Z', 1, 'true', 1.1), (2, '2020-01-01T10:00:00-02:00', 1, '[]', 2)",
    );
    let view = tables.store.view();
    let [original, copy] = ["t", "u"]
        .map(|name| view.scan(&view.table(name).unwrap(), None).map(|row| row.unwrap().1.values).collect::<Vec<_>>());
    assert_eq!(copy, original[..1]);
}

#[test]
fn temporary_table_neither_replaces_nor_hides_a_stored_one() {
    let tables = Tables::with(&format!("{TABLES} {TRIGGERS} DROP TABLE log; DROP TABLE IF EXISTS temp.t"));
    for (text, code) in [
        ("CREATE TEMP TABLE log (what); DELETE FROM t", Code::TableNotFound),
        ("CREATE TEMP TABLE IF NOT EXISTS T (a)", Code::TableExists),
        ("DROP TABLE temp.t", Code::TableNotFound),
        ("CREATE TEMP TABLE x (a REFERENCES t)", Code::BadSql),
        (
            "CREATE TEMP TABLE x (id INTEGER PRIMARY KEY); INSERT INTO x VALUES (1); CREATE TABLE c (x INT REFERENCES x); INSERT INTO c VALUES (1)",
            Code::ForeignKeyViolation,
        ),
    ] {
        assert_eq!(tables.write(text).unwrap_err().code, code, "{text}");
    }
    let output = tables.run("CREATE TEMP VIEW v AS SELECT twice FROM t; SELECT * FROM v; DROP VIEW temp.v").unwrap();
    assert!(output.script.steps.is_empty() && output.results[1].rows.len() == 1);
    let output = tables
        .run("CREATE TABLE temp.x AS SELECT * FROM t; CREATE INDEX i ON x (n); DELETE FROM temp.x RETURNING twice")
        .unwrap();
    assert!(output.script.steps.is_empty() && output.results[2].rows.len() == 1);
}

#[test]
fn command_gets_its_id_after_before_triggers() {
    let tables =
        Tables::with(&format!("{TABLES} CREATE TRIGGER g INSERT ON t BEGIN INSERT INTO t (n) VALUES (NEW.id); END"));
    let applied =
        tables.command(Write::InsertNew { table: "t".into(), row_id: "x".into(), cells: Vec::new() }).unwrap();
    assert_eq!(applied.effect, Effect::InsertedNew(ddb_model::Value::Int(3)));
    assert_eq!(tables.line("SELECT id, n FROM t"), "1,1 2,-1 3,null");
}

#[test]
fn trigger_refuses_a_shadowed_builtin() {
    let trigger = "CREATE TRIGGER d DELETE ON t BEGIN SELECT * FROM pragma_user_version, json_each('[]'); END";
    let tables = Tables::with(&format!("{TABLES} {trigger}"));
    for object in ["TEMP VIEW pragma_user_version", "VIEW Pragma_User_Version", "TEMP TABLE json_each"] {
        let failure = tables.write(&format!("CREATE {object} AS SELECT what FROM log; DELETE FROM t")).unwrap_err();
        assert!(failure.message.contains("hides the built-in"), "{object}: {failure}");
    }
    tables.write("CREATE TABLE json_tree (a); DELETE FROM t").unwrap();
}

#[test]
fn renamed_temporary_table_is_listed_and_changes_no_stored_key() {
    let text =
        "CREATE TEMP TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (n INT REFERENCES p); ALTER TABLE p RENAME TO q;
        SELECT name FROM sqlite_temp_master UNION ALL SELECT sql FROM sqlite_master WHERE name = 'c'";
    let expected = ["q", "CREATE TABLE c (n INT REFERENCES p)"].map(|text| [ddb_model::Value::Text(text.into())]);
    assert_eq!(Tables::with(TABLES).run(text).unwrap().results[3].rows, expected);
}
