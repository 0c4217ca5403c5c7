"""A ddb node and an SQLite file with the same data, each with a CPU clock."""

import http.client
import json
import os
import shutil
import socket
import sqlite3
import subprocess
import sys
import time
from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Any

from .workload import Dataset, Query, Value

Rows = Sequence[Sequence[Value]]
EMPTY_REQUEST = Query("empty", "SELECT 1")


class QueryError(Exception):
    """A query failed, or returned the wrong rows."""


class QueryTimeout(QueryError):
    """A query reached ddb's timeout."""


def free_ports(count: int) -> list[int]:
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [free.getsockname()[1] for free in sockets]


def process_cpu_seconds(pid: int) -> float:
    """Reads Linux's CPU clock of a process, which includes threads that have ended."""
    return time.clock_gettime((~pid << 3) | 2)


class Engine(ABC):
    @abstractmethod
    def cpu_seconds(self) -> float: ...

    @abstractmethod
    def execute(self, query: Query) -> Rows: ...

    @contextmanager
    def turn(self) -> Iterator[None]:
        """Surrounds the queries of one sample with work that is not timed."""
        yield


class Sqlite(Engine):
    def __init__(self, file: Path) -> None:
        # Like the sqlite3 program, prepare each statement anew.
        self.connection = sqlite3.connect(file, cached_statements=0)

    def close(self) -> None:
        self.connection.close()

    def cpu_seconds(self) -> float:
        return time.process_time()

    def execute(self, query: Query) -> Rows:
        try:
            rows = self.connection.execute(query.sql, query.params).fetchall()
            if query.write:
                self.connection.commit()
            return rows
        except sqlite3.Error as error:
            raise QueryError(f"SQLite: {error}") from error


class Node(Engine):
    def __init__(
        self, binary: Path, directory: Path, timeout: int, shard: int = 0, ports: Sequence[int] = (), index: int = 0
    ) -> None:
        """Starts the only node of a shard, or that with this index among the nodes with these ports."""
        ports = ports or free_ports(1)
        port = ports[index]
        self.binary, self.directory, self.timeout = binary, directory, timeout
        self.address = f"http://127.0.0.1:{port}"
        # The caller's settings must neither change the node nor send a command to another cluster.
        self.env = {name: value for name, value in os.environ.items() if not name.startswith("DDB_")}
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=timeout + 30)
        first_id = 100 * shard + 1
        self.id = first_id + index
        nodes = [{"id": first_id + n, "address": f"http://127.0.0.1:{other}"} for n, other in enumerate(ports)]
        config: dict[str, object] = {"data_dir": "data", "nodes": nodes}
        if len(ports) > 1:
            # The nodes share this machine's cores, so heartbeats can be late.
            config["election_timeout_ms"] = 1000
        (directory / "config.json").write_text(json.dumps({**config, "shard": shard} if shard else config))
        self.start()

    def start(self) -> None:
        with (self.directory / "log").open("w") as log:
            command = [str(self.binary), "serve", "--id", str(self.id)]
            self.process = subprocess.Popen(command, cwd=self.directory, env=self.env, stdout=log, stderr=log)

    def close(self) -> None:
        self.connection.close()
        self.process.terminate()
        self.process.wait()

    def run_command(self, *args: str) -> str:
        command = [str(self.binary), "-e", self.address, "-q", *args]
        result = subprocess.run(command, cwd=self.directory, env=self.env, capture_output=True, text=True)
        if result.returncode:
            log = (self.directory / "log").read_text()[-2000:]
            sys.exit(f"ddb {args[0]} failed:\n{result.stderr}\nnode log:\n{log}")
        return result.stdout

    def cpu_seconds(self) -> float:
        return process_cpu_seconds(self.process.pid)

    @contextmanager
    def turn(self) -> Iterator[None]:
        # The node may have closed an idle connection. The empty request opens a new one.
        self.connection.close()
        self.execute(EMPTY_REQUEST)
        yield

    def wait_until_idle(self) -> None:
        """Waits for background work such as compaction, which would be charged to the next query."""
        for _ in range(240):
            before = self.cpu_seconds()
            time.sleep(0.5)
            if self.cpu_seconds() - before < 0.01:
                return
        print("warning: the node is still busy, so its times will be too high", file=sys.stderr)

    def post(self, path: str, body: object) -> dict[str, Any]:
        try:
            self.connection.request("POST", path, json.dumps(body).encode(), {"content-type": "application/json"})
            response: dict[str, Any] = json.load(self.connection.getresponse())
        except (OSError, http.client.HTTPException, json.JSONDecodeError) as error:
            raise QueryError(f"ddb: {error!r}") from error
        if "error" in response:
            timed_out = response["error"]["code"] in ("timeout", "index_building")
            raise (QueryTimeout if timed_out else QueryError)(f"ddb: {response['error']}")
        return response

    def execute(self, query: Query) -> Rows:
        body = {"query": query.sql, "params": query.params, "write": query.write}
        response = self.post(f"/v1/sql?timeout={self.timeout}s", body)
        rows: Rows = [] if query.write else response["rows"]
        return rows


@contextmanager
def open_engines(
    dataset: Dataset, binary: Path, data_dir: Path, timeout: int, is_exact: bool
) -> Iterator[tuple[Node, Sqlite]]:
    """Starts both engines, and loads the data set unless an earlier run has done so."""
    directory = data_dir / f"sqlbench-{dataset.name}{'-exact' if is_exact else ''}"
    loaded = directory / "loaded"
    if directory.exists() and not loaded.exists():
        shutil.rmtree(directory)
    directory.mkdir(parents=True, exist_ok=True)
    with closing(Sqlite(directory / "sqlite.db")) as sqlite, closing(Node(binary, directory, timeout)) as node:
        node.run_command("wait", "--for", "leader")
        if not loaded.exists():
            dataset.populate(sqlite.connection)
            sqlite.connection.commit()
            if not is_exact:
                with (directory / "own.sql").open("w") as dump:
                    dump.write("PRAGMA sqlite_types = OFF;\n")
                    dump.writelines(f"{statement}\n" for statement in sqlite.connection.iterdump())
            node.run_command("import", "--all", "sqlite.db" if is_exact else "own.sql", "--timeout", "30m")
            if dataset.migration:
                for engine in node, sqlite:
                    engine.execute(Query("migration", dataset.migration, write=True))
            sqlite.connection.executescript("ANALYZE")
            loaded.touch()
        node.wait_until_idle()
        yield node, sqlite
