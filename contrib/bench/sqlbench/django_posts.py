"""What Django sends to get, save and create a post, while other tables refer to the post and its author."""

import sqlite3
from collections.abc import Callable, Iterator
from functools import partial

from .generate import insert
from .turns import Case
from .workload import Query, Value

CHILD_TABLES = (0, 10, 100)
POSTS, AUTHORS, STATEMENTS_PER_TRANSACTION = 1000, 50, 10
COLUMNS = ("author_id", "title", "slug", "body", "status", "views", "created", "updated")
DEFERRED = "DEFERRABLE INITIALLY DEFERRED"


def values(n: int, edit: int = 0) -> tuple[Value, ...]:
    return 1 + n % AUTHORS, f"Title {edit}", f"slug-{n}", "text " * 40, "draft", edit, "2026-01-02", "2026-03-04"


def populate(database: sqlite3.Connection) -> None:
    for children in CHILD_TABLES:
        author, post = f"author_{children}", f"post_{children}"
        database.execute(f"CREATE TABLE {author} (id integer NOT NULL PRIMARY KEY AUTOINCREMENT, name text NOT NULL)")
        database.execute(
            f"""CREATE TABLE {post} (id integer NOT NULL PRIMARY KEY AUTOINCREMENT,
                author_id integer NOT NULL REFERENCES {author} (id) {DEFERRED}, title text NOT NULL, slug text NOT NULL,
                body text NOT NULL, status text NOT NULL, views integer NOT NULL, created text, updated text)"""
        )
        database.execute(f"CREATE INDEX {post}_author ON {post} (author_id)")
        insert(database, author, AUTHORS, lambda n: (f"Author {n}",))
        insert(database, post, POSTS, values)
        for child in range(children):
            database.execute(
                f"""CREATE TABLE child_{children}_{child} (id integer NOT NULL PRIMARY KEY,
                    post_id integer REFERENCES {post} (id) {DEFERRED},
                    author_id integer REFERENCES {author} (id) {DEFERRED})"""
            )


def get(children: int, n: int) -> Iterator[Query]:
    author, post = f'"author_{children}"', f'"post_{children}"'
    columns = ", ".join(f'{post}."{column}"' for column in ("id", *COLUMNS))
    yield Query(
        "get",
        f'SELECT {columns}, {author}."id", {author}."name" FROM {post} INNER JOIN {author} '
        f'ON ({post}."author_id" = {author}."id") WHERE {post}."id" = ? LIMIT 21',
        (1 + n % POSTS,),
    )


def save(children: int, n: int) -> Iterator[Query]:
    post, assignments = f'"post_{children}"', ", ".join(f'"{column}" = ?' for column in COLUMNS)
    row = 1 + n % POSTS
    yield Query("save", f'UPDATE {post} SET {assignments} WHERE {post}."id" = ?', (*values(row, n), row))


def create(children: int, n: int) -> Iterator[Query]:
    post, columns = f'"post_{children}"', ", ".join(f'"{column}"' for column in COLUMNS)
    marks = ", ".join("?" * len(COLUMNS))
    yield Query("create", f'INSERT INTO {post} ({columns}) VALUES ({marks}) RETURNING {post}."id"', values(n))


def atomic(step: Callable[[int], Iterator[Query]], n: int) -> Iterator[Query]:
    if n % STATEMENTS_PER_TRANSACTION == 0:
        yield Query("begin", "BEGIN IMMEDIATE")
    yield from step(n)
    if (n + 1) % STATEMENTS_PER_TRANSACTION == 0:
        yield Query("commit", "COMMIT")


def cases() -> Iterator[Case]:
    for children in CHILD_TABLES:
        yield Case(f"django_get_{children}", partial(get, children), 300)
        for write in save, create:
            step = partial(write, children)
            yield Case(f"django_{write.__name__}_{children}", step, 300)
            yield Case(f"django_atomic_{write.__name__}_{children}", partial(atomic, step), 300)
