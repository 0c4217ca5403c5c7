"""What neither Python's own tests nor the differential test cover."""

import sqlite3
from array import array
from concurrent.futures import ThreadPoolExecutor

import pytest
import turso_serverless
from ddb_backends import dbapi

LEGACY = dbapi.LEGACY_TRANSACTION_CONTROL


def test_no_public_member_of_the_connection_is_inherited():
    assert [
        name for name in vars(turso_serverless.Connection) if name[0] != "_" and name not in vars(dbapi.Connection)
    ] == []


def test_numpy_time_is_not_stored_as_bytes(connect):
    class Datetime64(array):
        ndim = 0

    with pytest.raises(sqlite3.ProgrammingError, match="not supported"):
        connect().execute("SELECT ?", [Datetime64("B", bytes(8))])


def test_isolation_level_none_commits(connect, stored):
    db = connect(autocommit=LEGACY)
    db.execute("INSERT INTO items VALUES (1)")
    db.isolation_level = None
    db.execute("INSERT INTO items VALUES (2)")
    db.close()
    assert stored() == [1, 2]


@pytest.mark.parametrize(
    ("sql", "parameters", "expected"),
    [
        ("INSERT INTO items (rowid) VALUES (1), (1)", [], dbapi.IntegrityError),
        ("SELECT ?", [], dbapi.ProgrammingError),
        ("SELECT 1; SELECT 2", [], dbapi.ProgrammingError),
        ("SELECT ?", [2**63], OverflowError),
        ("SELECT length(?)", [bytes(7 << 20)], dbapi.DataError),
        ("SELECT slugify(1)", [], dbapi.OperationalError),
    ],
)
def test_error_has_the_class_of_sqlite3_and_keeps_the_transaction(connect, stored, sql, parameters, expected):
    db = connect()
    db.execute("BEGIN")
    with pytest.raises(getattr(sqlite3, expected.__name__, expected)) as error:
        db.execute(sql, parameters)
    assert error.type is expected
    db.execute("INSERT INTO items VALUES (1)")
    db.close()
    assert stored() == []


def test_forms_that_sqlite3_refuses(connect, stored):
    db = connect()
    assert db.execute("SELECT :a, @a", {":a": 1, "@a": dbapi.Binary(b"x")}).fetchone() == (1, b"x")
    assert db.execute("SELECT ?, ?", iter([1, 2])).fetchone() == (1, 2)
    assert db.execute("WITH one AS (SELECT 1) INSERT INTO items SELECT * FROM one", None).rowcount == 1
    db.cursor(turso_serverless.Cursor).execute("INSERT INTO items VALUES (2)")
    assert stored() == [1, 2]


def test_row_factory_gets_a_plain_tuple(db):
    db.row_factory = lambda _, row: type(row)
    assert db.execute("SELECT 7 AS n").fetchone() is tuple


def test_create_function_names_the_option(connect):
    with pytest.raises(dbapi.NotSupportedError, match="defer_function_errors"):
        connect().create_function("slugify", 1, str)


def test_trigger_is_one_statement(connect, stored):
    db = connect()
    db.execute("CREATE TRIGGER twice AFTER INSERT ON items BEGIN SELECT ';'; UPDATE items SET n = 2 * n; END;")
    db.execute("INSERT INTO items VALUES (2)")
    assert stored() == [4]


def test_dump_loads_into_sqlite(connect, stored):
    db = connect()
    db.execute("INSERT INTO items VALUES (7)")
    copy = sqlite3.connect(":memory:").executescript("\n".join(db.iterdump()))
    assert copy.execute("SELECT * FROM items").fetchall() == [(7,)]


def test_row_of_a_data_frame_binds_by_name(db):
    values = {"b": 2, "a": 1}

    class Series:
        keys = values.keys
        __contains__ = values.__contains__
        __getitem__ = values.__getitem__
        __iter__ = values.values().__iter__

    assert db.execute("SELECT :a, :b", Series()).fetchone() == (1, 2)
    assert db.execute("SELECT ?, ?", Series()).fetchone() == (2, 1)


def test_dropped_connection_releases_the_lock(connect, stored):
    connect(autocommit=LEGACY).execute("INSERT INTO items VALUES (1)")
    connect(timeout=0).execute("INSERT INTO items VALUES (2)")
    assert stored() == [2]


def test_threads_share_a_transaction(connect, stored):
    with connect(autocommit=LEGACY) as db, ThreadPoolExecutor(8) as threads:
        list(threads.map(lambda n: db.executemany("INSERT INTO items VALUES (?)", [[n], [n + 1]]), range(0, 80, 2)))
    assert stored() == list(range(80))


def test_pragma_and_begin_share_the_request_of_the_first_statement(db, first):
    db.execute("BEGIN")
    db.execute("SELECT 1")
    db.execute("SELECT 2")
    assert [post.count(b'"stmt"') for post in first.posts] == [3, 1]


def test_empty_transaction_sends_nothing(db, first):
    db.execute("BEGIN")
    db.execute("ROLLBACK")
    assert (db.in_transaction, first.posts) == (False, [])


@pytest.mark.parametrize("sql", ["", ";", "-- comment"])
def test_empty_statement_has_no_rows(db, sql):
    assert db.execute(sql).fetchall() == []


def test_token_cannot_add_a_header(connect):
    with pytest.raises(ValueError, match="Authorization") as error:
        connect(auth_token="secret\r\nHost: other").execute("SELECT 1")
    assert "secret" not in str(error.value)


def test_token_leaves_the_machine_only_over_tls(monkeypatch):
    monkeypatch.delenv("DDB_INSECURE", raising=False)
    for url in ("http://db1.invalid:8080", "http://127.0.0.1:1,http://localhost.invalid:1"):
        with pytest.raises(ValueError, match=r"the token would travel to .* unencrypted"):
            dbapi.connect(url, auth_token="secret")
    # A connection sends nothing before its first statement.
    for url in ("https://db1.invalid:8080", "http://localhost:1", "http://127.0.0.2:1", "http://[::1]:1"):
        dbapi.connect(url, auth_token="secret").close()
    dbapi.connect("http://db1.invalid:8080").close()
    monkeypatch.setenv("DDB_INSECURE", "1")
    dbapi.connect("http://db1.invalid:8080", auth_token="secret").close()
