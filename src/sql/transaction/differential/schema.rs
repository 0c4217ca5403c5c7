//! The tables of the differential test.

use ddb_model::ColumnType;
use ddb_model::ColumnType::{Any, Bool, Date, Float, Int, Json, Text, Timestamp};

pub(super) const SCHEMA: &str = r#"
    CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER, b TEXT, c REAL, u INTEGER UNIQUE, ok BOOLEAN DEFAULT 1,
        n TEXT NOT NULL DEFAULT 'x', at TIMESTAMP, doc JSON, free, day DATE);
    CREATE TABLE v (id INTEGER PRIMARY KEY, a INTEGER DEFAULT 3, d TEXT, conflict INTEGER, "returning" TEXT);
    CREATE TABLE s (id TEXT PRIMARY KEY NOT NULL, a INTEGER, b TEXT, free);
    CREATE TABLE "order" ("where" INTEGER NOT NULL, "with" TEXT NOT NULL, "and" INTEGER, "set" TEXT, do INTEGER,
        replace TEXT, PRIMARY KEY ("where", "with"));
    CREATE INDEX by_a ON t (a);
    CREATE INDEX by_at ON t (at);
    CREATE INDEX by_free ON t (free);
    CREATE INDEX by_b ON s (b, a);
    CREATE INDEX "where" ON "order" ("and", "set")"#;

/// Names that need quotes.
pub(super) const RESERVED: [&str; 6] = ["order", "where", "with", "and", "set", "returning"];

pub(super) type Column = (&'static str, ColumnType);

pub(super) struct TableSpec {
    pub(super) name: &'static str,
    pub(super) columns: &'static [Column],
    /// The primary key, then other unique ones.
    pub(super) keys: &'static [&'static [Column]],
}

pub(super) static TABLES: [TableSpec; 4] = [
    TableSpec {
        name: "t",
        columns: &[
            ("id", Int),
            ("a", Int),
            ("b", Text),
            ("c", Float),
            ("u", Int),
            ("ok", Bool),
            ("n", Text),
            ("at", Timestamp),
            ("doc", Json),
            ("free", Any),
            ("day", Date),
        ],
        keys: &[&[("id", Int)], &[("u", Int)]],
    },
    TableSpec {
        name: "v",
        columns: &[("id", Int), ("a", Int), ("d", Text), ("conflict", Int), ("returning", Text)],
        keys: &[&[("id", Int)]],
    },
    TableSpec { name: "s", columns: &[("id", Text), ("a", Int), ("b", Text), ("free", Any)], keys: &[&[("id", Text)]] },
    TableSpec {
        name: "order",
        columns: &[("where", Int), ("with", Text), ("and", Int), ("set", Text), ("do", Int), ("replace", Text)],
        keys: &[&[("where", Int), ("with", Text)]],
    },
];

/// The schema for SQLite, with the affinities and the collation that ddb's types have.
pub(super) fn for_sqlite() -> String {
    SCHEMA.replace("TIMESTAMP", "TEXT COLLATE INSTANT").replace("JSON", "JSON BLOB").replace("day DATE", "day TEXT")
}
