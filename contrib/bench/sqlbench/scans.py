"""What a scan pays for values that it does not need: a dropped column, and the rows that OFFSET skips."""

import sqlite3
from random import Random

from .compare import compare
from .driver import Driver, Transaction
from .engines import Node, Sqlite
from .generate import Row, insert, timestamp
from .workload import Dataset, Query

SCANS = {
    "sum": "SELECT sum(views) FROM {}",
    "filter": "SELECT id, body FROM {} WHERE views = 7",
    "count_nulls": "SELECT count(*) FROM {} WHERE note IS NULL",
    "count_by_index": "SELECT count(*) FROM {} WHERE rank > 100",
    "count_times": "SELECT count(*) FROM {} WHERE created >= '2025-01-01T00:00:00Z'",
}


def dataset(count: int) -> Dataset:
    """Two tables with the same rows, of which one loses a column. `rank` has the order of `created`."""
    ranks = Random(1).sample(range(count), count)
    times = sorted(timestamp(n, count) for n in range(count))

    def row(n: int) -> Row:
        return "old", None, times[ranks[n - 1]], ranks[n - 1], n % 1000, f"text {n} " * 10

    def populate(database: sqlite3.Connection) -> None:
        columns = "old TEXT, note TEXT, created DATETIME, rank INTEGER, views INTEGER, body TEXT"
        for table in "plain", "altered":
            database.execute(f"CREATE TABLE {table} (id INTEGER PRIMARY KEY, {columns})")
            insert(database, table, count, row)
            for column in "created", "rank":
                database.execute(f"CREATE INDEX {table}_{column} ON {table} ({column})")

    return Dataset(f"scans-{count}", populate, migration="ALTER TABLE altered DROP COLUMN old")


def run(node: Node, sqlite: Sqlite, count: int, rounds: int) -> bool:
    # Recent writes are kept in memory, where a lookup is cheap and a scan is not.
    node.close()
    node.start()
    node.run_command("wait", "--for", "leader")
    node.wait_until_idle()
    scans = [
        ((node, Query(name, sql.format("altered"))), (node, Query(name, sql.format("plain"))))
        for name, sql in SCANS.items()
    ]
    # All three find the middle row. The index of integers covers the subquery.
    middle = count // 2
    by_index = f"SELECT * FROM plain WHERE id = (SELECT id FROM plain ORDER BY rank LIMIT 1 OFFSET {middle})"
    pages = [
        Query("offset_asc", f"SELECT * FROM plain ORDER BY created LIMIT 1 OFFSET {middle}"),
        Query("offset_desc", f"SELECT * FROM plain ORDER BY created DESC LIMIT 1 OFFSET {count - 1 - middle}"),
    ]
    index = (Driver(node), Query("index", by_index))
    succeeded = compare(("after DROP COLUMN", "altered", "plain"), scans, 1.3, rounds)
    for title, driver in ("OFFSET", Driver(node)), ("OFFSET in a transaction", Transaction(node)):
        succeeded &= compare((title, "rows", "index alone"), [((driver, page), index) for page in pages], 3, rounds)
    beside_sqlite = [((node, page), (sqlite, page)) for page in pages]
    return compare(("OFFSET beside SQLite", "ddb", "SQLite"), beside_sqlite, None, rounds) and succeeded
