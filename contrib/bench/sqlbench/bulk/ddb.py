"""A cluster of ddb, used through a driver and through its commands."""

import csv
import io
import json
import time
from collections.abc import Sequence
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

from ..driver import Driver, encode
from ..engines import Node, QueryError, free_ports
from ..workload import Query
from .orders import COLUMNS, Row, pieces
from .system import System, Usage, proc_number

TIMEOUT_SECONDS = 600
LEADER_TIMEOUT_SECONDS = 120


class Ddb(System):
    def __init__(self, binary: Path, folder: Path, servers: int, cleanup: ExitStack) -> None:
        self.nodes: list[Node] = []
        ports = free_ports(servers)
        for index in range(servers):
            directory = folder / str(index + 1)
            directory.mkdir(parents=True)
            node = Node(binary, directory, TIMEOUT_SECONDS, ports=ports, index=index)
            self.nodes.append(cleanup.enter_context(closing(node)))
        self.driver = Driver(self.nodes[0])
        self.backup = folder / "table.ddb"
        self.prepare()

    def command(self, *words: object, index: int = 0) -> str:
        return self.nodes[index].run_command(*map(str, words), "--timeout", f"{TIMEOUT_SECONDS}s")

    def running_usage(self) -> Usage:
        running = [node for node in self.nodes if node.process.returncode is None]
        usages = [Usage(node.cpu_seconds(), proc_number(node.process.pid, "io", "write_bytes")) for node in running]
        return sum(usages, Usage())

    def leader_id(self) -> int | None:
        leader = json.loads(self.command("status", "--output", "json"))["leader"]
        return int(leader["id"]) if leader else None

    def prepare(self) -> None:
        for node in self.nodes:
            if node.process.returncode is not None:
                node.start()
        self.command("wait", "--for", "leader", "--for", f"nodes={len(self.nodes)}")
        deadline = time.monotonic() + LEADER_TIMEOUT_SECONDS
        while self.leader_id() != self.nodes[0].id:
            if time.monotonic() > deadline:
                raise QueryError("ddb: the first node did not become the leader")
            time.sleep(0.2)
        self.peak_bytes = 0
        for node in self.nodes:
            node.connection.close()
            # Resets the peak of its memory.
            Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")

    def checkpoint(self) -> None:
        """A node makes a checkpoint when it stops. The read makes it apply all writes first."""
        for index in range(len(self.nodes)):
            self.command("sql", "SELECT count(*) FROM customers", index=index)
        for node in reversed(self.nodes):
            with self.charged():
                node.process.terminate()
                # The peak that Linux reports for an ended process includes this script's own.
                while node.process.poll() is None:
                    self.peak_bytes = max(self.peak_bytes or 0, 1024 * proc_number(node.process.pid, "status", "VmHWM"))
                    time.sleep(0.002)

    def execute(self, statement: str) -> None:
        self.driver.execute(Query("bulk", statement))

    def transaction(self, statements: Sequence[str]) -> None:
        """As an application does, it sends BEGIN only for several statements."""
        for statement in statements if len(statements) == 1 else ["BEGIN IMMEDIATE", *statements, "COMMIT"]:
            self.execute(statement)
        self.driver.send({"type": "close"})

    def insert_each(self, table: str, rows: Sequence[Row]) -> None:
        """Sends the batches that `executemany` of ddb's Python package sends."""
        sql = f"INSERT INTO {table} ({COLUMNS}) VALUES (?, ?, ?, ?, ?, ?, ?)"
        self.execute("BEGIN IMMEDIATE")
        for batch in pieces(rows, 1_000):
            steps: list[dict[str, Any]] = []
            for row in batch:
                condition = {"type": "ok", "step": len(steps) - 1} if steps else None
                statement = {"sql": sql, "args": list(map(encode, row)), "want_rows": False}
                steps.append({"condition": condition, "stmt": statement})
            errors = self.driver.send({"type": "batch", "batch": {"steps": steps}})["step_errors"]
            if any(errors):
                raise QueryError(f"ddb: {next(filter(None, errors))}")
        self.transaction(["COMMIT"])

    def import_csv(self, table: str, path: Path) -> None:
        with self.charged():
            self.command("import", table, path)

    def back_up(self, table: str) -> None:
        self.backup.unlink(missing_ok=True)
        self.command("backup", self.backup, "--table", table)

    def restore(self, table: str) -> None:
        with self.charged():
            self.command("restore", self.backup, "--table", table)

    def rows(self, query: str) -> list[list[str]]:
        return list(csv.reader(io.StringIO(self.command("sql", query, "--output", "csv", "--no-header"))))
