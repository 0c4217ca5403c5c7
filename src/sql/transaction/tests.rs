//! Tests what statements write, which ones are refused, and conflicts with concurrent writes.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::open_transaction::{ExecutionContext, ScriptOutput, Transaction};
use crate::dml::{NewIds, ReservedIds};
use crate::parse::Statements;
use crate::query::{NOW_MS, ask};
use crate::{QueryCancellation, SqlError};
use ddb_model::{
    Answer, Applied, Code, Effect, Failure, IdempotencyKey, Proposal, SqlParams, SqlQuery, SqlResult, Value, Write,
};
use ddb_store::{Draft, RaftMetadata, Store, View};

/// Tables for running statements, which create ddb's own unless a PRAGMA says otherwise.
pub(crate) struct Tables {
    pub(crate) store: Store,
    ids: Arc<AtomicU64>,
    /// The integer ids that the next statements use first.
    reserved: RefCell<ReservedIds>,
}

impl Tables {
    pub(crate) fn new() -> Tables {
        Tables::on(Store::in_memory().unwrap())
    }

    pub(crate) fn on(store: Store) -> Tables {
        let tables = Tables { store, ids: Arc::default(), reserved: RefCell::default() };
        tables.apply(Write::RaiseEdition { to: ddb_model::OLDEST_EDITION }, None).unwrap();
        tables
    }

    /// Tables in the newest edition, after these statements.
    pub(crate) fn with(schema: &str) -> Tables {
        let tables = Tables::new();
        tables.apply(Write::RaiseEdition { to: ddb_model::NEWEST_EDITION }, None).unwrap();
        tables.write(schema).unwrap_or_else(|failure| panic!("{schema}: {failure}"));
        tables
    }

    pub(crate) fn apply(&self, write: Write, key: Option<&str>) -> Answer {
        let key = key.map(|key| IdempotencyKey { key: key.into(), digest: 1 });
        self.store.apply(&[Proposal { write, key, at_ms: 0 }], RaftMetadata::default()).unwrap().remove(0)
    }

    /// Runs statements over the current tables without applying their writes.
    pub(crate) fn run(&self, text: &str) -> Result<ScriptOutput, Failure> {
        self.run_with(text, SqlParams::Listed(Vec::new()))
    }

    pub(crate) fn run_with(&self, text: &str, params: SqlParams) -> Result<ScriptOutput, Failure> {
        self.run_query(self.store.view(), &SqlQuery { text: text.into(), params })
    }

    pub(super) fn run_on(&self, view: View, text: &str) -> Result<ScriptOutput, Failure> {
        self.run_query(view, &SqlQuery { text: text.into(), params: SqlParams::Listed(Vec::new()) })
    }

    fn run_query(&self, view: View, query: &SqlQuery) -> Result<ScriptOutput, Failure> {
        let (mut all, gate) = (Statements::parse(query)?, Arc::new(QueryCancellation::new(Duration::from_secs(300))));
        all.context.table_kind = ddb_model::TableKind::Ddb;
        let made = self.ids.clone();
        let mut ids = NewIds::new(move || format!("new{}", made.fetch_add(1, Ordering::Relaxed) + 1));
        ids.reserved.clone_from(&self.reserved.borrow());
        let context = ExecutionContext { cancellation: &gate, choices: 4 };
        Transaction::begin(view, ids, NOW_MS)
            .unwrap()
            .execute_all(&all.into(), context)
            .map(|(output, _)| output)
            .map_err(|error| match error {
                SqlError::Refused(failure) => failure,
                SqlError::Store(error) => panic!("{error}"),
            })
    }

    /// Runs statements and applies their writes.
    pub(crate) fn write(&self, text: &str) -> Result<Vec<SqlResult>, Failure> {
        let ScriptOutput { results, script, filters, reads, guards, .. } = self.run(text)?;
        self.apply(script.into_checked_write(filters, reads, guards), None)?;
        Ok(results)
    }

    /// The rows of a query in one line.
    pub(crate) fn line(&self, query: &str) -> String {
        shown(&ask(&self.store.view(), query).unwrap_or_else(|failure| panic!("{query}: {failure}")).rows)
    }
}

pub(crate) fn shown(rows: &[Vec<Value>]) -> String {
    let value = |value: &Value| match value {
        Value::Text(text) => text.clone(),
        other => {
            let mut text = String::new();
            other.write_json(&mut text);
            text
        }
    };
    rows.iter().map(|row| row.iter().map(value).collect::<Vec<_>>().join(",")).collect::<Vec<_>>().join(" ")
}

pub(crate) fn school() -> Tables {
    let tables = Tables::new();
    tables
        .write(
            "CREATE TABLE students (id INTEGER PRIMARY KEY, name TEXT NOT NULL, grade TEXT DEFAULT 'B', mail TEXT UNIQUE,
               ok BOOLEAN, born TIMESTAMP);
             INSERT INTO students (name, mail) VALUES ('Ahmed', 'a@x'), ('Sara', 'b@x'), ('Lina', NULL)",
        )
        .unwrap();
    tables
}

#[test]
fn statements_are_one_transaction_and_each_sees_those_before_it() {
    let tables = school();
    let before = tables.store.view().revision();
    let results = tables.write(
        "BEGIN; INSERT INTO students (name) VALUES ('Omar') RETURNING id, grade;
         UPDATE students SET grade = 'A', ok = 1, born = '2001-02-03 04:05' WHERE id >= 3 RETURNING id, ok;
         SELECT count(*) FROM students WHERE grade = 'A'; DELETE FROM students WHERE id = 1; COMMIT;",
    );
    let results = results.unwrap();
    let told: Vec<String> = results.iter().map(|result| shown(&result.rows)).collect();
    assert_eq!(told, ["4,B", "3,1 4,1", "2", ""]);
    let changed: Vec<Option<u64>> = results.iter().map(|result| result.changed).collect();
    assert_eq!(changed, [Some(1), Some(2), None, Some(1)]);
    assert_eq!(tables.store.view().revision(), before + 1);
    assert_eq!(
        tables.line("SELECT id, grade, born FROM students"),
        "2,B,null 3,A,2001-02-03T04:05:00Z 4,A,2001-02-03T04:05:00Z"
    );
    let failure = tables.write("DELETE FROM students; INSERT INTO students (id, name) VALUES (9, NULL)").unwrap_err();
    assert_eq!(failure.code, Code::NotNullViolation);
    assert!(failure.message.starts_with("statements[1]: "), "{}", failure.message);
    assert_eq!(tables.write("DELETE FROM students; ROLLBACK").unwrap()[0].changed, Some(3));
    assert_eq!(tables.line("SELECT count(*) FROM students"), "3");
}

#[test]
fn a_script_takes_effect_only_if_what_it_read_is_still_so() {
    const SUM: &str = "UPDATE students SET grade = (SELECT count(*) FROM students WHERE grade = 'B') WHERE id = 1";
    for (script, other, is_in_the_way) in [
        (SUM, "UPDATE students SET grade = 'C' WHERE id = 2", true),
        (SUM, "DELETE FROM students WHERE id = 3", true),
        (SUM, "INSERT INTO students (name) VALUES ('New')", true),
        (SUM, "CREATE TABLE other (id)", false),
        (SUM, "ALTER TABLE students ADD COLUMN age INT", true),
        (SUM, "DROP TABLE students; CREATE TABLE students (id INTEGER, name TEXT, grade TEXT)", true),
        ("UPDATE students SET grade = 'A' WHERE id = 1", "UPDATE students SET grade = 'C' WHERE id = 2", false),
        ("UPDATE students SET grade = 'A' WHERE id = 1", "UPDATE students SET name = 'X' WHERE id = 1", true),
        (
            "UPDATE students SET grade = 'A' WHERE id BETWEEN 5 AND 9",
            "INSERT INTO students (id, name) VALUES (7, 'x')",
            true,
        ),
        ("UPDATE students SET grade = 'A' WHERE mail = 'c@x'", "UPDATE students SET mail = 'c@x' WHERE id = 2", true),
        ("UPDATE students SET grade = 'A' WHERE mail = 'c@x'", "UPDATE students SET mail = 'd@x' WHERE id = 2", false),
        ("INSERT INTO students (id, name) VALUES (7, 'x')", "INSERT INTO students (id, name) VALUES (8, 'x')", false),
        ("INSERT INTO students (id, name) VALUES (7, 'x')", "INSERT INTO students (id, name) VALUES (7, 'y')", true),
        (
            "INSERT INTO students (id, name) VALUES (1, 'x') ON CONFLICT DO NOTHING",
            "DELETE FROM students WHERE id = 1",
            true,
        ),
        ("DELETE FROM students WHERE id = 1", "DELETE FROM students WHERE id = 1", true),
        (
            "SELECT id FROM students ORDER BY id LIMIT 1; DELETE FROM students WHERE id = 1",
            "DELETE FROM students WHERE id = 3",
            false,
        ),
        (
            "SELECT id FROM students ORDER BY id LIMIT 1; DELETE FROM students WHERE id = 1",
            "INSERT INTO students (id, name) VALUES (-1, '')",
            true,
        ),
    ] {
        let tables = school();
        let more = "WITH RECURSIVE c(x) AS (SELECT 100 UNION ALL SELECT x + 1 FROM c WHERE x < 150) \
                    INSERT INTO students (id, name, mail) SELECT x, 'more', x FROM c";
        tables.write(more).unwrap();
        let ScriptOutput { script: own, .. } = tables.run(script).unwrap();
        tables.write(other).unwrap();
        let answer = tables.apply(Write::Script(Box::new(own)), None);
        let code = answer.err().map(|failure| failure.code);
        assert_eq!(code, is_in_the_way.then_some(Code::Conflict), "{script}\n{other}");
    }
}

#[test]
fn an_answer_is_kept_under_its_key_and_a_conflict_is_not() {
    let tables = school();
    let script = |text: &str| {
        let ScriptOutput { results, mut script, .. } = tables.run(text).unwrap();
        script.answer = Some(Ok(results));
        Write::Script(Box::new(script))
    };
    let late = script("UPDATE students SET grade = 'A' WHERE id = 1 RETURNING grade");
    tables.write("UPDATE students SET grade = 'C' WHERE id = 1").unwrap();
    assert_eq!(tables.apply(late, Some("k")).unwrap_err().code, Code::Conflict);
    let revision =
        tables.apply(script("UPDATE students SET grade = grade || '+' WHERE id = 1 RETURNING grade"), Some("k"));
    let revision = revision.unwrap().revision;
    let again = tables.apply(script("DELETE FROM students"), Some("k")).unwrap();
    let Effect::Scripted { answer: Some(Ok(results)), .. } = again.effect else { panic!("{again:?}") };
    assert_eq!((again.revision, shown(&results[0].rows)), (revision, "C+".into()));
    let key = IdempotencyKey { key: "k".into(), digest: 1 };
    assert!(Draft::new(&tables.store.view()).unwrap().recall(&key).unwrap().is_some());
}

#[test]
fn of_a_queue_the_first_row_is_taken_that_nobody_else_has() {
    let tables = Tables::new();
    tables.write("CREATE TABLE jobs (id INTEGER PRIMARY KEY, state TEXT, tries INT DEFAULT 0)").unwrap();
    tables.write("INSERT INTO jobs (state) VALUES ('done'), ('queued'), ('queued'), ('queued')").unwrap();
    let take = "UPDATE jobs SET state = 'running', tries = tries + 1 \
                WHERE id = (SELECT id FROM jobs WHERE state = 'queued' ORDER BY id DESC LIMIT 1) RETURNING id, tries";
    // All of them use the same view.
    let all: Vec<ScriptOutput> = (0..4).map(|_| tables.run(take).unwrap()).collect();
    let mut taken = Vec::new();
    for ScriptOutput { script, choices, filters, .. } in all {
        match tables.apply(script.into_write(filters), None) {
            Ok(applied) => {
                let Effect::Scripted { choice, .. } = applied.effect else { panic!("{applied:?}") };
                taken.push(shown(&choices[choice as usize][0].rows));
            }
            Err(failure) => taken.push(failure.code.as_str().into()),
        }
    }
    assert_eq!(taken, ["4,1", "3,1", "2,1", "conflict"]);
    assert_eq!(tables.write(take).unwrap()[0].changed, Some(0));
    assert_eq!(tables.line("SELECT state, sum(tries) FROM jobs GROUP BY state"), "done,0 running,3");
}

#[test]
fn of_a_queue_a_row_can_be_deleted_as_well() {
    let tables = Tables::new();
    tables.write("CREATE TABLE mails (id INTEGER PRIMARY KEY, text TEXT); CREATE TABLE other (id INT)").unwrap();
    tables.write("INSERT INTO mails (text) VALUES ('a'), ('b'), ('c')").unwrap();
    let take = "DELETE FROM mails WHERE id = (SELECT id FROM mails ORDER BY id DESC LIMIT 1) RETURNING *";
    let all: Vec<ScriptOutput> = (0..4).map(|_| tables.run(take).unwrap()).collect();
    let taken = all.into_iter().map(|ScriptOutput { script, choices, filters, .. }| {
        match tables.apply(script.into_write(filters), None) {
            Ok(Applied { effect: Effect::Scripted { choice, .. }, .. }) => shown(&choices[choice as usize][0].rows),
            Ok(other) => panic!("{other:?}"),
            Err(failure) => failure.code.as_str().into(),
        }
    });
    assert_eq!(taken.collect::<Vec<_>>(), ["3,c", "2,b", "1,a", "conflict"]);
    assert_eq!(tables.write(take).unwrap()[0].changed, Some(0));
}

#[test]
fn who_inserts_with_reserved_ids_is_in_nobodys_way() {
    let tables = school();
    let insert = "INSERT INTO students (name) VALUES ('a'), ('b') RETURNING id";
    let revision = tables.store.view().revision();
    let run = |_| {
        let write = Write::ReserveIds { table: "students".into(), count: 2 };
        let Effect::ReservedIds(first) = tables.apply(write, None).unwrap().effect else { panic!("no ids") };
        tables.reserved.replace([("students".to_string(), first..first + 2)].into());
        tables.run(insert).unwrap()
    };
    // All of them look at the same moment.
    let all: Vec<ScriptOutput> = (0..3).map(run).collect();
    assert_eq!(tables.store.view().revision(), revision, "reserving takes no revision");
    let ids: Vec<String> = all.iter().map(|done| shown(&done.results[0].rows)).collect();
    assert_eq!(ids, ["4 5", "6 7", "8 9"]);
    for ScriptOutput { script, .. } in all {
        tables.apply(Write::Script(Box::new(script)), None).unwrap();
    }
    tables.reserved.take();
    assert_eq!(shown(&tables.write(insert).unwrap()[0].rows), "10 11");
    // Statements that ran before an id was reserved may have used it.
    tables.apply(Write::ReserveIds { table: "students".into(), count: 2 }, None).unwrap();
    tables.write("INSERT INTO students (id, name) VALUES (12, 'x')").unwrap();
    tables.reserved.replace([("students".to_string(), 12..14)].into());
    assert_eq!(shown(&tables.write(insert).unwrap()[0].rows), "13 14");
}

#[test]
fn the_dump_of_a_database_creates_its_indexes_behind_the_rows() {
    let tables = Tables::new();
    let dump = |mail: &str| {
        format!(
            "PRAGMA foreign_keys=OFF; BEGIN TRANSACTION; CREATE TABLE IF NOT EXISTS \"t\" (id INTEGER PRIMARY KEY, mail TEXT);
             INSERT INTO t VALUES(1,'a'); INSERT INTO t VALUES(2,'{mail}'); CREATE TABLE u (a INT); INSERT INTO u VALUES(7);
             CREATE UNIQUE INDEX by_mail ON t (mail); CREATE INDEX by_a ON u (a); COMMIT;"
        )
    };
    assert_eq!(tables.run(&dump("a")).unwrap_err().code, Code::UniqueViolation);
    tables.write(&dump("b")).unwrap();
    assert_eq!(tables.line("SELECT mail, a FROM t, u"), "a,7 b,7");
    let taken = tables.write("INSERT INTO t (mail) VALUES ('b')").unwrap_err();
    assert_eq!(taken.code, Code::UniqueViolation);
}

#[test]
fn rows_without_an_id_get_one_that_no_row_had() {
    let tables = school();
    tables.write("DELETE FROM students WHERE id = 3; INSERT INTO students (name) VALUES ('x')").unwrap();
    assert_eq!(tables.line("SELECT max(id) FROM students"), "4");
    tables.write("INSERT INTO students (id, name) VALUES (NULL, 'a'), (10, 'b'), (NULL, 'c')").unwrap();
    assert_eq!(tables.line("SELECT id FROM students WHERE id > 4"), "5 10 11");
    let new = |name: &str| {
        let cells = vec![("name".to_string(), ddb_model::Cell::Text(name.into()))];
        tables.apply(Write::InsertNew { table: "students".into(), row_id: "u".into(), cells }, None).unwrap().effect
    };
    assert_eq!(new("d"), Effect::InsertedNew(Value::Int(12)));
    tables.write("DELETE FROM students WHERE id > 5").unwrap();
    assert_eq!(new("e"), Effect::InsertedNew(Value::Int(13)));
    tables.write("CREATE TABLE notes (text TEXT); INSERT INTO notes VALUES ('a'), ('b')").unwrap();
    assert_eq!(tables.line("SELECT * FROM notes"), "a b");
    assert_eq!(tables.line("SELECT row_id, text FROM notes"), "new1,a new2,b");
    tables.write("UPDATE students SET id = 99 WHERE id = 13").unwrap();
    assert_eq!(tables.line("SELECT id, name FROM students WHERE id > 12"), "99,e");
}

#[test]
fn what_ddb_does_not_keep_is_refused_with_what_to_write_instead() {
    let tables = school();
    for (text, code, hint) in [
        ("CREATE TEMP TRIGGER x INSERT ON students BEGIN SELECT 1; END", Code::BadSql, "TEMP"),
        ("CREATE TRIGGER x INSTEAD OF INSERT ON students BEGIN SELECT 1; END", Code::BadSql, "view"),
        ("PRAGMA recursive_triggers = ON", Code::BadSql, "leave it out"),
        ("PRAGMA writable_schema = ON; DELETE FROM students", Code::BadSql, "leave it out"),
        ("COMMIT; DELETE FROM students", Code::BadSql, "BEGIN"),
        ("SAVEPOINT a", Code::BadSql, "ddb txn"),
        ("INSERT INTO students (name) VALUES (x'00')", Code::BadSql, "hex"),
        ("INSERT INTO students VALUES (1, 2)", Code::BadSql, ""),
        ("INSERT INTO students (name) VALUES ('a') ON CONFLICT (name) DO NOTHING", Code::BadSql, "unique index"),
        ("UPDATE students SET ok = 2", Code::TypeMismatch, ""),
        ("UPDATE students SET nmae = 'x'", Code::UnknownColumn, "name"),
        ("UPDATE studnets SET name = 'x'", Code::TableNotFound, "students"),
        ("INSERT INTO students (id, name) VALUES (1, 'x')", Code::RowExists, ""),
        ("INSERT INTO students (name, mail) VALUES ('x', 'a@x')", Code::UniqueViolation, ""),
        ("UPDATE students SET WHERE", Code::BadSql, ""),
        ("", Code::BadSql, "UPDATE"),
    ] {
        let failure = tables.run(text).map(|_| ()).unwrap_err();
        assert_eq!(failure.code, code, "{text}: {}", failure.message);
        assert!(failure.hint.unwrap_or_default().contains(hint), "{text}: {}", failure.message);
    }
    tables.write("PRAGMA foreign_keys = OFF; CREATE TABLE t (a INT REFERENCES students ON DELETE CASCADE)").unwrap();
}

#[test]
fn declarations_are_tables_of_ours() {
    let tables = Tables::new();
    tables
        .write(
            "CREATE TABLE IF NOT EXISTS \"my\" (ID BIGINT GENERATED BY DEFAULT AS IDENTITY PRIMARY KEY, a VARCHAR(20) NOT NULL,
               b DOUBLE PRECISION DEFAULT -1.5, c TIMESTAMP WITH TIME ZONE, d DATE, e JSONB, f, UNIQUE (a, b));
             CREATE TABLE IF NOT EXISTS my (a); CREATE INDEX by_d ON my (d DESC); ALTER TABLE my RENAME COLUMN f TO g;
             ALTER TABLE my ADD COLUMN h BOOL DEFAULT TRUE; ALTER TABLE my DROP COLUMN e;
             CREATE TABLE pairs (x INT, y INT, PRIMARY KEY (x, y))",
        )
        .unwrap();
    let view = tables.store.view();
    let specs = |name: &str| {
        let table = view.table(name).unwrap();
        (0..table.columns.len()).map(|place| table.spec(place).to_string()).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(specs("my"), "id:int a:text:not-null b:float:default=-1.5 c:timestamp d:date g h:bool:default=true");
    assert_eq!(specs("pairs"), "x:int:not-null y:int:not-null");
    let indexes: Vec<(String, bool)> =
        view.table("my").unwrap().indexes.iter().map(|index| (index.name.clone(), index.unique)).collect();
    assert_eq!(indexes, [("a_b".to_string(), true), ("by_d".to_string(), false)]);
    tables
        .write("INSERT INTO pairs VALUES (1, 1), (1, 2); DROP INDEX by_d; DROP TABLE my; DROP TABLE IF EXISTS my")
        .unwrap();
    assert_eq!(tables.line("SELECT * FROM pairs"), "1,1 1,2");
    let failure = tables.write("INSERT INTO pairs VALUES (1, 2)").unwrap_err();
    assert_eq!(failure.code, Code::UniqueViolation);
}

#[test]
fn parameters_mean_the_same_in_all_statements() {
    let tables = school();
    let params = || SqlParams::Listed(vec![Value::Int(1), Value::Text("Z".into())]);
    let done = tables.run_with("UPDATE students SET grade = $2 WHERE id = ?1; SELECT ?2, $1", params()).unwrap();
    assert_eq!(shown(&done.results[1].rows), "Z,1");
    let done = tables.run_with("UPDATE students SET name = ?, grade = ? WHERE id = 1 RETURNING name, grade", params());
    assert_eq!(shown(&done.unwrap().results[0].rows), "1,Z");
    for text in ["UPDATE students SET grade = $1", "UPDATE students SET grade = $3 WHERE name = $1 OR name = $2"] {
        assert_eq!(tables.run_with(text, params()).map(|_| ()).unwrap_err().code, Code::BadSql, "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn deep_and_long_statements_do_no_harm() {
    let tables = school();
    let sum = |terms: usize| format!("UPDATE students SET grade = {} WHERE id = 1", vec!["1"; terms].join("+"));
    tables.write(&sum(900)).unwrap();
    for text in [sum(5_000), sum(300_000), format!("DELETE FROM students WHERE {}1", "(".repeat(300_000))] {
        assert_eq!(tables.run(&text).map(|_| ()).unwrap_err().code, Code::BadSql);
    }
    let many: Vec<String> = (0..9_000).map(|n| format!("({n}, 'x')")).collect();
    let insert = format!("INSERT OR REPLACE INTO students (id, name) VALUES {}", many.join(", "));
    assert_eq!(tables.write(&insert).unwrap()[0].changed, Some(9_000));
}

/// A view is not needed by itself; it shows what a draft leaves alone.
#[test]
fn a_draft_changes_nothing_that_others_see() {
    let tables = school();
    let view: View = tables.store.view();
    let before = view.digest().unwrap();
    tables.run("DELETE FROM students; CREATE TABLE t (a); INSERT INTO t VALUES (1)").unwrap();
    assert_eq!(tables.store.view().digest().unwrap(), before);
}

proptest::proptest! {
    /// Any sequence of words is parsed or refused.
    #[test]
    fn no_text_does_harm(words in proptest::collection::vec(proptest::sample::select(&WORDS[..]), 0..14), more in ".{0,20}") {
        let text = format!("{} {more}", words.join(" "));
        let _ = Statements::parse(&SqlQuery { text, params: SqlParams::Listed(Vec::new()) });
    }
}

const WORDS: [&str; 48] = [
    "INSERT",
    "INTO",
    "UPDATE",
    "DELETE",
    "FROM",
    "SET",
    "WHERE",
    "RETURNING",
    "CREATE",
    "TABLE",
    "INDEX",
    "ALTER",
    "DROP",
    "VALUES",
    "SELECT",
    "WITH",
    "ON",
    "CONFLICT",
    "DO",
    "NOTHING",
    "AS",
    "(",
    ")",
    "(",
    ")",
    ",",
    ";",
    "=",
    "*",
    "t",
    "a",
    "\"a\"\"b\"",
    "'x''y'",
    "''",
    "\"\"",
    "[b]",
    "`c`",
    "x'00'",
    "1",
    "-2.5e3",
    "?",
    "?7",
    ":n",
    "$1",
    "OR",
    "IGNORE",
    "/*",
    "--",
];
