"""Compares the vectors of ddb at DATABASE_URL with those of libSQL in memory, on inputs drawn from SEED."""

import importlib
import math
import os
import re
import struct
import unittest
from collections.abc import Sequence
from random import Random
from typing import Any

LIBSQL = importlib.import_module("libsql")
SEED = int(os.environ["SEED"])
# Only ddb refuses a space inside a number, and a number that is too large.
STRICTER = re.compile(r"invalid float at position \d+: '.*\s.*'|too large for 32 bits")


def blob(numbers: Sequence[float]) -> bytes:
    return struct.pack(f"<{len(numbers)}f", *numbers)


class VectorTest(unittest.TestCase):
    def setUp(self) -> None:
        self.random = Random(SEED)
        self.ddb = LIBSQL.connect(os.environ["DATABASE_URL"], isolation_level=None)
        self.libsql = LIBSQL.connect(":memory:", isolation_level=None)
        self.both = (self.ddb, self.libsql)

    def outcomes(self, sql: str, *parameters: object) -> list[Any]:
        """The rows or the message of an error, from ddb and from libSQL."""
        found: list[Any] = []
        for connection in self.both:
            try:
                found.append(connection.execute(sql, parameters).fetchall() or [])
            except ValueError as error:
                found.append(str(error))
        return found

    def compare(self, sql: str, *parameters: object) -> None:
        actual, expected = self.outcomes(sql, *parameters)
        if isinstance(expected, str):
            self.assertIn(expected, str(actual), (sql, parameters))
        else:
            self.assertEqual(actual, expected, (sql, parameters))

    def vector(self, length: int, scale: float = 1) -> list[float]:
        return list(struct.unpack(f"<{length}f", blob([self.random.uniform(-scale, scale) for _ in range(length)])))

    def number(self) -> str:
        value = self.random.choice([self.random.uniform(-1, 1) * 10 ** self.random.randint(-46, 37), 0.5, 100000.5])
        return self.random.choice(["%r", "%.3f", "%+.9e", "%E", " %g\t", "%.0f."]) % value

    def test_texts_give_the_same_blobs_and_are_printed_alike(self) -> None:
        for _ in range(100):
            text = f"[{','.join(self.number() for _ in range(self.random.randrange(30)))}]"
            self.compare("SELECT vector32(?1), vector(vector(?1)), vector_extract(?1)", text)

    def test_damaged_texts_get_the_same_errors(self) -> None:
        for _ in range(300):
            characters = list(f"[{','.join(self.number() for _ in range(self.random.randrange(3)))}]")
            for _ in range(self.random.randint(1, 2)):
                at = self.random.randrange(len(characters))
                characters[at : at + self.random.randint(0, 1)] = self.random.choice("[],.eE+-x1 ")
            actual, _ = self.outcomes("SELECT vector32(?)", "".join(characters))
            if not STRICTER.search(str(actual)):
                self.compare("SELECT vector32(?)", "".join(characters))

    def test_other_values_get_the_same_errors(self) -> None:
        for value in ["NULL", "1", "1.5", "x'00'", "zeroblob(262148)", "'[1,2,3]'"]:
            self.compare(f"SELECT vector_distance_l2({value}, '[1,2]')")
        for (other_format,) in self.libsql.execute("VALUES (vector8('[1,2]')), (vector64('[1,2]'))").fetchall():
            self.assertIn("vector32", self.outcomes("SELECT vector_extract(?)", other_format)[0])

    def test_distances_are_accurate(self) -> None:
        for _ in range(40):
            length = self.random.choice([1, 3, 63, 64, 65, 384, 1536, 4096])
            left, right = (self.vector(length, 10 ** self.random.randint(-4, 4)) for _ in range(2))
            product = math.fsum(a * b for a, b in zip(left, right, strict=True))
            exact = 1 - product / math.hypot(*left) / math.hypot(*right), math.dist(left, right)
            sql = "SELECT vector_distance_cos(?1, ?2), vector_distance_l2(?1, ?2)"
            (actual,), (expected,) = self.outcomes(sql, blob(left), str(right))
            for ours, theirs, truth in zip(actual, expected, exact, strict=True):
                self.assertLessEqual(abs(ours - truth), 1e-5 * max(1, truth))
                self.assertLessEqual(abs(ours - theirs), 1e-4 * max(1, truth))

    def test_searches_equal_ordering_after_any_writes(self) -> None:
        """libSQL's index is approximate, so it only judges the writes."""
        self.compare("CREATE TABLE docs (id INTEGER PRIMARY KEY, v F32_BLOB(4))")
        for metric in "cos", "l2":
            self.compare(f"CREATE INDEX by_{metric} ON docs (libsql_vector_idx(v, 'metric={metric}'))")
        for _ in range(100):
            values = [blob(self.vector(4)), str(self.vector(4)), blob(self.vector(3)), None, "[1,2", 7]
            (value,) = self.random.choices(values, weights=[6, 6, 1, 1, 1, 1])
            write = self.random.choice(["REPLACE INTO docs VALUES (?, ?)", "INSERT OR IGNORE INTO docs VALUES (?, ?)"])
            self.compare(write, self.random.randrange(60), value)
            metric, query, k = self.random.choice(["cos", "l2"]), blob(self.vector(4)), self.random.randrange(12)
            search = f"SELECT id FROM vector_top_k('by_{metric}', ?, ?)"
            ordered = f"SELECT id FROM docs WHERE v NOT NULL ORDER BY vector_distance_{metric}(v, ?), id LIMIT ?"
            actual = self.ddb.execute(search, (query, k)).fetchall() or []
            self.assertEqual(actual, self.libsql.execute(ordered, (query, k)).fetchall())
        self.compare("SELECT id, v FROM docs ORDER BY id")
