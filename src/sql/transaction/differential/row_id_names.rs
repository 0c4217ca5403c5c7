//! The hidden column `row_id` of an exact table yields to anything that has this name in SQLite.

use super::exact::{Pair, check_script};
use crate::transaction::Tables;
use crate::transaction::tests::shown;

const TABLES: &str = "CREATE TABLE users (id TEXT PRIMARY KEY, name TEXT)
    INSERT INTO users VALUES ('u1', 'a'), ('u2', 'a'), ('u3', 'u1')";

#[test]
fn an_alias_comes_before_the_hidden_column() {
    check_script(&format!(
        "{TABLES}
        SELECT name AS row_id, count(*) FROM users GROUP BY row_id
        SELECT id, name row_id FROM users WHERE row_id = 'a' ORDER BY id
        SELECT name, count(*) AS row_id FROM users GROUP BY name HAVING row_id = 2
        SELECT id, -length(name) AS row_id FROM users ORDER BY row_id + 0, id
        SELECT id, row_number() OVER (ORDER BY id DESC) AS row_id FROM users ORDER BY row_id
        SELECT 2 AS row_id, count(*) FROM users GROUP BY row_id
        SELECT 2 COLLATE NOCASE AS row_id, count(*) FROM users GROUP BY row_id
        SELECT a.name AS row_id, b.id FROM users a JOIN users b ON b.id = row_id
        SELECT name AS row_id FROM users a WHERE EXISTS (SELECT 1 FROM users b WHERE b.id = row_id)
        SELECT rowid + 1 AS row_id FROM users a WHERE EXISTS (SELECT 1 FROM users b WHERE b.rowid = row_id) ORDER BY 1
        WITH w (row_id) AS (VALUES (1)) SELECT (SELECT w.row_id + 6 AS row_id FROM users WHERE row_id = 7) FROM w
        CREATE VIEW v AS SELECT name AS row_id, count(*) AS n FROM users GROUP BY row_id
        SELECT * FROM v ORDER BY 1"
    ));
}

#[test]
fn a_column_of_a_subquery_comes_before_the_hidden_column() {
    check_script(&format!(
        "{TABLES}
        WITH w (row_id) AS (VALUES ('u1')) SELECT (SELECT name FROM users WHERE id = row_id) FROM w
        WITH w (row_id) AS (VALUES ('u1')) SELECT name, row_id FROM users JOIN w ON id = row_id
        SELECT name FROM users, (SELECT 'u3' AS row_id) WHERE id = row_id AND row_id > ''
        SELECT (SELECT count(*) FROM users WHERE rowid < row_id) FROM (SELECT rowid AS row_id FROM users) ORDER BY 1
        WITH w (row_id) AS (VALUES ('u1')) UPDATE users SET name = row_id FROM w WHERE id = row_id
        SELECT * FROM users ORDER BY id"
    ));
}

#[test]
fn the_hidden_column_has_its_name_where_nothing_else_does() {
    let pair = Pair::new();
    TABLES.lines().for_each(|line| _ = pair.in_ddb(line).unwrap());
    for (text, expected) in [
        ("SELECT row_id, name AS row_id FROM users WHERE id = 'u2'", "2,a"),
        ("SELECT (SELECT count(*) FROM users WHERE row_id < s.row_id) FROM (SELECT row_id FROM users) s", "0 1 2"),
        ("SELECT printf('%03d', row_id) AS row_id FROM users WHERE row_id = 2", "002"),
        ("SELECT max(row_id) AS row_id FROM users WHERE row_id < 3 GROUP BY name ORDER BY min(row_id)", "2"),
        ("SELECT count(*) AS row_id FROM users WHERE row_id > 1", "2"),
        ("SELECT row_number() OVER (ORDER BY id) AS row_id FROM users WHERE row_id > 1", "1 2"),
        ("INSERT INTO users VALUES ('u2', '') ON CONFLICT DO UPDATE SET name = row_id RETURNING name", "2"),
        ("DELETE FROM users WHERE row_id = 3 RETURNING name AS row_id", "u1"),
    ] {
        assert_eq!(shown(&pair.in_ddb(text).unwrap()), expected, "{text}");
    }
}

#[test]
fn keywords_in_an_alias_are_not_taken_for_columns() {
    check_script(&format!(
        "{TABLES}
        CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT, end INT)
        INSERT INTO notes VALUES (1, 'u2', 0), (7, 'x', 0)
        SELECT 'u' || CAST(id AS TEXT) AS row_id FROM notes WHERE EXISTS (SELECT 1 FROM users WHERE id = row_id)
        SELECT CASE WHEN id > end THEN text END AS row_id FROM notes WHERE EXISTS (SELECT 1 FROM users WHERE id = row_id)"
    ));
}

#[test]
fn values_are_converted_beside_an_alias_that_sqlite_cannot_use() {
    let tables = Tables::with(&format!(
        "CREATE TABLE flags (id INTEGER PRIMARY KEY, ok BOOLEAN); INSERT INTO flags VALUES (1, true), (2, false);
         PRAGMA sqlite_types = EXACT; {}",
        TABLES.replace('\n', ";")
    ));
    for subquery in [
        "SELECT count(*) AS row_id FROM users JOIN flags ON row_id = flags.id",
        "SELECT row_number() OVER w AS row_id FROM users WINDOW w AS (ORDER BY row_id)",
        "SELECT group_concat(name) AS row_id FROM users WHERE row_id > 0",
        "SELECT count(*) AS row_id FROM users GROUP BY row_id",
    ] {
        assert_eq!(tables.line(&format!("SELECT id FROM flags WHERE ok = 'true' AND EXISTS ({subquery})")), "1");
    }
}
