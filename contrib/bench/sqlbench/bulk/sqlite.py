"""SQLite, used through Python's module and through its program."""

import resource
import sqlite3
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from .orders import COLUMNS, Row, orders_indexes
from .system import System, Usage, resource_usage, run


class Sqlite(System):
    """It runs in this process, with a write-ahead log, and a cache as large as PostgreSQL's."""

    SETTINGS = "PRAGMA synchronous = FULL; PRAGMA foreign_keys = ON; PRAGMA cache_size = -131072"

    def __init__(self, folder: Path, cleanup: ExitStack) -> None:
        self.path = folder / "sqlite.db"
        self.dump = folder / "sqlite.sql"
        self.connection = sqlite3.connect(self.path, isolation_level=None)
        cleanup.callback(self.connection.close)
        self.connection.executescript(f"PRAGMA journal_mode = WAL; {self.SETTINGS}")

    def running_usage(self) -> Usage:
        return resource_usage(resource.RUSAGE_SELF)

    def prepare(self) -> None:
        pass

    def checkpoint(self) -> None:
        self.connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")

    def transaction(self, statements: Sequence[str]) -> None:
        for statement in ["BEGIN IMMEDIATE", *statements, "COMMIT"]:
            self.connection.execute(statement)

    def insert_each(self, table: str, rows: Sequence[Row]) -> None:
        self.connection.execute("BEGIN IMMEDIATE")
        self.connection.executemany(f"INSERT INTO {table} ({COLUMNS}) VALUES (?, ?, ?, ?, ?, ?, ?)", rows)
        self.connection.execute("COMMIT")

    def import_csv(self, table: str, path: Path) -> None:
        with self.charged():
            run("sqlite3", "-bail", self.path, self.SETTINGS, f".import --csv --skip 1 {path} {table}")

    def back_up(self, table: str) -> None:
        indexes = "".join(f"{index};\n" for index in orders_indexes(table))
        self.dump.write_text(run("sqlite3", self.path, f".dump {table}") + indexes)

    def restore(self, table: str) -> None:
        with self.charged():
            run("sqlite3", "-bail", self.path, self.SETTINGS, f".read {self.dump}")

    def rows(self, query: str) -> list[list[str]]:
        return [list(map(str, row)) for row in self.connection.execute(query)]
