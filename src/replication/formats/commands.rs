//! Commands on an application's table, for the log of a release: rows by key, filters on times, `reset-ids`, exact tables.

use ddb_model::{
    Alteration, ArchiveStep, Cell, Change, Check, Constraint, Filter, Op, Operation, Precondition, Proposal, PutMode,
    TimeOp, Write,
};

use super::triggers::Recorder;

pub(super) fn keyed_writes() -> Vec<Vec<Proposal>> {
    let (mut recorder, table) = (Recorder::new(), || "visits".to_string());
    recorder.apply_sql(
        "-- ddb dump \nPRAGMA sqlite_types = ON; CREATE TABLE visits (k INTEGER PRIMARY KEY, at DATETIME);
         INSERT INTO visits (row_id, k, at) VALUES ('a', 1, 1900000000000), ('b', 2, '2020-01-01 10:00:00.000 +00:00'),
            ('c', 3, 'soon'), ('d', 4, 1500000000000), ('e', 900, NULL)",
    );
    let filters = |op| vec![Filter { column: "at".into(), op: Op::Time(op), text: "2024-01-01T00:00:00Z".into() }];
    let (row_ids, change) = (["a", "b", "c", "d", "e"].map(String::from).into(), Change::Delete);
    recorder
        .apply(Write::ChangeRows { table: table(), row_ids, filters: filters(TimeOp::Lt), change, last: true })
        .unwrap();
    recorder.assert_rows("SELECT k FROM visits ORDER BY k", &[1, 3, 900]);

    let put = |key: &str, mode| Operation::Put {
        table: table(),
        row_id: key.into(),
        cells: vec![("at".into(), Cell::Text("2001-02-03".into()))],
        mode,
    };
    let delete = |key: &str| Operation::Delete { table: table(), row_id: key.into(), if_exists: false };
    let keyed = |operations, text_id: &str| {
        let check =
            Check { table: table(), row_id: "1".into(), exists: None, revision: None, filters: filters(TimeOp::Ge) };
        Write::KeyedTransaction { checks: vec![check], operations, text_ids: vec![text_id.into()] }
    };
    recorder.apply(keyed(vec![put("7", PutMode::Replace), put("7", PutMode::Update), delete("900")], "f")).unwrap();
    assert_eq!(recorder.apply(keyed(vec![put("7", PutMode::Insert)], "g")), Err("row_exists"));
    assert_eq!(recorder.apply(keyed(vec![delete("3"), delete("3")], "g")), Err("row_not_found"));
    recorder.apply(Write::alter_table(table(), vec![Alteration::Constrain(Constraint::ResetIds)])).unwrap();
    recorder.apply(keyed(vec![put("", PutMode::Insert)], "g")).unwrap();
    recorder.assert_rows("SELECT k FROM visits ORDER BY k", &[1, 3, 7, 8]);
    let confirm = |id, current_ms| ArchiveStep::Confirm { id, interval_ms: 10_000, current_ms, index: 5 };
    for step in [confirm(1, None), ArchiveStep::Forget, confirm(2, Some(7)), confirm(2, None), confirm(3, None)] {
        recorder.apply(Write::Archive(step)).unwrap();
    }
    recorder.batches
}

pub(super) fn exact_writes() -> Vec<Vec<Proposal>> {
    let (mut recorder, table) = (Recorder::new(), || "seats".to_string());
    let setting = ddb_model::Definition::CreateView {
        name: ddb_model::EXACT_BY_DEFAULT.into(),
        view: ddb_model::ViewDefinition::of_header_value(1),
    };
    recorder.apply(Write::Define(setting)).unwrap();
    recorder.apply_sql(
        "-- ddb dump \nPRAGMA sqlite_types = ON; CREATE TABLE wide (a, b, c, d, e, f, g, h, i, UNIQUE (a, b, c, d, e, f, g, h, i));
         PRAGMA sqlite_types = EXACT; CREATE TABLE halls (nr INTEGER PRIMARY KEY ON CONFLICT ROLLBACK, a ANY) STRICT;
         CREATE TABLE seats (hall REFERENCES halls ON DELETE CASCADE, place TEXT, n INT, r REAL, b BLOB, f BOOLEAN, d DATE,
            g TEXT AS (r / 3), PRIMARY KEY (hall, place));
         CREATE INDEX by_value ON seats (f, b, n); INSERT INTO halls VALUES (1, '1'), (2, 2);
         INSERT INTO seats VALUES (1, 7, 1.5, '2', 'b', 1, '1e1'), ('2', x'00', '', 1, 7, 2, x''), (1, NULL, 3, 0, x'01', 0, 'd')",
    );
    let put = |name: &str, n: &str, mode| Write::Put {
        table: table(),
        row_id: name.into(),
        cells: vec![("n".into(), Cell::Text(n.into()))],
        mode,
        when: Precondition::Always,
    };
    recorder.apply(put("1,7", "10", PutMode::Replace)).unwrap();
    recorder.apply(put("rowid:3", "30", PutMode::Update)).unwrap();
    recorder.apply(put("1,a,b", "40", PutMode::Insert)).unwrap();
    assert_eq!(recorder.apply(put("rowid:1", "0", PutMode::Update)), Err("row_not_found"));
    assert_eq!(recorder.apply(put("1,7", "1.5", PutMode::Update)), Err("type_mismatch"));
    recorder.apply_sql("DELETE FROM halls WHERE nr = 2");
    recorder.assert_rows("SELECT rowid + n FROM seats", &[11, 33, 44]);
    recorder.apply_sql(
        "PRAGMA sqlite_types = EXACT;
         CREATE TABLE tags (id INTEGER PRIMARY KEY AUTOINCREMENT, name CHECK (name COLLATE NOCASE = 'a'), w, label AS (w || ''));
         CREATE INDEX by_name ON tags (name COLLATE NOCASE, name); INSERT INTO tags (name) SELECT 'a' WHERE 0",
    );
    recorder.assert_rows("SELECT seq FROM sqlite_sequence WHERE name = 'tags'", &[0]);
    recorder.apply_sql("INSERT INTO tags (name, w) VALUES ('A', 1.0 / 3)");
    recorder.assert_rows("SELECT length(label) FROM tags", &[19]);
    recorder.batches
}

pub(super) fn full_text_writes() -> Vec<Vec<Proposal>> {
    let mut recorder = Recorder::new();
    recorder.apply_sql(
"CREATE VIRTUAL TABLE texts USING fts5(id UNINDEXED, body, tokenize=porter);
        INSERT INTO texts VALUES (7, 'running foxes'), (x'00', 1.5); INSERT INTO texts(texts, rank) VALUES ('rank', 'bm25(2.0)');
        CREATE TABLE pages (nr INTEGER PRIMARY KEY, body TEXT); INSERT INTO pages VALUES (3, 'fox');
        CREATE VIRTUAL TABLE copies USING fts5(body, content=pages); INSERT INTO copies(copies) VALUES ('rebuild')");
    recorder.assert_rows("SELECT rowid FROM texts('run') UNION ALL SELECT rowid FROM copies('fox')", &[1, 3]);
    recorder.batches
}
