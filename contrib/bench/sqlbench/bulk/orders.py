"""The tables and rows of the jobs."""

import hashlib
from collections.abc import Iterator, Sequence
from typing import TypeVar

Row = tuple[int | str, ...]
Item = TypeVar("Item")

CUSTOMERS = 2_000
COLUMNS = "id, customer, code, status, cents, placed, note"
AUDIT_COLUMNS = "id INTEGER PRIMARY KEY, customer INT, code TEXT, status TEXT, cents INT, placed INT, note TEXT"
ORDER_TABLES = ("orders", "copied", "loaded")
TABLES = (*ORDER_TABLES, "audit", "customers")


def orders_table(name: str) -> str:
    return (
        f"CREATE TABLE {name} (id INTEGER PRIMARY KEY,"
        " customer INTEGER NOT NULL REFERENCES customers (id) ON DELETE CASCADE,"
        " code TEXT NOT NULL, status TEXT NOT NULL, cents INTEGER NOT NULL, placed INTEGER NOT NULL, note TEXT)"
    )


def orders_indexes(name: str) -> list[str]:
    """The keys of both arrive in a scattered order."""
    return [f"CREATE INDEX {name}_customer ON {name} (customer)", f"CREATE UNIQUE INDEX {name}_code ON {name} (code)"]


def order(number: int) -> Row:
    """A row of about 130 bytes."""
    digest = hashlib.sha256(b"%d" % number).hexdigest()
    scattered = int(digest[:8], 16)
    status = ("new", "paid", "sent")[number % 3]
    placed = 1_700_000_000 + scattered % 30_000_000
    note = f"order {number} {digest}"
    return number, scattered % CUSTOMERS + 1, f"c{digest[:15]}", status, scattered % 100_000, placed, note


def pieces(items: Sequence[Item], size: int) -> Iterator[Sequence[Item]]:
    return (items[start : start + size] for start in range(0, len(items), size))


def literals(row: Row) -> str:
    return "(" + ", ".join(map(repr, row)) + ")"
