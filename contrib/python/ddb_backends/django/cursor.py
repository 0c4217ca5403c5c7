"""A cursor with the placeholders and result types of Django's SQLite back end."""

import re
import sqlite3
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

import turso_serverless
from django.db.backends.sqlite3 import base

from .. import dbapi

Parameters = Sequence[Any] | Mapping[str, Any]
Converter = Callable[[bytes], object]


def _convert_placeholders(sql: str, parameters: Parameters) -> str:
    names = list(parameters) if isinstance(parameters, Mapping) else None
    return str(base.SQLiteCursorWrapper.convert_query(None, sql, param_names=names))


def _find_converter(declared_type: str | None) -> Converter | None:
    """Returns what Django or the application has registered with `sqlite3` for the first word of a type."""
    return sqlite3.converters.get(re.split("[ (]", declared_type)[0].upper()) if declared_type else None


def _convert_value(converter: Converter | None, value: object) -> object:
    if converter is None or value is None:
        return value
    data = value if isinstance(value, bytes) else str(value).encode()
    return converter(data) if data else None


class Cursor(dbapi.Cursor):
    """Accepts `%s` and `%(name)s`, and converts dates, times and booleans by the declared type of their column."""

    def execute(self, sql: str, parameters: Parameters | None = None) -> turso_serverless.Cursor:
        super().execute(sql if parameters is None else _convert_placeholders(sql, parameters), parameters or ())
        if self._rows:
            converters = [_find_converter(name) for name in self._connection._session.declared_types()]
            if any(converters):
                self._rows = [tuple(map(_convert_value, converters, row)) for row in self._rows]
        return self

    def executemany(self, sql: str, seq_of_parameters: Iterable[Parameters]) -> turso_serverless.Cursor:
        rows = list(seq_of_parameters)
        return super().executemany(_convert_placeholders(sql, rows[0] if rows else ()), rows)
