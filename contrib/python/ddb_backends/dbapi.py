"""A DB-API module: turso-serverless, with the parts of `sqlite3` that SQLAlchemy and Django expect."""

import sqlite3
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
from turso_serverless.session import Session, StmtResult

__all__ = [
    "Binary", "Connection", "ConnectionLostError", "DataError", "DatabaseError", "Error", "IntegrityError",
    "InterfaceError", "InternalError", "NotSupportedError", "OperationalError", "ProgrammingError", "Warning",
    "apilevel", "connect", "paramstyle", "sqlite_version_info", "threadsafety",
]  # fmt: skip

Binary = bytes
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
        error = NotSupportedError(
            f"{cause}\nHINT: ddb cannot call functions written in Python, such as REGEXP and Django's SQL functions."
        )
    else:
        error = OperationalError(str(cause))
    vars(error)["sqlite_errorname"] = cause.extended_code or cause.code
    return error


class Connection(turso_serverless.Connection):
    @property
    def closed(self) -> bool:
        return self._closed

    def create_function(self, name: str, *args: object, **kwargs: object) -> None:
        raise NotSupportedError(f'cannot create function "{name}": ddb cannot call functions written in Python')

    def _execute_stmt(
        self,
        sql: str,
        params: list[Any] | None = None,
        named_params: list[tuple[str, Any]] | None = None,
        want_rows: bool = True,
    ) -> StmtResult:
        self._ensure_open()
        args = [_adapt(value) for value in params or ()]
        named_args = [(name, _adapt(value)) for name, value in named_params or ()]
        try:
            return self._session.execute_stmt(sql, args, named_args, want_rows)
        except ServerError as cause:
            raise _convert_error(cause) from None
        except ProtocolError as cause:
            # The driver has forgotten its transaction: it would commit later statements one by one.
            self.close()
            raise ConnectionLostError(str(cause)) from None


def connect(
    url: str,
    *,
    auth_token: str | None = None,
    timeout: float | None = None,
    isolation_level: str | None = "DEFERRED",
    check_same_thread: bool = False,
) -> Connection:
    """Connects to a node. `timeout` is the wait for the write lock, in seconds; `check_same_thread` is ignored."""
    connection = Connection(Session(url, auth_token), isolation_level=isolation_level)
    if timeout is not None:
        connection.execute(f"PRAGMA busy_timeout = {round(timeout * 1000)}")
    return connection
