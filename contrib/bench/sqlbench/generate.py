"""Repeatable data for the application queries and for the pages."""

import json
import sqlite3
import time
from collections.abc import Callable
from random import Random

from .workload import Dataset, Value, read_sql

Row = tuple[Value, ...]
# At every size, a table's times cover 2024 and 2025.
START, DURATION = 1_704_067_200, 731 * 86_400
FORUMS, TAGS = 10, 200
WORDS = ["backup", "cache", "deploy", "error", "fast", "help", "index", "login", "network", "query", "slow", "upgrade"]
COUNTRIES = ["US", "US", "US", "IN", "IN", "DE", "EG", "BR", "JP", "FR"]


def epoch(number: int, count: int) -> int:
    """A time that is unique to the row, and follows the order of the ids only roughly."""
    return START + (number ^ 5) * DURATION // (count + 8)


def timestamp(number: int, count: int) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(epoch(number, count)))


def insert(database: sqlite3.Connection, table: str, count: int, make_row: Callable[[int], Row]) -> None:
    """Inserts rows with the ids 1 to `count`; `make_row` gives the other columns."""
    width = len(database.execute(f"SELECT * FROM {table}").description)
    rows = ((number, *make_row(number)) for number in range(1, count + 1))
    database.executemany(f"INSERT INTO {table} VALUES ({', '.join('?' * width)})", rows)


class Forum:
    """The rows of the tables in schema.sql."""

    def __init__(self, posts: int) -> None:
        self.random = Random(1)
        self.posts, self.users, self.comments, self.orders = posts, posts // 20, posts // 2, posts // 4
        self.jobs = posts * 16 // 100

    def text(self, words: int) -> str:
        return " ".join(self.random.choices(WORDS, k=words))

    def skewed_id(self, count: int) -> int:
        """An id up to `count`, with the low ones more frequent."""
        return 1 + int(count * self.random.random() ** 1.3)

    def user(self, n: int) -> Row:
        settings = json.dumps({"theme": self.random.choice(["dark", "light"]), "digest": n % 3 == 0})
        country = self.random.choice(COUNTRIES)
        return f"user{n}@example.com", f"User{n}", country, n % 11 != 0, settings, timestamp(n, self.users)

    def post(self, n: int) -> Row:
        created = timestamp(n, self.posts)
        return (
            self.skewed_id(FORUMS),
            self.skewed_id(self.users),
            self.random.choices(["published", "archived", "draft", "flagged"], [72, 20, 7, 1])[0],
            f"post-{n}" if n % 3 == 0 else None,
            self.text(5),
            self.text(self.random.randint(5, 35)),
            int(10 * self.random.paretovariate(1.2)),
            created,
            None if n % (self.posts // 20) == 0 else created,
            created if self.random.random() < 0.03 else None,
        )

    def comment(self, n: int) -> Row:
        """Comments come in threads of five, each a reply to the one before."""
        thread, position = divmod(n - 1, 5)
        post, parent = 1 + thread * 10, n - 1 if position else None
        return post, self.skewed_id(self.users), parent, self.text(8), timestamp(n, self.comments)

    def post_tag(self, n: int) -> Row:
        """Every fifth post has two tags."""
        pair, second = divmod(n - 1, 2)
        return 1 + pair * 5, 2 * self.skewed_id(TAGS // 2) - second

    def order(self, n: int) -> Row:
        status = self.random.choices(["paid", "refunded", "pending"], [90, 6, 4])[0]
        total, weight = self.random.randint(100, 50_000) / 100, self.random.uniform(0.1, 20)
        return self.skewed_id(self.users), status, total, weight, timestamp(n, self.orders)

    def contact(self, _: int) -> Row:
        return f"user{self.random.randint(1, 2 * self.users)}@example.com", self.random.choice(["ad", "fair", "web"])

    def job(self, n: int) -> Row:
        """Four jobs share each time, and differ in their priority."""
        state, at = "done" if n % 5 else "queued", timestamp(n // 4, self.jobs // 4)
        worker = n // 2 if n % 10 else None
        return f"User{n}@Example.com", json.dumps({"k": f"key{n}"}), f"Job{n}", state, n % 4, at, n, worker

    def populate(self, database: sqlite3.Connection) -> None:
        database.executescript(read_sql("schema.sql"))
        insert(database, "users", self.users, self.user)
        insert(database, "forums", FORUMS, lambda n: (f"Forum {n}",))
        insert(database, "tags", TAGS, lambda n: (f"tag{n}",))
        insert(database, "posts", self.posts, self.post)
        insert(database, "comments", self.comments, self.comment)
        insert(database, "post_tags", self.posts // 5 * 2, self.post_tag)
        insert(database, "orders", self.orders, self.order)
        insert(database, "leads", self.posts * 3 // 100, self.contact)
        insert(database, "subscribers", self.posts // 20, self.contact)
        insert(database, "jobs", self.jobs, self.job)


def forum(posts: int) -> Dataset:
    return Dataset(f"app-{posts}", lambda database: Forum(posts).populate(database))


def events(count: int) -> Dataset:
    def populate(database: sqlite3.Connection) -> None:
        random = Random(1)
        database.execute("CREATE TABLE events (id INTEGER PRIMARY KEY, topic INT NOT NULL, created INT, message TEXT)")
        insert(database, "events", count, lambda n: (random.randint(1, 10), epoch(n, count), f"event {n}"))
        database.execute("CREATE INDEX events_created ON events (created)")
        database.execute("CREATE INDEX events_topic_created ON events (topic, created)")

    return Dataset(f"pages-{count}", populate)
