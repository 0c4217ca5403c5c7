"""Compares vector search on one ddb node with libSQL's scan and sqlite-vec's vec0, both on files. Needs Linux.

All get the same random vectors, and must find the same ten rows by cosine distance. ddb is reached as by a driver, and
its times include the fixed cost of its requests. Exits with 1 if a statement fails or its rows differ. Missed targets
are only reported.
"""

import importlib
import struct
import tempfile
import time
from base64 import b64encode
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from random import Random
from statistics import median
from typing import Any

from . import command
from .engines import Node, QueryError
from .turns import print_header, print_ratio

SIZES = ["10000x1536", "50000x384"]
BATCH_BYTES, MIB, QUERIES_PER_TURN = 1 << 20, 1 << 20, 5
TOP_K = "SELECT id FROM vector_top_k('docs_idx', ?, 10)"
ORDER_BY = "SELECT id FROM docs ORDER BY vector_distance_cos(embedding, ?) LIMIT 10"
VEC0 = "SELECT rowid FROM docs WHERE embedding MATCH ? AND k = 10"


@dataclass(frozen=True)
class Size:
    rows: int
    dimensions: int

    @staticmethod
    def parse(text: str) -> "Size":
        rows, dimensions = text.split("x")
        return Size(command.count(rows), command.count(dimensions))

    def table(self) -> str:
        return f"CREATE TABLE docs (id INTEGER PRIMARY KEY, embedding F32_BLOB({self.dimensions}))"

    def vectors(self, count: int, seed: int) -> list[bytes]:
        random, layout = Random(seed), struct.Struct(f"<{self.dimensions}f")
        return [layout.pack(*(random.random() - 0.5 for _ in range(self.dimensions))) for _ in range(count)]


@dataclass(frozen=True)
class Searcher:
    """One way to find the ids of the ten rows that are nearest to a vector."""

    cpu_seconds: Callable[[], float]
    search: Callable[[bytes], list[int]]


def execute(node: Node, sql: str, blobs: Sequence[bytes] = ()) -> list[int]:
    """Runs a statement over Hrana, which can send blobs. Returns the first column of its rows."""
    arguments = [{"type": "blob", "base64": b64encode(blob).decode()} for blob in blobs]
    requests = [{"type": "execute", "stmt": {"sql": sql, "args": arguments}}, {"type": "close"}]
    result = node.post("/v2/pipeline", {"requests": requests})["results"][0]
    if result["type"] != "ok":
        raise QueryError(f"ddb: {result}")
    return [int(row[0]["value"]) for row in result["response"]["result"]["rows"]]


def with_literal(vector: bytes) -> str:
    numbers = ",".join(repr(number) for (number,) in struct.iter_unpack("<f", vector))
    return ORDER_BY.replace("?", f"'[{numbers}]'")


@contextmanager
def loaded_node(binary: Path, size: Size, vectors: list[bytes], has_index: bool) -> Iterator[tuple[Node, float, int]]:
    """A new node with the vectors, the CPU seconds of loading them, and the bytes of its files afterwards."""
    with tempfile.TemporaryDirectory() as directory, closing(Node(binary, Path(directory), 60)) as node:
        node.run_command("wait", "--for", "leader")
        node.run_command("sql", "--write", size.table())
        if has_index:
            node.run_command("sql", "--write", "CREATE INDEX docs_idx ON docs (libsql_vector_idx(embedding))")
        start, batch = node.cpu_seconds(), min(500, max(1, BATCH_BYTES // len(vectors[0])))
        for first in range(0, len(vectors), batch):
            blobs = vectors[first : first + batch]
            execute(node, f"INSERT INTO docs (embedding) VALUES {', '.join(['(?)'] * len(blobs))}", blobs)
        node.wait_until_idle()
        seconds = node.cpu_seconds() - start
        # A stop writes all rows to the file, from which the searches then read them.
        node.close()
        disk = sum(512 * file.stat().st_blocks for file in node.directory.glob("data/**/*") if file.is_file())
        node.start()
        node.run_command("wait", "--for", "leader", "--timeout", "10m")
        yield node, seconds, disk


def in_process(run: Callable[[str, list[bytes]], Any], sql: str) -> Searcher:
    return Searcher(time.process_time, lambda vector: [row[0] for row in run(sql, [vector]).fetchall()])


def open_libsql(directory: Path, size: Size, vectors: list[bytes]) -> Searcher:
    connection = importlib.import_module("libsql").connect(str(directory / "libsql.db"))
    connection.execute(size.table())
    connection.executemany("INSERT INTO docs VALUES (?, ?)", list(enumerate(vectors, 1)))
    connection.commit()
    return in_process(connection.execute, ORDER_BY)


def open_vec0(directory: Path, size: Size, vectors: list[bytes]) -> Searcher:
    # Python's own sqlite3 is often built without extensions.
    connection = importlib.import_module("apsw").Connection(str(directory / "vec0.db"))
    connection.enable_load_extension(True)
    connection.load_extension(importlib.import_module("sqlite_vec").loadable_path())
    column = f"embedding float[{size.dimensions}] distance_metric=cosine"
    with connection:
        connection.execute(f"CREATE VIRTUAL TABLE docs USING vec0({column})")
        connection.executemany("INSERT INTO docs (rowid, embedding) VALUES (?, ?)", enumerate(vectors, 1))
    return in_process(connection.execute, VEC0)


def take_turns(node: Node, searchers: Sequence[Searcher], size: Size, rounds: int) -> list[float]:
    """Each searcher's median CPU milliseconds per search, after a round of warming. All must find the same rows."""
    samples: list[list[float]] = [[] for _ in searchers]
    for turn in range(rounds + 1):
        queries, found = size.vectors(QUERIES_PER_TURN, seed=2 + turn), []
        for searcher, milliseconds in zip(searchers, samples, strict=True):
            with node.turn():
                before = searcher.cpu_seconds()
                found.append([sorted(searcher.search(query)) for query in queries])
                milliseconds.append(1000 * (searcher.cpu_seconds() - before) / len(queries))
        if any(rows != found[0] for rows in found):
            raise QueryError(f"results differ: {found}")
    return [median(milliseconds[1:]) for milliseconds in samples]


def compare(binary: Path, size: Size, rounds: int) -> None:
    vectors = size.vectors(size.rows, seed=1)
    with loaded_node(binary, size, vectors, has_index=False) as (_, plain_seconds, plain_disk):
        print_header(f"{size.rows} vectors of {size.dimensions} numbers", "ddb", "other")
    with (
        tempfile.TemporaryDirectory() as directory,
        loaded_node(binary, size, vectors, has_index=True) as (node, seconds, disk),
    ):
        print_ratio("load with : without index, CPU s", seconds, plain_seconds, 1.1)
        print_ratio("load with : without index, MiB", disk / MIB, plain_disk / MIB, 1.1)
        searchers = [
            Searcher(node.cpu_seconds, lambda vector: execute(node, TOP_K, [vector])),
            open_vec0(Path(directory), size, vectors),
            Searcher(node.cpu_seconds, lambda vector: execute(node, ORDER_BY, [vector])),
            open_libsql(Path(directory), size, vectors),
            Searcher(node.cpu_seconds, lambda vector: execute(node, with_literal(vector))),
        ]
        top_k, vec0, order_by, libsql, literal = take_turns(node, searchers, size, rounds)
    print_ratio("vector_top_k : vec0, CPU ms", top_k, vec0, 1)
    print_ratio("ORDER BY : libSQL, CPU ms", order_by, libsql, 0.8)
    print_ratio("text literal : blob, CPU ms", literal, order_by, 1.2)
    print(f"vector_top_k takes {top_k * 100e6 / sum(map(len, vectors)):.0f} ms of CPU per 100 MB of vectors")


def main() -> None:
    parser = command.parser("vectors", __doc__)
    add = parser.add_argument
    add("--size", type=Size.parse, action="append", help=f"ROWSxNUMBERS; repeatable (default: {' and '.join(SIZES)})")
    add("--rounds", type=command.count, default=5, help="turns per case (default: 5)")
    args = parser.parse_args()
    for size in args.size or map(Size.parse, SIZES):
        compare(args.ddb, size, args.rounds)


if __name__ == "__main__":
    command.run(main)
