"""Workers that use the database through each proxy. They count their errors, and repeat nothing."""

import itertools
import threading
import time
from collections.abc import Callable

from turso_serverless import Connection, Error

from deployment import PROXIES, Proxy, wait_for

SCHEMA = """
    CREATE TABLE orders (id INTEGER PRIMARY KEY, ticket INTEGER);
    CREATE TABLE visits (id INTEGER PRIMARY KEY, ticket INTEGER);
    CREATE TABLE totals (id INTEGER PRIMARY KEY, orders INTEGER);
    INSERT INTO totals VALUES (1, 0);
"""
# Each attempt has its own ticket. The column is not unique, so that a repeated request leaves a second row.
tickets = itertools.count()


def transaction(db: Connection, ticket: int) -> None:
    with db:
        db.execute("BEGIN IMMEDIATE")
        db.execute("INSERT INTO orders (ticket) VALUES (?)", (ticket,))
        db.execute("UPDATE totals SET orders = orders + 1 WHERE id = 1")


def insert(db: Connection, ticket: int) -> None:
    db.execute("INSERT INTO visits (ticket) VALUES (?)", (ticket,))


def read(db: Connection, _ticket: int) -> None:
    db.execute("SELECT orders FROM totals WHERE id = 1")


class Worker(threading.Thread):
    def __init__(self, proxy: Proxy, operation: Callable[[Connection, int], None]) -> None:
        super().__init__(name=f"{operation.__name__} through {proxy.container}", daemon=True)
        self.proxy, self.operation = proxy, operation
        self.acknowledged: list[int] = []
        self.errors: list[str] = []
        self.longest_pause = 0.0
        self.stopping = threading.Event()

    def run(self) -> None:
        db = self.proxy.connect()
        db.isolation_level = None
        last_success = time.monotonic()
        # The interval leaves CPU time for the nodes on a small machine.
        while not self.stopping.wait(0.1):
            ticket = next(tickets)
            try:
                self.operation(db, ticket)
            except Error as error:
                self.errors.append(f"after {time.monotonic() - last_success:.1f} s: {error}")
            else:
                self.longest_pause = max(self.longest_pause, time.monotonic() - last_success)
                last_success = time.monotonic()
                self.acknowledged.append(ticket)


class Workers:
    def __init__(self) -> None:
        operations = (transaction, transaction, insert, read)
        self.all = [Worker(proxy, operation) for proxy in PROXIES for operation in operations]
        for worker in self.all:
            worker.start()
        self.advance()

    def advance(self) -> None:
        """Waits until each worker has succeeded three more times."""
        targets = [(worker, len(worker.acknowledged) + 3) for worker in self.all]
        wait_for("every worker to go on", lambda: all(len(worker.acknowledged) >= count for worker, count in targets))

    def stop(self) -> None:
        for worker in self.all:
            worker.stopping.set()
        wait_for("the workers to stop", lambda: not any(worker.is_alive() for worker in self.all))

    def audit(self, db: Connection) -> None:
        rows = db.execute("SELECT ticket FROM orders UNION ALL SELECT ticket FROM visits").fetchall()
        stored = {ticket for (ticket,) in rows}
        assert len(stored) == len(rows), "a write was applied twice"
        for worker in self.all:
            assert worker.operation is read or stored.issuperset(worker.acknowledged), f"{worker.name} lost a write"
        assert db.execute("SELECT orders - (SELECT count(*) FROM orders) FROM totals").fetchall() == [(0,)]
