"""The jobs, and the queries that check their results."""

import csv
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from .orders import (
    AUDIT_COLUMNS,
    COLUMNS,
    CUSTOMERS,
    ORDER_TABLES,
    TABLES,
    literals,
    order,
    orders_indexes,
    orders_table,
    pieces,
)
from .system import System

# The jobs that are one large SQL transaction, and change rows.
TRANSACTIONS = ("insert-select", "values", "executemany", "backfill", "update-indexed", "rebuild", "delete-cascade")

# What the trigger runs for each updated row.
AUDIT = (
    f"INSERT INTO audit ({COLUMNS})"
    " VALUES (NEW.id, NEW.customer, NEW.code, OLD.status, NEW.cents - OLD.cents, NEW.placed, 'changed')"
)


@dataclass(frozen=True)
class Job:
    name: str
    rows: int
    table: str
    work: Callable[[System], None]
    setup: Callable[[System], None] | None = None


def sql(*statements: str) -> Callable[[System], None]:
    return lambda system: system.transaction(statements)


def back_up_and_drop(system: System) -> None:
    system.back_up("copied")
    system.transaction(["DROP TABLE copied"])


def make_jobs(count: int, folder: Path) -> list[Job]:
    """Each job builds on those before it."""
    rows = [order(number) for number in range(1, count + 1)]
    path = folder / "orders.csv"
    with path.open("w", newline="") as file:
        csv.writer(file, lineterminator="\n").writerows([COLUMNS.split(", "), *rows])
    listed, single = rows[: count // 2], rows[count // 2 :][: count // 4]
    insert = f"INSERT INTO loaded ({COLUMNS}) VALUES "
    values = [insert + ", ".join(map(literals, batch)) for batch in pieces(listed, 500)]
    copy = f"SELECT {COLUMNS} FROM orders"
    rebuild = [orders_table("rebuilt"), f"INSERT INTO rebuilt {copy}", "DROP TABLE orders"]
    rebuild += ["ALTER TABLE rebuilt RENAME TO orders", *orders_indexes("orders")]
    on_conflict = " ON CONFLICT (id) DO UPDATE SET status = 'synced', cents = loaded.cents + excluded.cents"
    upserts = [insert + ", ".join(map(literals, batch)) + on_conflict for batch in pieces(rows[count // 2 :], 500)]
    audited = sql(f"UPDATE loaded SET cents = cents + 1 WHERE id <= {count // 2}")
    cascade = sql(f"DELETE FROM customers WHERE id <= {CUSTOMERS // 2}")
    drop_others = sql("DROP TABLE copied", "DROP TABLE loaded", "DROP TABLE audit")
    return [
        Job("import", count, "orders", lambda system: system.import_csv("orders", path)),
        Job("insert-select", count, "copied", sql(f"INSERT INTO copied {copy}")),
        Job("values", len(listed), "loaded", sql(*values)),
        Job("executemany", len(single), "loaded", lambda system: system.insert_each("loaded", single)),
        Job("upsert", count - count // 2, "loaded", sql(*upserts)),
        Job("trigger", count // 2, "audit", audited, lambda system: system.create_trigger("loaded", AUDIT)),
        Job("backfill", count, "orders", sql("UPDATE orders SET cents = cents + 1, status = 'checked'")),
        Job("update-indexed", count, "copied", sql("UPDATE copied SET code = 'x' || code")),
        Job("create-index", count, "orders", sql("CREATE INDEX orders_placed ON orders (placed)")),
        Job("rebuild", count, "orders", sql(*rebuild)),
        Job("restore", count, "copied", lambda system: system.restore("copied"), back_up_and_drop),
        Job("delete-cascade", count // 2, "orders", cascade, drop_others),
    ]


def create_tables(system: System) -> None:
    system.prepare()
    customers = ", ".join(literals((number, f"customer {number}")) for number in range(1, CUSTOMERS + 1))
    statements = [f"DROP TABLE IF EXISTS {table}" for table in TABLES]
    statements += ["CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT)"]
    statements += [f"INSERT INTO customers VALUES {customers}"]
    statements += [f"CREATE TABLE audit ({AUDIT_COLUMNS})"]
    for table in ORDER_TABLES:
        statements += [orders_table(table), *orders_indexes(table)]
    system.transaction(statements)
    system.checkpoint()
    system.prepare()


def contents(system: System, table: str) -> list[list[str]]:
    """All rows, and what the indexes lead to."""
    conditions = ["customer BETWEEN 1500 AND 1502", "code BETWEEN 'c00' AND 'c01'", "code BETWEEN 'xc00' AND 'xc01'"]
    conditions += ["placed BETWEEN 1700000000 AND 1700050000"]
    queries = [f"SELECT id FROM {table} WHERE {condition} ORDER BY id + 0" for condition in conditions]
    return [row for query in [f"SELECT {COLUMNS} FROM {table} ORDER BY id", *queries] for row in system.rows(query)]
