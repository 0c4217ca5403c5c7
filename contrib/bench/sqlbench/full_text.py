"""Compares full-text search on one ddb node with SQLite's FTS5. Needs Linux.

Both get the same statements: documents of 500 bytes, as external content with three triggers.
SQLite is Python's library with default settings. ddb's times include the fixed cost of its requests.
Exits with 1 if a statement fails or its rows differ. Missed targets are only reported.
"""

import sqlite3
import tempfile
import time
from contextlib import closing, suppress
from itertools import accumulate
from pathlib import Path
from random import Random
from string import ascii_lowercase

from . import command
from .engines import EMPTY_REQUEST, Node, QueryError, QueryTimeout, Rows, Sqlite
from .measure import check_rows
from .turns import Case, print_header, print_ratio, take_turns
from .workload import Query

DOCUMENT_BYTES, BATCH, MIB = 500, 500, 1 << 20
ADD = "INSERT INTO notes_fts (rowid, body) VALUES (new.id, new.body);"
REMOVE = "INSERT INTO notes_fts (notes_fts, rowid, body) VALUES ('delete', old.id, old.body);"
SCHEMA = [
    "CREATE TABLE notes (id INTEGER PRIMARY KEY, body TEXT NOT NULL)",
    "CREATE VIRTUAL TABLE notes_fts USING fts5(body, content='notes', content_rowid='id')",
    f"CREATE TRIGGER notes_insert AFTER INSERT ON notes BEGIN {ADD} END",
    f"CREATE TRIGGER notes_delete AFTER DELETE ON notes BEGIN {REMOVE} END",
    f"CREATE TRIGGER notes_update AFTER UPDATE ON notes BEGIN {REMOVE} {ADD} END",
]
SEARCH = """SELECT rowid, snippet(notes_fts, 0, '[', ']', '...', 12) FROM notes_fts
WHERE notes_fts MATCH ? ORDER BY rank LIMIT 10"""
# The ranks of words that occur in about 5%, 0.5% and 0.05% of the documents.
COMMON, USUAL, RARE = 100, 1200, 12_000


class Corpus:
    """Repeatable statements, with words whose frequencies follow Zipf's law."""

    def __init__(self) -> None:
        self.random = Random(1)
        self.words = ["".join(self.random.choices(ascii_lowercase, k=4 + n % 5)) for n in range(50_000)]
        self.weights = list(accumulate(1 / rank for rank, _ in enumerate(self.words, 1)))

    def document(self) -> str:
        words = self.random.choices(self.words, cum_weights=self.weights, k=DOCUMENT_BYTES // 5)
        return " ".join(words)[:DOCUMENT_BYTES].rpartition(" ")[0].ljust(DOCUMENT_BYTES, ".")

    def insert(self, count: int = 1) -> Query:
        sql = f"INSERT INTO notes (body) VALUES {', '.join(['(?)'] * count)}"
        return Query("insert", sql, tuple(self.document() for _ in range(count)), write=True)

    def update(self, documents: int) -> Query:
        params = self.document(), self.random.randint(1, documents)
        return Query("update", "UPDATE notes SET body = ? WHERE id = ?", params, write=True)

    def search(self, rank: int, n: int = 0) -> Query:
        return Query("search", SEARCH, (self.words[rank + n % 50],))


def first_search(node: Node, query: Query) -> Rows:
    for _ in range(30):
        with suppress(QueryTimeout):
            return node.execute(query)
    raise QueryError("ddb did not finish its index")


def compare_load(node: Node, sqlite: Sqlite, corpus: Corpus, documents: int) -> None:
    """The node's clock runs throughout, to count background work. SQLite's omits the making of the documents."""
    start, theirs = node.cpu_seconds(), 0.0

    def on_sqlite(query: Query) -> Rows:
        nonlocal theirs
        before = sqlite.cpu_seconds()
        rows = sqlite.execute(query)
        theirs += sqlite.cpu_seconds() - before
        return rows

    for loaded in range(0, documents, BATCH):
        query = corpus.insert(min(BATCH, documents - loaded))
        node.execute(query)
        on_sqlite(query)
    query = corpus.search(COMMON)
    check_rows(query, first_search(node, query), on_sqlite(query))
    node.wait_until_idle()
    # The node may have closed the idle connection.
    node.connection.close()
    print_ratio("load and first search, CPU s", node.cpu_seconds() - start, theirs, 4)


def compare_searches(node: Node, sqlite: Sqlite, corpus: Corpus, documents: int, rounds: int) -> None:
    for case in [
        Case("empty request", lambda _: [EMPTY_REQUEST], 50),
        Case("best ten, common word", lambda n: [corpus.search(COMMON, n)], 50, 2),
        Case("best ten, usual word", lambda n: [corpus.search(USUAL, n)], 50, 2),
        Case("best ten, rare word", lambda n: [corpus.search(RARE, n)], 50, 2),
        Case("insert and search", lambda n: [corpus.insert(), corpus.search(USUAL, n)], 50, 3),
        Case("update and search", lambda n: [corpus.update(documents), corpus.search(USUAL, n)], 50, 3),
    ]:
        ours, theirs = take_turns(case, [node, sqlite], rounds)
        print_ratio(f"{case.name}, CPU ms", 1000 * ours, 1000 * theirs, case.target)


def compare_size(node: Node, sqlite: Sqlite) -> None:
    ours = sum(file.stat().st_size for file in node.directory.glob("data/*/search/**/*") if file.is_file())
    if not ours:
        raise QueryError("the node has no files in search/")
    (theirs,) = sqlite.connection.execute("SELECT sum(pgsize) FROM dbstat WHERE name GLOB 'notes_fts_*'").fetchone()
    print_ratio("index, MiB", ours / MIB, theirs / MIB, 2 + 8 * MIB / theirs)


def log_bytes_per_insert(node: Node, corpus: Corpus, inserts: int = 100) -> float:
    def lengths() -> dict[Path, int]:
        # A segment is padded with zeros.
        return {file: len(file.read_bytes().rstrip(b"\0")) for file in node.directory.glob("data/*/log/*.seg")}

    before = lengths()
    for _ in range(inserts):
        node.execute(corpus.insert())
    return sum(length - before.get(file, 0) for file, length in lengths().items()) / inserts


def measure_restart(node: Node, sqlite: Sqlite, query: Query) -> None:
    (megabytes,) = sqlite.connection.execute("SELECT sum(length(body)) / 1e6 FROM notes").fetchone()
    node.close()
    start = time.monotonic()
    node.start()
    node.run_command("wait", "--for", "leader", "--timeout", "10m")
    rows = first_search(node, query)
    seconds = time.monotonic() - start
    check_rows(query, rows, sqlite.execute(query))
    print(f"\nFrom a restart to the first search: {seconds:.2f} s, or {100 * seconds / megabytes:.1f} s per 100 MB")


def main() -> None:
    parser = command.parser("full-text", __doc__)
    add = parser.add_argument
    add("--documents", type=command.count, default=100_000, help="how many to load (default: 100000)")
    add("--exact", action="store_true", help="keep the content in an exact table instead of ddb's")
    add("--rounds", type=command.count, default=5, help="turns per case (default: 5)")
    args, corpus = parser.parse_args(), Corpus()
    with (
        tempfile.TemporaryDirectory() as directory,
        closing(Sqlite(Path(directory, "sqlite.db"))) as sqlite,
        closing(Node(args.ddb, Path(directory), 60)) as node,
    ):
        node.run_command("wait", "--for", "leader")
        for sql in SCHEMA:
            sqlite.connection.execute(sql)
            node.run_command("sql", "--write", sql, *([] if args.exact else ["--sqlite-types=off"]))
        print_header(f"{args.documents} documents; SQLite {sqlite3.sqlite_version}", "ddb", "SQLite")
        compare_load(node, sqlite, corpus, args.documents)
        compare_searches(node, sqlite, corpus, args.documents, args.rounds)
        compare_size(node, sqlite)
        measure_restart(node, sqlite, corpus.search(COMMON))
        print_header("", "log", "text")
        print_ratio("one insert, bytes", log_bytes_per_insert(node, corpus), DOCUMENT_BYTES, 3)


if __name__ == "__main__":
    command.run(main)
