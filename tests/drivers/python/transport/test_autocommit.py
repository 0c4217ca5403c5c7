"""`Connection.autocommit`. From Python 3.12 on, the same tests also run on `sqlite3`."""

import sqlite3
import sys
from functools import partial

import pytest
from ddb_backends.dbapi import LEGACY_TRANSACTION_CONTROL

INSERT = "INSERT INTO items VALUES (1)"


@pytest.fixture(params=["ddb", "sqlite3"] if sys.version_info >= (3, 12) else ["ddb"])
def connect(request, connect, tmp_path):
    function = connect if request.param == "ddb" else partial(sqlite3.connect, tmp_path / "db")
    return partial(function, autocommit=LEGACY_TRANSACTION_CONTROL)


def test_true_commits_pending_and_later_statements(connect, stored):
    db = connect()
    db.execute(INSERT)
    assert stored() == []
    db.autocommit = True
    assert stored() == [1]
    db.execute(INSERT)
    db.close()
    assert stored() == [1, 1]


def test_true_leaves_explicit_transactions_alone(connect, stored):
    db = connect(autocommit=True)
    db.execute("BEGIN")
    db.executescript(INSERT)
    db.commit()
    db.rollback()
    assert (db.in_transaction, stored()) == (True, [])
    db.execute("COMMIT")
    assert stored() == [1]


@pytest.mark.parametrize("method", ["execute", "executescript"])
def test_false_always_has_a_transaction(connect, stored, method):
    db = connect(autocommit=False, isolation_level=None)
    run = getattr(db, method)
    for _ in range(2):
        assert db.in_transaction
        run("CREATE TABLE undone (n)")
        run(INSERT)
        db.rollback()
    with db:
        run(INSERT)
    run(INSERT)
    db.close()
    assert stored() == [1]


def test_legacy_script_commits_first(connect, stored):
    db = connect()
    db.execute(INSERT)
    db.executescript(INSERT)
    assert stored() == [1, 1]


@pytest.mark.parametrize("value", [None, 1, "yes"])
def test_invalid_value_is_refused(connect, value):
    with pytest.raises(ValueError, match="autocommit"):
        connect().autocommit = value


@pytest.mark.parametrize(
    ("value", "stays_open"),
    [
        ("abs(-9223372036854775808)", True),
        ("json('{')", True),
        ("json_extract('1', 'a')", True),
        ("json_array(x'ff')", True),
        ("'a' LIKE 'a' ESCAPE 'ab'", True),
        ("missing", False),
    ],
)
def test_first_write_begins_a_transaction_once_it_runs(connect, stored, value, stays_open):
    db = connect()
    with pytest.raises(sqlite3.OperationalError):
        db.execute(f"INSERT INTO items VALUES ({value})")
    assert (db.in_transaction, stored()) == (stays_open, [])
    db.close()
