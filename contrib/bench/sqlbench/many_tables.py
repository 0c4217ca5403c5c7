"""What drivers send to inspect and to empty each of many tables. No text is sent twice."""

import sqlite3
from collections.abc import Iterator
from functools import partial

from .django_posts import atomic
from .turns import Case
from .workload import Query

STEPS_PER_TURN = 100


def populate(tables: int, database: sqlite3.Connection) -> None:
    """Each table refers to one other, so that they form a tree."""
    for number in range(tables):
        database.execute(
            f"""CREATE TABLE model_{number} (id integer NOT NULL PRIMARY KEY AUTOINCREMENT,
                name varchar(100) NOT NULL UNIQUE,
                owner_id integer REFERENCES model_{number // 4} (id) DEFERRABLE INITIALLY DEFERRED,
                notes text, position integer NOT NULL DEFAULT 0, created datetime NOT NULL, active bool NOT NULL)"""
        )
        database.execute(f"CREATE INDEX model_{number}_owner ON model_{number} (owner_id)")


def inspect(tables: int, n: int) -> Iterator[Query]:
    table = f"model_{n % tables}"
    for sql in (
        f'PRAGMA table_info("{table}")',
        f'PRAGMA foreign_key_list("{table}")',
        f'PRAGMA index_list("{table}")',
        f'PRAGMA index_info("{table}_owner")',
        f"SELECT name FROM sqlite_master WHERE type = 'table' AND name = '{table}'",
        f'SELECT count(*) FROM "{table}"',
    ):
        yield Query("inspect", f"{sql} -- {n}")


def empty(tables: int, n: int) -> Iterator[Query]:
    yield Query("empty", f'DELETE FROM "model_{n % tables}" -- {n}')


def cases(tables: int) -> Iterator[Case]:
    yield Case("tables_inspect", partial(inspect, tables), STEPS_PER_TURN)
    yield Case("tables_empty", partial(empty, tables), STEPS_PER_TURN)
    yield Case("tables_atomic_empty", partial(atomic, lambda n: empty(tables, -n - 1)), STEPS_PER_TURN)
