"""A DB-API module that behaves like `sqlite3`, and shares its adapters and converters. See docs/python.md."""

import os
import sqlite3
from collections.abc import Callable
from datetime import datetime
from sqlite3 import (
    PARSE_COLNAMES,
    PARSE_DECLTYPES,
    Date,
    DateFromTicks,
    PrepareProtocol,
    Row,
    Time,
    TimeFromTicks,
    TimestampFromTicks,
    adapters,
    apilevel,
    complete_statement,
    converters,
    paramstyle,
    register_adapter,
    register_converter,
)

from ..address import check_private
from ..pool import shared_pool
from ..session import PooledSession
from .connection import LEGACY_TRANSACTION_CONTROL, Connection
from .cursor import Cursor
from .errors import (
    ConnectionLostError,
    DatabaseError,
    DataError,
    Error,
    IntegrityError,
    InterfaceError,
    InternalError,
    NotSupportedError,
    OperationalError,
    ProgrammingError,
    Warning,
)

__all__ = [
    "LEGACY_TRANSACTION_CONTROL", "PARSE_COLNAMES", "PARSE_DECLTYPES", "Binary", "Connection", "ConnectionLostError",
    "Cursor", "DataError", "DatabaseError", "Date", "DateFromTicks", "Error", "IntegrityError", "InterfaceError",
    "InternalError", "NotSupportedError", "OperationalError", "PrepareProtocol", "ProgrammingError", "Row", "Time",
    "TimeFromTicks", "Timestamp", "TimestampFromTicks", "Warning", "adapt", "adapters", "apilevel",
    "complete_statement", "connect", "converters", "paramstyle", "register_adapter", "register_converter",
    "sqlite_version", "sqlite_version_info", "threadsafety",
]  # fmt: skip

Binary = bytes
Timestamp = datetime
threadsafety = 1
# A lower bound for every node, because SQLAlchemy chooses its features before it connects.
sqlite_version_info = (3, 45, 0)
sqlite_version = ".".join(map(str, sqlite_version_info))


def adapt(value: object, /, *protocol_and_default: object) -> object:
    """As `sqlite3.adapt`, with the exception of this module."""
    try:
        return sqlite3.adapt(value, *protocol_and_default)
    except sqlite3.ProgrammingError as error:
        raise ProgrammingError(*error.args) from None


def __getattr__(name: str) -> object:
    """Provides the constants that depend on the version of Python, such as `SQLITE_BUSY`."""
    if name.startswith("SQLITE_") or name in ("version", "version_info"):
        return getattr(sqlite3, name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def connect(
    url: str,
    *,
    auth_token: str | None = None,
    ca_file: str | os.PathLike[str] | None = None,
    timeout: float | None = None,
    node_timeout: float = 6,
    defer_function_errors: bool = False,
    foreign_keys: bool = False,
    isolation_level: str | None = "DEFERRED",
    autocommit: bool | int = LEGACY_TRANSACTION_CONTROL,
    detect_types: int = 0,
    factory: Callable[..., Connection] = Connection,
    check_same_thread: bool = False,
    cached_statements: int = 128,
    uri: bool = False,
) -> Connection:
    """Connects to a cluster. `url` has the addresses of its nodes, separated by commas.

    The addresses select a database if they all end in `/db/NAME/`, and otherwise reach `default`.

    `ca_file` has the certificates to trust in place of the system's. `timeout` is the wait for the write lock, and
    `node_timeout` the wait for a silent node, in seconds. With `defer_function_errors`, `create_function` succeeds, and
    only statements that call the function fail. `foreign_keys` is the first value of that PRAGMA, which is off as in
    `sqlite3`. The other parameters are those of `sqlite3.connect`, of which `check_same_thread`, `cached_statements`
    and `uri` have no effect.
    """
    if auth_token:
        check_private(url)
    pool = shared_pool(url, os.path.abspath(ca_file) if ca_file else None, node_timeout)
    return factory(
        PooledSession(pool, auth_token, foreign_keys),
        isolation_level=isolation_level,
        autocommit=autocommit,
        timeout=timeout,
        detect_types=detect_types,
        defer_function_errors=defer_function_errors,
    )
