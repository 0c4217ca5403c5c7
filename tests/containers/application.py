"""An application works on through costly statements and failing nodes. application.sh starts its containers.

Each argument is a case: one of STATEMENTS, or one of FAULTS with a role, such as frozen:leader. The fault
"stalled" is a freeze of three seconds.
"""

import json
import math
import os
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection, HTTPSConnection
from ssl import SSLError
from urllib.parse import urlsplit
from urllib.request import urlopen

from turso_serverless import Connection, Error

import deployment
from deployment import NODES, PROXIES, Node, Proxy, wait_for
from workers import SCHEMA, Workers, transaction

MAX_PAUSE_SECONDS = 15
# A client that loses its connection leaves its transaction behind, which keeps the write lock for ten seconds.
MAX_TRANSACTION_PAUSE_SECONDS = 20


def fill(db: Connection, table: str, rows: int, width: int) -> None:
    """Creates a table with rows of `width` bytes, in small transactions."""
    db.executescript(f"CREATE TABLE {table} (id INTEGER PRIMARY KEY, version INTEGER, body BLOB)")
    batch = min(5_000, 2_000_000 // width)
    for first in range(1, rows + 1, batch):
        last = min(first + batch - 1, rows)
        db.executescript(f"""
            WITH RECURSIVE ids (id) AS (SELECT {first} UNION ALL SELECT id + 1 FROM ids WHERE id < {last})
            INSERT INTO {table} SELECT id, 0, randomblob({width}) FROM ids""")


def assert_refused(db: Connection, sql: str, code: str, advice: str = "") -> None:
    """Tries the statement by itself, and in a transaction."""
    for isolation_level in (None, "IMMEDIATE"):
        db.isolation_level = isolation_level
        try:
            with db:
                db.execute(sql)
        except Error as error:
            # The driver keeps the code only in the exception that it has replaced.
            assert getattr(error.__context__, "code", None) == code, f"{sql}: expected {code}, got: {error}"
            assert advice in str(error), error
        else:
            raise AssertionError(f"{sql}: expected {code}, but it succeeded")


def count(db: Connection, table: str, version: int) -> int:
    return int(db.execute(f"SELECT count(*) FROM {table} WHERE version = ?", (version,)).fetchall()[0][0])


@contextmanager
def working(victim: Node | None = None, max_errors: float = 0, max_pause: float = math.inf) -> Iterator[Workers]:
    """Runs workers beside the block. Only the victim may end or be marked down, and the limits hold for each worker."""
    deployment.wait_until_healthy()
    pids = {node: node.pid() for node in NODES if node != victim}
    earlier_changes = {proxy: len(proxy.changes()) for proxy in PROXIES}
    workers = Workers()
    try:
        yield workers
        workers.advance()
        workers.stop()
    finally:
        for worker in workers.all:
            print(f"{worker.name}: paused {worker.longest_pause:.1f} s, errors: {worker.errors[:3]}", file=sys.stderr)
    for node, pid in pids.items():
        assert node.pid() == pid, f"node {node.id} has restarted"
    for proxy, skipped in earlier_changes.items():
        marked = {node for node, _ in proxy.changes()[skipped:]}
        assert marked <= {victim}, f"{proxy.container} has marked {marked} down"
    errors = max(len(worker.errors) for worker in workers.all)
    pause = max(worker.longest_pause for worker in workers.all)
    print(f"most errors of a worker: {errors}, longest pause: {pause:.1f} s", end=" ")
    assert errors <= max_errors
    for worker in workers.all:
        limit = max(max_pause, MAX_TRANSACTION_PAUSE_SECONDS) if worker.operation is transaction else max_pause
        assert worker.longest_pause <= limit, worker.name
    workers.audit(PROXIES[0].connect())


def delete_beyond_memory(db: Connection) -> None:
    fill(db, "documents", 8_500, 20_000)
    with working():
        assert_refused(db, "DELETE FROM documents WHERE version = 0", "SQLITE_TOOBIG", "ddb delete --where")
    assert count(db, "documents", version=0) == 8_500


def update_beyond_disk(db: Connection) -> None:
    fill(db, "attachments", 1_000, 50_000)
    update = "UPDATE attachments SET version = version + 1"
    with deployment.free_space(130 << 20), working():
        assert_refused(db, update, "SQLITE_FULL")
    assert count(db, "attachments", version=0) == 1_000


def refused_value(db: Connection) -> None:
    db.execute("CREATE TABLE loaded (value)")
    with working():
        db.execute("BEGIN IMMEDIATE")
        for value in ("a", "b", 2**63, "c"):
            with suppress(Error):
                db.execute("INSERT INTO loaded VALUES (?)", (value,))
        db.commit()
    rows = db.execute("SELECT value FROM loaded ORDER BY value").fetchall()
    assert rows == [("a",), ("b",), ("c",)], rows


def migration(db: Connection) -> None:
    rows = 40_000
    fill(db, "items", rows, 20)
    db.executescript("CREATE INDEX by_version ON items (version, body)")
    with working(), ThreadPoolExecutor() as executor:
        db.execute("BEGIN IMMEDIATE")
        db.execute("UPDATE items SET version = 1")
        commit = executor.submit(db.commit)
        # The proxies overlook a few failed checks, but would not during a longer commit. Status 503 raises an error.
        while wait([commit], timeout=0.1).not_done:
            urlopen(f"{PROXIES[0].url}/readyz?for=reads").close()
        commit.result()
    assert count(db, "items", version=1) == rows


def start_request(proxy: Proxy, sql: str) -> tuple[HTTPConnection, bytes]:
    """Sends only the head of a driver's request. Returns the connection, and the body that is still to be sent."""
    url = urlsplit(proxy.url)
    connection = (HTTPSConnection if url.scheme == "https" else HTTPConnection)(url.netloc, timeout=MAX_PAUSE_SECONDS)
    body = json.dumps({"requests": [{"type": "execute", "stmt": {"sql": sql}}]}).encode()
    headers = {"Content-Type": "application/json", "Content-Length": str(len(body))}
    if token := os.getenv("DDB_TOKEN"):
        headers["Authorization"] = f"Bearer {token}"
    connection.request("POST", "/v3/pipeline", headers=headers)
    return connection, body


def queue_for_lock(db: Connection, proxy: Proxy) -> list[HTTPConnection]:
    """Takes the write lock, and sends twelve requests that wait for it. Round robin gives each node four."""
    db.execute("BEGIN IMMEDIATE")
    waiters = []
    for _ in range(12):
        waiter, body = start_request(proxy, "BEGIN IMMEDIATE")
        waiter.send(body)
        waiters.append(waiter)
        # The holder's statement keeps its lock, and is a round trip in which the waiter reaches the queue.
        db.execute("UPDATE totals SET orders = orders WHERE id = 1")
    return waiters


def assert_lock_comes_soon(db: Connection, proxy: Proxy) -> None:
    """Each request that has stayed in the queue without a client would hold the lock for ten seconds."""
    started = time.monotonic()
    db.execute("BEGIN IMMEDIATE")
    waited = time.monotonic() - started
    db.rollback()
    print(f"{waited:.1f} s after those of {proxy.container}", end=" ")
    assert waited <= MAX_PAUSE_SECONDS


def abandoned_requests(db: Connection) -> None:
    for proxy in PROXIES:
        for waiter in queue_for_lock(db, proxy):
            waiter.close()
        db.rollback()
        assert_lock_comes_soon(db, proxy)


def abandoned_in_partition(db: Connection) -> None:
    """The packets that would tell a node of its closed connections are lost."""
    proxy, node = PROXIES[0], deployment.ROLES["follower"]
    waiters = queue_for_lock(db, proxy)
    with deployment.cut_off(node):
        for waiter in waiters:
            waiter.close()
        wait_for("the proxy to mark the node down", lambda: proxy.is_down(node))
    with suppress(Error):
        db.rollback()
    deployment.wait_until_healthy()
    assert_lock_comes_soon(proxy.connect(), proxy)


STATEMENTS = {
    case.__name__: case
    for case in (
        delete_beyond_memory,
        update_beyond_disk,
        refused_value,
        migration,
        abandoned_requests,
        abandoned_in_partition,
    )
}
FAULTS = {
    fault.__name__: fault
    for fault in (deployment.frozen, deployment.cut_off, deployment.partitioned, deployment.killed, deployment.stopped)
}


def fail_node(fault: str, role: str) -> None:
    node = deployment.ROLES[role]
    if fault == "stalled":
        # A node that is only busy for some seconds must not be marked down.
        with working(None, 1, MAX_PAUSE_SECONDS), deployment.frozen(node):
            time.sleep(3)
        return
    # A partitioned node looks like one in an election, so it gets requests until it is marked down.
    max_errors = math.inf if fault == "partitioned" else 1
    # Dropped packets strand only requests in flight, which the workers may not have. Round robin gives each node one.
    in_flight = [start_request(proxy, "SELECT 1") for proxy in PROXIES for _ in NODES] if fault == "cut_off" else []
    with working(node, max_errors, MAX_PAUSE_SECONDS) as workers, FAULTS[fault](node):
        workers.advance()
        wait_for("the proxies to mark the node down", lambda: all(proxy.is_down(node) for proxy in PROXIES))
        for connection, body in in_flight:
            # A stranded request raises TimeoutError.
            with closing(connection), suppress(ConnectionError, SSLError):
                connection.send(body)
                connection.getresponse()
        workers.advance()


def main() -> None:
    deployment.wait_until_healthy()
    PROXIES[0].connect().executescript(SCHEMA)
    for case in sys.argv[1:]:
        print(f"  {case}:", end=" ")
        started = time.monotonic()
        deployment.wait_until_healthy()
        if case in STATEMENTS:
            STATEMENTS[case](PROXIES[0].connect())
        else:
            fail_node(*case.split(":"))
        print(f"({time.monotonic() - started:.0f} s)")


if __name__ == "__main__":
    main()
