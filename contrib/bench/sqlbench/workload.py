"""Queries, and the data sets that they run on."""

import json
import re
import sqlite3
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

Value = int | float | str | None


@dataclass(frozen=True)
class Query:
    name: str
    sql: str
    params: tuple[Value, ...] = ()
    write: bool = False

    @property
    def ordered(self) -> bool:
        """Whether the outermost SELECT has an ORDER BY."""
        outer, removed = self.sql, 1
        while removed:
            outer, removed = re.subn(r"\([^()]*\)", "", outer)
        return "ORDER BY" in outer


@dataclass(frozen=True)
class Dataset:
    name: str
    populate: Callable[[sqlite3.Connection], None]
    # A statement that runs once the rows are loaded.
    migration: str = ""


def read_sql(file_name: str) -> str:
    return Path(__file__).with_name(file_name).read_text()


def read_queries(file_name: str) -> list[Query]:
    """Reads queries that each follow a line `-- name: NAME`, which may end with a JSON array of parameters."""
    found = re.findall(r"^-- name: (\S+)(.*)\n([^;]+);", read_sql(file_name), re.MULTILINE)
    return [Query(name, sql, tuple(json.loads(params or "[]"))) for name, params, sql in found]
