"""Compares the CPU time of an ORM's statements on one node of each of two builds, by turns. Needs Linux.

Each statement is a request of a driver; those of the cases insert_* go to /v1/sql, which every release has.
The cases django_* end with the number of tables that refer to theirs.
The cases tables_* send a new text for each table.
Times include the fixed cost of a request, which the case empty shows. The targets are against release 0.4.
Exits with 1 if a statement fails or the builds' rows differ. Missed targets are only reported.
"""

import sqlite3
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from . import command, django_posts, many_tables
from .driver import Driver
from .engines import EMPTY_REQUEST, open_engines
from .generate import insert
from .turns import Case, print_header, print_ratio, take_turns
from .workload import Dataset, Query

PAGES, SMALL_TABLE_ROWS, TRANSACTION_SELECTS = 1000, 200, 10
FIELDS = ["title", "slug", "locale", "status", "meta_title", "meta_description", "link_url", "link_label"]
BLOCKS = [f"pages_blocks_{name}" for name in ("hero", "content", "media", "quote", "form", "archive")]


def populate(tables: int, database: sqlite3.Connection) -> None:
    """A content management system: each page has one block of each kind, and each block one link."""
    fields = ", ".join(f"{field} TEXT" for field in FIELDS)
    for table in ["pages", *BLOCKS, "links"]:
        database.execute(f"CREATE TABLE {table} (id INTEGER PRIMARY KEY, parent_id INT, position INT, {fields})")
        database.execute(f"CREATE INDEX {table}_parent ON {table} (parent_id)")
        insert(database, table, PAGES, lambda n: (n, 1, *(f"{field} {n}" for field in FIELDS)))
    for table in "small", "generated_ids", "given_ids":
        database.execute(f"CREATE TABLE {table} (id INTEGER PRIMARY KEY, page INT, note TEXT)")
    database.execute("CREATE TABLE stamped (id INTEGER PRIMARY KEY, note TEXT, edits INT)")
    insert(database, "stamped", PAGES, lambda _: ("note", 0))
    database.execute(
        """CREATE TRIGGER stamp AFTER UPDATE OF note ON stamped
           BEGIN UPDATE stamped SET edits = OLD.edits + 1 WHERE id = NEW.id; END"""
    )
    django_posts.populate(database)
    many_tables.populate(tables, database)


def relation(table: str, parent: str, *nested: str) -> str:
    """The subquery that Drizzle writes for the children of a row."""
    values = ", ".join([*(f'"{field}"' for field in ["id", "position", *FIELDS]), *nested])
    return (
        f'(select coalesce(json_group_array(json_array({values})), json_array()) as "data" from (select * from '
        f'"{table}" where "{table}"."parent_id" = "{parent}"."id" order by "{table}"."position" asc) "{table}")'
    )


def nested_select(n: int) -> list[Query]:
    blocks = ", ".join(f'{relation(table, "pages", relation("links", table))} as "{table}"' for table in BLOCKS)
    sql = f'select "id", "title", {blocks} from "pages" where "pages"."id" = ? limit ?'
    assert len(sql) > 4096
    return [Query("nested", sql, (1 + n % PAGES, 1))]


def in_transaction(n: int, writes: bool) -> Iterator[Query]:
    if n % TRANSACTION_SELECTS == 0:
        yield Query("begin", "BEGIN IMMEDIATE")
        if writes:
            yield Query("update", "UPDATE pages SET title = ? WHERE id = ?", (f"edit {n}", 1 + n % PAGES))
    yield from nested_select(n)
    if (n + 1) % TRANSACTION_SELECTS == 0:
        yield Query("commit", "COMMIT")


def lookup(n: int, column: str) -> list[Query]:
    return [Query("lookup", f"SELECT id, slug, {column} FROM pages WHERE id = ?", (1 + n % PAGES,))]


def grow(n: int) -> Iterator[Query]:
    """An insert and four different selects. The table starts empty in each turn."""
    if n % SMALL_TABLE_ROWS == 0:
        yield Query("clear", "DELETE FROM small")
    yield from insert_given(n, "small")
    for field in FIELDS[:4]:
        yield Query("join", f"SELECT note, {field} FROM small s JOIN pages p ON p.id = page WHERE s.id = ?", (n + 1,))


def insert_given(n: int, table: str = "given_ids") -> list[Query]:
    return [Query("insert", f"INSERT INTO {table} (id, page, note) VALUES (?, ?, ?)", (n + 1, 7, "note"), write=True)]


def insert_generated(_: int) -> list[Query]:
    return [Query("insert", "INSERT INTO generated_ids (page, note) VALUES (?, ?)", (7, "note"), write=True)]


def upsert(n: int) -> list[Query]:
    on_conflict = "ON CONFLICT (id) DO UPDATE SET title = excluded.title, slug = excluded.slug"
    sql = f"INSERT INTO links (id, title, slug) VALUES (?, ?, ?) {on_conflict}"
    return [Query("upsert", sql, (1 + n % PAGES, f"title {n}", f"slug-{n}"))]


def update_with_trigger(n: int) -> list[Query]:
    return [Query("update", "UPDATE stamped SET note = ? WHERE id = ?", (f"note {n}", 1 + n % PAGES))]


CASES = [
    Case("empty", lambda _: [EMPTY_REQUEST], 300),
    Case("nested", nested_select, 50, 0.3),
    Case("nested_in_transaction", lambda n: in_transaction(n, writes=False), 5 * TRANSACTION_SELECTS, 0.3),
    Case("nested_after_write", lambda n: in_transaction(n, writes=True), 5 * TRANSACTION_SELECTS, 0.3),
    Case("texts_1", lambda n: lookup(n, "title"), 300),
    Case("texts_1000", lambda n: lookup(n, f"title AS title_{n % 1000}"), 1000, 0.5),
    Case("function_trim", lambda n: lookup(n, "trim(title, 't')"), 300, 0.5),
    Case("function_replace", lambda n: lookup(n, "replace(title, ' ', '-')"), 300, 0.5),
    Case("function_instr", lambda n: lookup(n, "instr(title, ' ')"), 300, 0.5),
    Case("growing_table", grow, SMALL_TABLE_ROWS),
    Case("insert_generated_id", insert_generated, 300),
    Case("insert_given_id", insert_given, 300),
    Case("upsert", upsert, 300),
    Case("update_with_trigger", update_with_trigger, 300),
    *django_posts.cases(),
]


def main() -> None:
    parser = command.parser("statements", __doc__)
    add = parser.add_argument
    add("before", type=command.program, help="the program to compare it with")
    add("--only", default="", metavar="TEXT", help="run the cases whose names contain this")
    add("--exact", action="store_true", help="use exact tables instead of ddb's")
    add("--rounds", type=command.count, default=7, help="turns per case (default: 7)")
    add("--tables", type=command.count, default=100, help="the tables of the cases tables_* (default: 100)")
    args = parser.parse_args()
    if not (cases := [case for case in [*CASES, *many_tables.cases(args.tables)] if args.only in case.name]):
        parser.error(f"no case matches '{args.only}'")
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        fill = partial(populate, args.tables)
        nodes = [
            stack.enter_context(open_engines(Dataset(name, fill), binary, directory, 10, args.exact))[0]
            for name, binary in [("now", args.ddb), ("before", args.before)]
        ]
        print_header("Median CPU milliseconds", "now", "before")
        for case in cases:
            engines = nodes if case.name.startswith("insert_") else [Driver(node) for node in nodes]
            now, before = take_turns(case, engines, args.rounds)
            print_ratio(case.name, 1000 * now, 1000 * before, case.target)


if __name__ == "__main__":
    command.run(main)
