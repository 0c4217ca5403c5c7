//! Tests of commands, conflicts and mistakes, and of indexes that are being built, damaged or out of space.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::differential_tests::{CONTENT, TRIGGERS};
use super::{SearchIndexes, find_words};
use crate::QueryCancellation;
use crate::query::{Collected, LONG, NOW_MS, ask, run};
use crate::transaction::{Tables, shown};
use ddb_model::{Code, RowKey, SqlQuery, Thresholds};

const FOXES: &str = "SELECT rowid FROM f('fox')";

fn external() -> Tables {
    Tables::with(&format!(
        "{CONTENT} CREATE VIRTUAL TABLE f USING fts5(a, b, content=c); {TRIGGERS} INSERT INTO c VALUES (1, 'quick fox', 'Café'), (2, 'dog', 'fox fox')"
    ))
}

#[test]
fn commands_change_the_documents() {
    let tables = external();
    let command = |values: &str| tables.write(&format!("INSERT INTO f(f, rowid, rank) VALUES ({values})"));
    for (values, found, is_intact) in [
        ("'optimize', NULL, NULL", "1 2", true),
        ("'delete', 1, NULL", "2", false),
        ("'delete-all', NULL, NULL", "", false),
        ("'rebuild', NULL, NULL", "1 2", true),
    ] {
        command(values).unwrap();
        assert_eq!(
            (&*tables.line(FOXES), command("'integrity-check', NULL, 1").is_ok()),
            (found, is_intact),
            "{values}"
        );
    }
    assert!(tables.run("INSERT INTO f(f) VALUES ('rebuild')").unwrap().script.steps.is_empty());
    assert_eq!(tables.line(&format!("{FOXES} ORDER BY rank")), "2 1");
    command("'rank', NULL, 'bm25(50.0, 1.0)'").unwrap();
    tables.write("ALTER TABLE f RENAME TO g").unwrap();
    assert_eq!(tables.line("SELECT rowid FROM g('fox') ORDER BY rank"), "1 2");
}

#[test]
fn only_a_search_conflicts_with_writers_of_other_documents() {
    for (read, commits) in [("SELECT 1", true), (FOXES, false)] {
        let tables = external();
        let pending = tables.run(&format!("{read}; UPDATE c SET a = 'cat' WHERE id = 1")).unwrap();
        tables.write("INSERT INTO c VALUES (3, 'owl', '')").unwrap();
        assert_eq!(tables.commit(pending).is_ok(), commits, "{read}");
        assert_eq!(SearchIndexes::of(&tables.store.view()).is_empty(), commits, "a plain write needs no index");
    }
}

#[test]
fn new_table_is_searched_in_its_transaction() {
    let script = format!(
        "CREATE VIRTUAL TABLE f USING fts5(id); INSERT INTO f VALUES ('fox'); {FOXES}; INSERT INTO f VALUES ('fox'); {FOXES}"
    );
    let results = Tables::with(CONTENT).write(&script).unwrap();
    assert_eq!([2, 4].map(|at| shown(&results[at].rows)), ["1", "1 2"]);
}

#[test]
fn mistakes_name_their_cause() {
    let tables = external();
    for (text, cause) in [
        ("SELECT * FROM f('e-mail')", "double quotes"),
        ("SELECT * FROM c('fox')", "not an FTS5 table"),
        ("SELECT * FROM f('a AND')", "fts5: syntax error"),
        ("SELECT * FROM f('fox'), f_data", "shadow table"),
        ("CREATE VIRTUAL TABLE g USING fts4(a)", "FTS5"),
        ("CREATE VIRTUAL TABLE g USING fts5vocab(f, row)", "fts5vocab"),
        ("CREATE VIRTUAL TABLE g USING fts5(a, tokenize=icu)", "no such tokenizer"),
        ("CREATE VIRTUAL TABLE g USING fts5(a, locale=1)", "locale"),
        ("CREATE VIRTUAL TABLE temp.g USING fts5(a)", "temporary"),
        ("CREATE TABLE k (id TEXT PRIMARY KEY, a); CREATE VIRTUAL TABLE g USING fts5(a, content=k)", "integer key"),
        ("ALTER TABLE f ADD COLUMN x", "FTS5"),
        ("INSERT INTO f(f, rank) VALUES ('rank', 'bm25(' || repeat('1,', 40000) || '1)')", "at most 64 KiB"),
        ("CREATE INDEX x ON f (a)", "FTS5"),
        ("INSERT INTO f(rowid, a) VALUES (9, 'owl'); SELECT * FROM f('owl')", "'rebuild'"),
    ] {
        let failure = tables.write(text).err();
        assert!(format!("{failure:?}").contains(cause), "{text}: {failure:?}");
    }
}

#[test]
fn any_text_is_a_search_for_words() {
    let view = external().store.view();
    for (text, ids) in [
        ("FOX", &[2, 1][..]),
        ("cafe, qui*", &[1]),
        ("\"fox quick\"", &[]),
        ("\"quick fox", &[1]),
        ("fox NOT dog", &[]),
        ("-dog: (", &[2]),
        ("* \"\" \0", &[]),
        ("fox €", &[2, 1]),
        ("1", &[]),
    ] {
        for table in ["c", "f"] {
            let found = find_words(
                (&view, &view.table(table).unwrap()),
                text,
                true,
                None,
                &Arc::new(QueryCancellation::new(LONG)),
            );
            assert_eq!(found.unwrap(), ids.iter().map(|id| RowKey::int(*id)).collect::<Vec<_>>(), "{table}: {text}");
        }
    }
}

#[test]
fn index_recovers_from_writes_during_its_build_damage_and_a_full_disk() {
    Thresholds { record_bytes: 200, ..Thresholds::NONE }.install();
    let (tables, directory, free) = (external(), tempfile::tempdir().unwrap(), Arc::new(AtomicU64::new(1 << 40)));
    tables
        .write("WITH n(x) AS (SELECT 3 UNION SELECT x + 1 FROM n LIMIT 40) INSERT INTO c SELECT x, 'fox', '' FROM n")
        .unwrap();
    let gauge = free.clone();
    let indexes =
        SearchIndexes::start(&tables.store.view(), directory.path().into(), move || (gauge.load(Relaxed), 1 << 30));
    let maintain = || indexes.maintain(|| tables.store.view(), true);
    let check = || {
        let attempts = (0..100).map(|_| ask(&tables.store.view(), FOXES));
        let mut answers =
            attempts.filter(|answer| !answer.as_ref().is_err_and(|failure| failure.code == Code::IndexBuilding));
        assert_eq!(
            shown(&answers.next().unwrap().unwrap().rows),
            tables.line("SELECT id FROM c WHERE a || b LIKE '%fox%'")
        );
    };
    for id in 1..5 {
        assert!(maintain());
        tables.write(&format!("UPDATE c SET a = 'owl' WHERE id IN ({id}, 30 + {id})")).unwrap();
    }
    check();
    let files = || std::fs::read_dir(directory.path()).unwrap().map(|file| file.unwrap().path());
    files().for_each(|file| std::fs::write(file, "damaged").unwrap());
    tables.write("DELETE FROM c WHERE id = 9").unwrap();
    check();
    // The index returns on a roomy disk, and on a full one because it is small.
    for (id, room) in [(10, 1 << 40), (11, 6 << 20)] {
        free.store(0, Relaxed);
        maintain();
        tables.write(&format!("DELETE FROM c WHERE id = {id}")).unwrap();
        assert_eq!(
            (files().count(), ask(&tables.store.view(), FOXES).err().map(|failure| failure.code)),
            (0, Some(Code::DiskFull))
        );
        free.store(room, Relaxed);
        check();
        maintain();
        check();
    }
}

#[test]
fn damaged_word_in_an_index_file_is_detected() {
    let (tables, directory) = (external(), tempfile::tempdir().unwrap());
    let indexes = SearchIndexes::start(&tables.store.view(), directory.path().into(), || (1 << 40, 0));
    let build = || while indexes.maintain(|| tables.store.view(), true) {};
    build();
    let file = std::fs::read_dir(directory.path()).unwrap().next().unwrap().unwrap().path();
    let mut bytes = std::fs::read(&file).unwrap();
    let word = bytes.windows(3).position(|window| window == b"fox").unwrap();
    bytes[word + 2] = b'g';
    std::fs::write(file, bytes).unwrap();
    assert_eq!(ask(&tables.store.view(), FOXES).err().map(|failure| failure.code), Some(Code::IndexBuilding));
    build();
    assert_eq!(tables.line(FOXES), "1 2");
}

#[test]
#[cfg(target_os = "linux")]
fn idle_indexes_keep_few_files_open() {
    let create = |n| format!("CREATE VIRTUAL TABLE f{n} USING fts5(a); INSERT INTO f{n} VALUES ('fox');");
    let (tables, directory) = (Tables::with(&(0..40).map(create).collect::<String>()), tempfile::tempdir().unwrap());
    let indexes = SearchIndexes::start(&tables.store.view(), directory.path().into(), || (1 << 40, 0));
    while indexes.maintain(|| tables.store.view(), true) {}
    for n in (0..40).chain(0..40) {
        assert_eq!(tables.line(&format!("SELECT rowid FROM f{n}('fox')")), "1");
    }
    let files = std::fs::read_dir("/proc/self/fd").unwrap().flat_map(|entry| std::fs::read_link(entry?.path()));
    assert!(files.filter(|file| file.starts_with(directory.path())).count() <= 48);
}

/// Uninterrupted, it would take about half an hour.
#[test]
fn snippet_of_many_matches_ends_at_its_timeout() {
    let tables = Tables::with("CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES (repeat('a ', 400000))");
    assert_eq!(tables.line("SELECT rowid FROM f('a')"), "1");
    let query = SqlQuery {
        text: "SELECT snippet(f, 0, '[', ']', '', 9) FROM f('a')".into(),
        params: ddb_model::SqlParams::Listed(Vec::new()),
    };
    let gate = Arc::new(QueryCancellation::new(std::time::Duration::from_millis(500)));
    let result = run(&tables.store.view(), &query, &gate, NOW_MS, &mut Collected::default());
    assert!(matches!(result, Err(crate::SqlError::Refused(failure)) if failure.code == Code::Timeout));
}

#[test]
fn words_are_found_without_positions() {
    for (options, text) in [("detail=column", "日本、語"), ("detail=none, tokenize=trigram", "QUICK")] {
        let view = Tables::with(&format!(
            "CREATE VIRTUAL TABLE f USING fts5(a, {options}); INSERT INTO f VALUES ('quic ick'), ('quickly 語 日本')"
        ))
        .store
        .view();
        let found = find_words(
            (&view, &view.table("f").unwrap()),
            text,
            true,
            Some(1),
            &Arc::new(QueryCancellation::new(LONG)),
        );
        assert_eq!(found.unwrap(), [RowKey::int(2)], "{options}");
    }
}

#[test]
fn write_reads_external_content_as_a_query_does() {
    let tables = external();
    tables.write("INSERT INTO f(f) VALUES ('delete-all'); CREATE TABLE copy AS SELECT a FROM f").unwrap();
    assert_eq!(tables.line("SELECT a FROM copy"), "quick fox dog");
}

#[test]
fn command_cannot_name_a_table_like_its_column() {
    let rename = ddb_model::Definition::RenameTable { name: "f".into(), to: "A".into() };
    assert_eq!(
        Tables::with("CREATE VIRTUAL TABLE f USING fts5(a)")
            .apply(ddb_model::Write::Define(rename), None)
            .unwrap_err()
            .code,
        Code::BadRequest
    );
}
