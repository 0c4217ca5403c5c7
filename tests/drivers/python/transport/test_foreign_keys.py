"""A connection begins without foreign keys, as with `sqlite3`."""

import sqlite3

import pytest

SCHEMA = """
    DROP TABLE IF EXISTS post; DROP TABLE IF EXISTS u;
    CREATE TABLE u (id INTEGER PRIMARY KEY, name); CREATE TABLE post (u REFERENCES u ON DELETE CASCADE);
    INSERT INTO u VALUES (1, 'a'); INSERT INTO post VALUES (1), (1);
"""
REPLACE = "INSERT OR REPLACE INTO u VALUES (1, 'b')"


def count_posts(db):
    return db.execute("SELECT count(*) FROM post").fetchone()[0]


@pytest.mark.parametrize("autocommit", [True, False, -1])
@pytest.mark.parametrize("method", ["execute", "executescript"])
def test_first_statement_runs_no_action(connect, autocommit, method):
    connect().executescript(SCHEMA)
    db = connect(autocommit=autocommit)
    getattr(db, method)(REPLACE)
    db.commit()
    assert (count_posts(db), db.execute("PRAGMA foreign_keys").fetchone()) == (2, (0,))
    db.close()


def test_commit_leaves_no_orphan(connect):
    connect().executescript(SCHEMA)
    db = connect(autocommit=False)
    db.execute("DELETE FROM u")
    with pytest.raises(sqlite3.IntegrityError):
        db.commit()
    db.close()


def test_keys_can_be_turned_on(connect):
    by_pragma = connect()
    by_pragma.execute("PRAGMA foreign_keys = ON")
    for db in by_pragma, connect(foreign_keys=True):
        connect().executescript(SCHEMA)
        db.execute(REPLACE)
        assert count_posts(db) == 0
