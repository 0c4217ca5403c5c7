//! Tests of the meaning of values in SQL where texts are ambiguous: JSON, timestamps, numbers without a type.

use rusqlite::Connection;

use crate::query::{Spec, ask, tables_of};
use ddb_model::{Failure, Value};
use ddb_store::View;

const EVENTS: Spec = (
    "events",
    &["id:int", "at:timestamp", "doc:json", "age", "commit:text"],
    &[
        r#"[1,"2024-01-01T12:00:00Z","x","9","a"]"#,
        r#"[2,"2024-01-01T13:00:00+01:00",{"a":7},"29","b"]"#,
        r#"[3,"2024-01-01T10:00:00-05:00","5","100",null]"#,
        r#"[4,"2024-01-01T14:30:00.5+02:00",5,null,null]"#,
        r#"[5,null,null,"old",null]"#,
    ],
);

fn events(indexed: bool) -> (View, Connection) {
    tables_of(&[EVENTS], if indexed { &[("events", &["at"], false)] } else { &[] })
}

/// An answer in one line, with values and rows separated by spaces.
fn line(view: &View, query: &str) -> String {
    let rows = ask(view, query).unwrap_or_else(|failure| panic!("{query}: {failure}")).rows;
    let shown = |value: Value| match value {
        Value::Text(text) => text,
        other => {
            let mut text = String::new();
            other.write_json(&mut text);
            text
        }
    };
    rows.into_iter().flatten().map(shown).collect::<Vec<_>>().join(" ")
}

#[test]
fn a_json_column_is_json_and_shown_as_it_was() {
    for (view, _) in [events(false), events(true)] {
        for (query, wanted) in [
            ("SELECT json_extract(doc, '$.a') FROM events ORDER BY id", "null 7 null null null"),
            ("SELECT json_type(doc) FROM events ORDER BY id", "text object text integer null"),
            ("SELECT doc FROM events ORDER BY id", r#"x {"a":7} 5 5 null"#),
            ("SELECT id FROM events WHERE doc = 5", "4"),
            ("SELECT id FROM events WHERE doc = '\"5\"'", "3"),
            ("SELECT id FROM events WHERE doc ->> '$' = 'x'", "1"),
            ("SELECT json_group_array(json(doc)) FROM events WHERE id < 4", r#"["x",{"a":7},"5"]"#),
        ] {
            assert_eq!(line(&view, query), wanted, "{query}");
        }
    }
}

#[test]
fn timestamps_are_instants_whatever_their_offset() {
    for (view, _) in [events(false), events(true)] {
        for (query, wanted) in [
            ("SELECT id FROM events WHERE at = '2024-01-01T12:00:00Z' ORDER BY id", "1 2"),
            ("SELECT id FROM events WHERE '2024-01-01T14:00:00+02:00' = at ORDER BY id", "1 2"),
            ("SELECT id FROM events WHERE at IN ('2024-01-01T07:00:00-05:00') ORDER BY id", "1 2"),
            ("SELECT id FROM events WHERE at > datetime('2024-01-01 12:10') ORDER BY at", "4 3"),
            ("SELECT id FROM events WHERE at > '2024-01-01' AND at < '2024-01-02' ORDER BY at, id", "1 2 4 3"),
            ("SELECT a.id, b.id FROM events a JOIN events b ON a.at = b.at AND a.id < b.id", "1 2"),
            ("SELECT count(*), count(DISTINCT at) FROM events", "5 3"),
            ("SELECT at FROM events WHERE id < 3", "2024-01-01T12:00:00Z 2024-01-01T12:00:00Z"),
            ("SELECT min(at), max(at) FROM events", "2024-01-01T12:00:00Z 2024-01-01T15:00:00Z"),
            ("SELECT unixepoch(b.at) - unixepoch(a.at) FROM events a, events b WHERE a.id = 1 AND b.id = 3", "10800"),
        ] {
            assert_eq!(line(&view, query), wanted, "{query}");
        }
    }
}

#[test]
fn who_bounds_row_ids_that_are_numbers_without_a_type_is_warned() {
    let (view, _) = tables_of(&[("t", &["id", "n:int"], &[r#"["9",1]"#, r#"["10",2]"#])], &[]);
    for (query, warned) in [
        ("SELECT max(id) FROM t", true),
        ("SELECT n FROM t WHERE id > 2", true),
        ("SELECT n FROM t WHERE id = 10", false),
        ("SELECT n FROM t ORDER BY id", false),
        ("SELECT max(n) FROM t", false),
    ] {
        assert_eq!(ask(&view, query).unwrap().warnings.len(), usize::from(warned), "{query}");
    }
}

#[test]
fn hints_say_what_to_write() {
    let (view, _) = events(false);
    let hint = |failure: Result<_, Failure>| failure.map(|_: crate::query::Collected| ()).unwrap_err().hint;
    let quoted = hint(ask(&view, "SELECT id, commit FROM events")).unwrap_or_default();
    assert!(quoted.ends_with("\"commit\""), "{quoted}");
    assert_eq!(hint(ask(&view, "SELECT id FORM events")), None);
    let named = hint(ask(&view, "SELECT id FROM events WHERE id = ?")).unwrap_or_default();
    assert!(named.contains("--param name=VALUE"), "{named}");
}

#[test]
fn mathematical_functions_are_there() {
    let (view, _) = events(false);
    let found = ask(&view, "SELECT sqrt(16), floor(2.7), ceil(2.1), power(2, 10)").unwrap();
    assert_eq!(found.rows, [[4.0, 2.0, 3.0, 1024.0].map(Value::Float)]);
}

#[test]
fn what_only_sqlite_has_is_named_with_what_ddb_has_instead() {
    let (view, _) = events(false);
    for (query, hint) in
        [("PRAGMA show_tables", "ddb table list"), ("SELECT rowid FROM (SELECT age FROM events)", "column id")]
    {
        let hinted = ask(&view, query).err().and_then(|failure| failure.hint).unwrap_or_default();
        assert!(hinted.contains(hint), "{query}: {hinted}");
    }
    assert!(ask(&view, "SELECT last_insert_rowid()").unwrap().warnings[0].contains("RETURNING id"));
}
