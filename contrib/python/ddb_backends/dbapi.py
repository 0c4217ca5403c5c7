"""A DB-API module: turso-serverless, with the parts of `sqlite3` that SQLAlchemy and Django expect."""

import os
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import turso_serverless
from turso_serverless import (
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
    apilevel,
    paramstyle,
    threadsafety,
)
from turso_serverless.protocol import ProtocolError, ServerError
from turso_serverless.session import StmtResult, _server_error

from .pool import shared_pool
from .session import PooledSession

__all__ = [
    "LEGACY_TRANSACTION_CONTROL", "Binary", "Connection", "ConnectionLostError", "Cursor", "DataError", "DatabaseError",
    "Error", "IntegrityError", "InterfaceError", "InternalError", "NotSupportedError", "OperationalError",
    "ProgrammingError", "Warning", "apilevel", "connect", "paramstyle", "sqlite_version_info", "threadsafety",
]  # fmt: skip

Binary = bytes
LEGACY_TRANSACTION_CONTROL = -1
# A lower bound for every node, because SQLAlchemy chooses its features before it connects.
sqlite_version_info = (3, 45, 0)


class ConnectionLostError(OperationalError):
    """The HTTP request failed, and the connection is closed. A commit may have taken effect."""

    sqlite_errorname = None


def _adapt(value: object) -> object:
    """Converts a parameter as `sqlite3` does, including the adapters that are registered there."""
    value = sqlite3.adapt(value, sqlite3.PrepareProtocol, value)
    return bytes(value) if isinstance(value, memoryview) else value


def _convert_error(cause: ServerError) -> Error:
    error: Error
    if (cause.code or "").startswith("SQLITE_CONSTRAINT"):
        error = IntegrityError(str(cause))
    elif str(cause).startswith("no such function"):
        error = NotSupportedError(f"{cause}\nHINT: ddb cannot call functions written in Python.")
    else:
        error = OperationalError(str(cause))
    vars(error)["sqlite_errorname"] = cause.extended_code or cause.code
    return error


class Cursor(turso_serverless.Cursor):
    _connection: "Connection"

    def executescript(self, sql_script: str) -> "Cursor":
        self._ensure_open()
        self._rows, self._description, self._rowcount = [], None, -1
        self._connection._execute_script(sql_script)
        return self


class Connection(turso_serverless.Connection):
    _session: PooledSession

    def __init__(self, session: PooledSession, *, isolation_level: str | None) -> None:
        super().__init__(session, isolation_level=isolation_level)
        self._autocommit_mode = LEGACY_TRANSACTION_CONTROL
        # The connection was lost outside a transaction, so a new one can take its place.
        self.is_replaceable = False

    @property
    def closed(self) -> bool:
        return self._closed

    @property
    def autocommit(self) -> object:
        """As in `sqlite3` of Python 3.12. With False, each transaction reaches the node with its first statement."""
        return self._autocommit_mode

    @autocommit.setter
    def autocommit(self, value: object) -> None:
        self._ensure_open()
        if value in (LEGACY_TRANSACTION_CONTROL, "LEGACY"):
            value = LEGACY_TRANSACTION_CONTROL
        elif not isinstance(value, bool):
            raise ValueError("autocommit must be True, False or LEGACY_TRANSACTION_CONTROL")
        if value is True and not self._session.autocommit:
            self._execute_stmt("COMMIT")
        self._autocommit_mode = value

    @property
    def in_transaction(self) -> bool:
        return self.autocommit is False or not self._session.autocommit

    def commit(self) -> None:
        self._end_transaction("COMMIT")

    def rollback(self) -> None:
        self._end_transaction("ROLLBACK")

    def cursor(self, factory: Callable[[Any], Any] | None = None) -> Any:  # noqa: ANN401
        return super().cursor(factory or Cursor)

    def create_function(self, name: str, *args: object, **kwargs: object) -> None:
        raise NotSupportedError(f'cannot create function "{name}": ddb cannot call functions written in Python')

    create_aggregate = create_window_function = create_collation = create_function

    def _end_transaction(self, sql: str) -> None:
        self._ensure_open()
        if self.autocommit is not True and not self._session.autocommit:
            self._execute_stmt(sql)

    def _maybe_implicit_begin(self, sql: str) -> None:
        if self.autocommit == LEGACY_TRANSACTION_CONTROL:
            super()._maybe_implicit_begin(sql)
        elif self.autocommit is False and self._session.autocommit:
            self._execute_stmt("BEGIN")

    @contextmanager
    def _converting_errors(self) -> Iterator[None]:
        self._ensure_open()
        had_transaction = self.in_transaction
        try:
            yield
        except ServerError as cause:
            if cause.code in ("SQLITE_BUSY", "TRANSACTION_LOST", "OUTCOME_UNKNOWN"):
                self._session.pool.suspect()
            raise _convert_error(cause) from None
        except ProtocolError as cause:
            self._session.is_broken = True
            raise ConnectionLostError(str(cause)) from None
        finally:
            # The transaction may be gone, and later statements would then commit one by one.
            if self._session.is_broken:
                self.is_replaceable = not had_transaction
                self.close()

    def _execute_stmt(
        self,
        sql: str,
        params: list[Any] | None = None,
        named_params: list[tuple[str, Any]] | None = None,
        want_rows: bool = True,
    ) -> StmtResult:
        args = [_adapt(value) for value in params or ()]
        named_args = [(name, _adapt(value)) for name, value in named_params or ()]
        with self._converting_errors():
            return self._session.execute_stmt(sql, args, named_args, want_rows)

    def _execute_script(self, sql: str) -> None:
        if self.autocommit == LEGACY_TRANSACTION_CONTROL:
            self.commit()
        else:
            self._maybe_implicit_begin(sql)
        with self._converting_errors():
            (result,) = self._session.execute_pipeline([{"type": "sequence", "sql": sql}])
            if result.get("type") == "error":
                raise _server_error(result.get("error"))


def connect(
    url: str,
    *,
    auth_token: str | None = None,
    ca_file: str | os.PathLike[str] | None = None,
    timeout: float | None = None,
    node_timeout: float = 6,
    isolation_level: str | None = "DEFERRED",
    autocommit: bool | int = LEGACY_TRANSACTION_CONTROL,
    check_same_thread: bool = False,
) -> Connection:
    """Connects to a cluster. `url` has the addresses of its nodes, separated by commas.

    `ca_file` has the certificates to trust in place of the system's. `timeout` is the wait for the write lock, and
    `node_timeout` the wait for a silent node, in seconds. `check_same_thread` is ignored.
    """
    pool = shared_pool(url, os.path.abspath(ca_file) if ca_file else None, node_timeout)
    connection = Connection(PooledSession(pool, auth_token), isolation_level=isolation_level)
    if timeout is not None:
        connection.execute(f"PRAGMA busy_timeout = {round(timeout * 1000)}")
    connection.autocommit = autocommit
    return connection
