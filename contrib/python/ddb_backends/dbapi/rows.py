"""Applies converters, `text_factory` and `row_factory` to the rows of a result."""

import re
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing
from functools import lru_cache, partial
from typing import Any

import turso_serverless

from ..session import Column, Result, Values

Converter = Callable[[bytes], object]
Description = tuple[tuple[str, None, None, None, None, None, None], ...]
RowFactory = Callable[[Any, Any], Any]


def describe(columns: list[Column], detect_types: int) -> Description | None:
    names = [column["name"] for column in columns]
    if detect_types & sqlite3.PARSE_COLNAMES:
        names = [re.split(r" ?\[", name)[0] for name in names]
    return tuple([(name, None, None, None, None, None, None) for name in names]) or None


@lru_cache(maxsize=256)
def _type_name(declared_type: str) -> str:
    return re.split("[ (]", declared_type)[0].upper()


def _find_converter(column: Column, detect_types: int) -> Converter | None:
    converter = None
    if detect_types & sqlite3.PARSE_COLNAMES and (hint := re.search(r"\[([^][]*)\]", column["name"])):
        converter = sqlite3.converters.get(hint[1].upper())
    if converter is None and detect_types & sqlite3.PARSE_DECLTYPES and column["decltype"]:
        converter = sqlite3.converters.get(_type_name(column["decltype"]))
    return converter


def _convert_value(converter: Converter, value: object) -> object:
    data = value if isinstance(value, bytes) else str(value).encode()
    return converter(data) if data else None


def _convert_text(text_factory: Converter, value: object) -> object:
    return text_factory(value.encode()) if isinstance(value, str) else value


def convert_rows(result: Result, detect_types: int, text_factory: Converter) -> Iterator[Values]:
    """Converts each row when it is fetched, and only the columns that need it."""
    conversions = []
    for index, column in enumerate(result.columns if result.rows else ()):
        if detect_types and (converter := _find_converter(column, detect_types)):
            conversions.append((index, partial(_convert_value, converter)))
        elif text_factory is not str:
            conversions.append((index, partial(_convert_text, text_factory)))

    def convert(row: Values) -> Values:
        values = list(row)
        for index, conversion in conversions:
            if values[index] is not None:
                values[index] = conversion(values[index])
        return tuple(values)

    return map(convert, result.rows) if conversions else iter(result.rows)


@lru_cache(maxsize=128)
def _native_cursor(description: Description) -> sqlite3.Cursor:
    """`sqlite3.Row` takes its names only from a cursor of its own module."""
    aliases = (column[0].replace('"', '""') for column in description)
    with closing(sqlite3.connect(":memory:")) as connection:
        return connection.execute("SELECT " + ", ".join(f'0 AS "{alias}"' for alias in aliases) + " LIMIT 0")


def make_row(factory: RowFactory, cursor: turso_serverless.Cursor, values: Values) -> object:
    if sqlite3.Row in getattr(factory, "__mro__", ()):
        return factory(_native_cursor(cursor.description or ()), values)
    return factory(cursor, values)
