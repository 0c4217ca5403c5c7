"""Compares the driver module DRIVER, connected to DATABASE_URL, with Python's sqlite3."""

import importlib
import os
import sqlite3
import unittest
from collections.abc import Mapping, Sequence

DRIVER = importlib.import_module(os.environ["DRIVER"])
IS_LIBSQL = DRIVER.__name__ == "libsql"
# libsql sends integers beyond 32 bits as floats.
MAX_INTEGER = 2**53 - 1 if IS_LIBSQL else 2**63 - 1


class DriverTest(unittest.TestCase):
    def setUp(self) -> None:
        self.ddb = DRIVER.connect(os.environ["DATABASE_URL"])
        self.sqlite = sqlite3.connect(":memory:")
        self.sqlite.execute("PRAGMA foreign_keys = ON")
        self.both = (self.ddb, self.sqlite)
        for connection in self.both:
            self.addCleanup(connection.close)
            self.addCleanup(connection.rollback)

    def compare(self, sql: str, parameters: Sequence[object] | Mapping[str, object] = ()) -> None:
        actual, expected = (connection.execute(sql, parameters) for connection in self.both)
        # repr tells 1 from 1.0.
        self.assertEqual(repr(actual.fetchall() or []), repr(expected.fetchall()), sql)
        self.assertEqual(actual.description or None, expected.description, sql)
        self.assertEqual(self.ddb.in_transaction, self.sqlite.in_transaction, sql)
        if expected.rowcount >= 0 and not expected.description:
            self.assertEqual(actual.rowcount, expected.rowcount, sql)
            if sql.startswith("INSERT"):
                self.assertEqual(actual.lastrowid, expected.lastrowid, sql)

    def compare_error(self, sql: str) -> None:
        with self.assertRaises(sqlite3.Error) as expected:
            self.sqlite.execute(sql)
        error_class = ValueError if IS_LIBSQL else getattr(DRIVER, type(expected.exception).__name__)
        with self.assertRaises(error_class) as actual:
            self.ddb.execute(sql)
        self.assertIn(str(expected.exception), str(actual.exception))

    def test_values_round_trip(self) -> None:
        self.compare("CREATE TABLE samples (id INTEGER PRIMARY KEY, i INTEGER, r REAL, t TEXT, b BLOB)")
        for row in [
            (None, None, None, None),
            (True, 2, "", b""),
            (MAX_INTEGER, 0.1, "lines\n\x85\u2028\u2029", b"\x00"),
            (-MAX_INTEGER - 1, 1e300, "Zürich 東京 🙂 '\"", bytes(range(254))),
        ]:
            self.compare("INSERT INTO samples (i, r, t, b) VALUES (?, ?, ?, ?)", row)
        self.compare("SELECT * FROM samples ORDER BY id")
        self.compare("SELECT last_insert_rowid() AS id, changes() AS n")
        self.compare("COMMIT")
        self.compare("SELECT * FROM samples ORDER BY id")

    def test_transaction_goes_on_after_refused_values(self) -> None:
        self.sqlite.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, 1 << 20)
        self.compare("CREATE TABLE skipped (id INTEGER PRIMARY KEY, v TEXT NOT NULL UNIQUE CHECK (v <> ''))")
        refused: list[object] = [None, "", "0", "x" * (2 << 20), "x" * (9 << 20), b"x" * (9 << 20)]
        for number, value in enumerate(refused if IS_LIBSQL else [*refused, 2**63]):
            self.compare("INSERT INTO skipped (v) VALUES (?)", (str(number),))
            for connection in self.both:
                with self.assertRaises((sqlite3.Error, OverflowError, ValueError, DRIVER.Error)):
                    connection.execute("INSERT INTO skipped (v) VALUES (?)", (value,))
        self.compare("COMMIT")
        self.compare("SELECT v FROM skipped ORDER BY id")

    @unittest.skipIf(IS_LIBSQL, "libsql has no named parameters")
    def test_named_parameters(self) -> None:
        self.compare("SELECT :a, :b, :c, :a + 1", {"a": 1, "b": "x", "c": b"y"})

    def test_commit_and_rollback(self) -> None:
        self.compare("CREATE TABLE items (id INTEGER PRIMARY KEY, n INTEGER)")
        for connection in self.both:
            connection.executemany("INSERT INTO items (n) VALUES (?)", [(n,) for n in range(5)])
            connection.commit()
        self.compare("UPDATE items SET n = n + 1 WHERE id > ?", (2,))
        self.compare("DELETE FROM items WHERE id = 5 RETURNING n")
        other = DRIVER.connect(os.environ["DATABASE_URL"])
        self.assertEqual(other.execute("SELECT sum(n) FROM items").fetchall(), [(10,)])
        for connection in self.both:
            connection.rollback()
        self.compare("SELECT * FROM items ORDER BY id")

    def test_script(self) -> None:
        for connection in self.both:
            connection.executescript("CREATE TABLE lines (t TEXT); BEGIN; INSERT INTO lines VALUES ('a;b'); COMMIT;")
        self.compare("SELECT * FROM lines")

    def test_savepoints(self) -> None:
        for sql in [
            "BEGIN IMMEDIATE",
            "CREATE TABLE saved (id INTEGER PRIMARY KEY)",
            "SAVEPOINT a",
            "INSERT INTO saved VALUES (1)",
            "SAVEPOINT b",
            "INSERT INTO saved VALUES (2)",
            "ROLLBACK TO b",
            "RELEASE a",
            "COMMIT",
            "SELECT * FROM saved",
        ]:
            self.compare(sql)

    def test_errors_leave_the_transaction_open(self) -> None:
        self.compare("CREATE TABLE staff (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE CHECK (name <> ''))")
        self.compare("INSERT INTO staff (name) VALUES ('ann')")
        self.compare_error("INSERT INTO staff (name) VALUES ('bob'), ('ann')")
        self.compare_error("UPDATE staff SET name = NULL")
        self.compare_error("UPDATE staff SET name = ''")
        self.compare_error("SELECT * FROM missing")
        self.compare_error("SELECT missing FROM staff")
        self.compare("COMMIT")
        self.compare("SELECT * FROM staff")

    def test_rollback_recovers_from_a_trigger_that_has_rolled_back(self) -> None:
        self.compare("CREATE TABLE bids (id INTEGER PRIMARY KEY)")
        self.compare("CREATE TRIGGER cap AFTER INSERT ON bids WHEN NEW.id > 9 BEGIN SELECT RAISE(ROLLBACK, 'cap'); END")
        self.compare("INSERT INTO bids VALUES (1)")
        self.compare_error("INSERT INTO bids VALUES (10)")
        for connection in self.both:
            connection.rollback()
        self.compare("INSERT INTO bids VALUES (2)")
        self.compare("SELECT * FROM bids")

    @unittest.skipUnless(IS_LIBSQL, "only libsql closes its stream with every COMMIT")
    def test_rollback_recovers_from_a_refused_commit(self) -> None:
        self.compare("CREATE TABLE list (id INTEGER PRIMARY KEY, up INT REFERENCES list DEFERRABLE INITIALLY DEFERRED)")
        self.compare("INSERT INTO list VALUES (1, 2)")
        self.compare_error("COMMIT")
        for connection in self.both:
            connection.rollback()
        self.compare("INSERT INTO list VALUES (2, NULL)")
        self.compare("SELECT * FROM list")

    @unittest.skipIf(IS_LIBSQL, "libsql closes its stream with every COMMIT")
    def test_commit_succeeds_after_a_deferred_key_is_repaired(self) -> None:
        self.compare("CREATE TABLE tree (id INTEGER PRIMARY KEY, up INT REFERENCES tree DEFERRABLE INITIALLY DEFERRED)")
        self.compare("INSERT INTO tree VALUES (1, 2)")
        self.compare_error("COMMIT")
        self.compare("INSERT INTO tree VALUES (2, NULL)")
        self.compare("COMMIT")
        self.compare("SELECT * FROM tree ORDER BY id")
