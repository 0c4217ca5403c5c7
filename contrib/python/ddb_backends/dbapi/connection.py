"""The connection, and the transactions that it begins and ends by itself."""

import os
import re
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from importlib import import_module
from typing import Any, Literal, NoReturn

import turso_serverless
from turso_serverless.protocol import ProtocolError, ServerError

from ..session import PooledSession, Result
from . import errors
from .batch import bind_in_batches
from .cursor import Cursor
from .parameters import Parameters, bind
from .statement import DML, Statement, called_functions, prepare

LEGACY_TRANSACTION_CONTROL = -1

# The errors that SQLite's functions raise for a value. Their code is that of a statement which cannot be prepared.
_FUNCTION_ERROR = re.compile(r"integer overflow|malformed JSON|bad JSON path|JSON cannot|ESCAPE expression|fts5: ")


class Connection(turso_serverless.Connection):
    """Overrides every public member of its base class, which remains for `isinstance`. Threads take turns."""

    Warning = errors.Warning
    Error = errors.Error
    InterfaceError = errors.InterfaceError
    DatabaseError = errors.DatabaseError
    DataError = errors.DataError
    IntegrityError = errors.IntegrityError
    InternalError = errors.InternalError
    NotSupportedError = errors.NotSupportedError
    OperationalError = errors.OperationalError
    ProgrammingError = errors.ProgrammingError

    _session: PooledSession
    _closed = True

    def __init__(
        self,
        session: PooledSession,
        *,
        isolation_level: str | None,
        autocommit: bool | int = LEGACY_TRANSACTION_CONTROL,
        timeout: float | None = None,
        detect_types: int = 0,
        defer_function_errors: bool = False,
    ) -> None:
        self.row_factory = None
        self.text_factory = str
        # The connection was lost outside a transaction, so a new one can take its place.
        self.is_replaceable = False
        self._session = session
        self._detect_types = detect_types
        self._defer_function_errors = defer_function_errors
        self._functions: set[str] = set()
        self._trace_callback: Callable[[str], object] | None = None
        self._total_changes = 0
        self._lock = threading.RLock()
        self._pid = os.getpid()
        self._autocommit_mode = LEGACY_TRANSACTION_CONTROL
        self._closed = False
        self.isolation_level = isolation_level
        if timeout is not None:
            self._control(f"PRAGMA busy_timeout = {round(timeout * 1000)}")
        self.autocommit = autocommit

    @property
    def closed(self) -> bool:
        """Also true after a failed request: the transaction may be gone, and statements would commit one by one."""
        return self._closed or self._session.is_broken

    @property
    def total_changes(self) -> int:
        """The rows that `execute` and `executemany` have changed, without those of triggers and foreign keys."""
        self._ensure_open()
        return self._total_changes

    @property
    def in_transaction(self) -> bool:
        return self.autocommit is False or not self._session.autocommit

    @property
    def isolation_level(self) -> str | None:
        return self._isolation_level

    @isolation_level.setter
    def isolation_level(self, level: str | None) -> None:
        if level is not None and not isinstance(level, str):
            raise TypeError("isolation_level must be str or None")
        if level and str.upper(level) not in ("DEFERRED", "IMMEDIATE", "EXCLUSIVE"):
            raise ValueError("isolation_level string must be '', 'DEFERRED', 'IMMEDIATE', or 'EXCLUSIVE'")
        self._isolation_level: str | None = level and str.upper(level)
        if level is None and not self._session.autocommit:
            self._end_transaction("COMMIT")

    @property
    def autocommit(self) -> object:
        """As in `sqlite3` of Python 3.12. With False, each transaction reaches the node with its first statement."""
        return self._autocommit_mode

    @autocommit.setter
    def autocommit(self, value: object) -> None:
        if value in (LEGACY_TRANSACTION_CONTROL, "LEGACY"):
            value = LEGACY_TRANSACTION_CONTROL
        elif not isinstance(value, bool):
            raise ValueError("autocommit must be True, False, or LEGACY_TRANSACTION_CONTROL")
        with self._lock:
            self._ensure_open()
            if value is True and not self._session.autocommit:
                self._control("COMMIT")
            self._autocommit_mode = value

    def cursor(self, factory: Callable[[Any], Any] | None = None) -> Any:  # noqa: ANN401
        self._ensure_open()
        cursor = (factory or Cursor)(self)
        if not issubclass(type(cursor), turso_serverless.Cursor):
            raise TypeError(f"factory must return a cursor, not {type(cursor).__name__}")
        return cursor

    def execute(self, sql: str, parameters: Parameters | None = ()) -> Cursor:
        cursor: Cursor = self.cursor()
        cursor.execute(sql, parameters)
        return cursor

    def executemany(self, sql: str, parameters: Iterable[Parameters]) -> Cursor:
        cursor: Cursor = self.cursor()
        cursor.executemany(sql, parameters)
        return cursor

    def executescript(self, sql_script: str) -> Cursor:
        cursor: Cursor = self.cursor()
        cursor.executescript(sql_script)
        return cursor

    def commit(self) -> None:
        self._end_transaction("COMMIT")

    def rollback(self) -> None:
        self._end_transaction("ROLLBACK")

    def close(self) -> None:
        """Rolls back an open transaction."""
        if self._closed:
            return
        with self._lock:
            self._closed = True
            self._session.close()

    def __del__(self) -> None:
        # A forked process must leave its parent's transaction alone.
        if not self._closed and self._pid == os.getpid():
            self._session.close()

    def __enter__(self) -> "Connection":
        self._ensure_open()
        return self

    def __exit__(self, exc_type: object, exc_val: object, exc_tb: object) -> Literal[False]:
        try:
            if exc_type is None:
                self.commit()
        finally:
            if not self.closed and not self._session.autocommit:
                self.rollback()
        return False

    def iterdump(self, **options: str | None) -> Iterator[str]:
        self._ensure_open()
        statements: Iterator[str] = import_module("sqlite3.dump")._iterdump(self, **options)
        return statements

    def set_trace_callback(self, trace_callback: Callable[[str], object] | None) -> None:
        """The callback gets each statement with its placeholders, and each script as a whole."""
        self._ensure_open()
        self._trace_callback = trace_callback

    def create_function(self, name: str, *args: object, **kwargs: object) -> None:
        self._ensure_open()
        if not self._defer_function_errors:
            raise errors.NotSupportedError(
                f'cannot create function "{name}": ddb cannot call functions written in Python\n'
                "HINT: With the option defer_function_errors, only statements that call it fail."
            )
        self._functions.add(name.upper())

    create_aggregate = create_window_function = create_collation = create_function

    def backup(self, *args: object, **kwargs: object) -> NoReturn:
        self._ensure_open()
        raise errors.NotSupportedError("this method needs SQLite in the same process, and ddb is a server")

    blobopen = interrupt = set_authorizer = set_progress_handler = backup

    def _ensure_open(self) -> None:
        if self.closed:
            raise errors.ProgrammingError("Cannot operate on a closed database.")

    def _end_transaction(self, sql: str) -> None:
        with self._lock:
            self._ensure_open()
            if self.autocommit is not True and not self._session.autocommit:
                self._control(sql)

    def _begin_implicitly(self, keyword: str) -> bool:
        """Returns whether a statement with this first word has begun a transaction."""
        self._ensure_open()
        if not self._session.autocommit or self.autocommit is True:
            return False
        if self.autocommit is False:
            self._control("BEGIN")
        elif self._isolation_level is not None and keyword in DML:
            self._control(f"BEGIN {self._isolation_level}")
        return not self._session.autocommit

    def _maybe_implicit_begin(self, sql: str) -> None:
        """Called by a plain `turso_serverless.Cursor`."""
        self._begin_implicitly(prepare(sql).keyword)

    def _execute(self, statement: Statement, parameters: Parameters | None) -> Result:
        with self._lock:
            has_begun = self._begin_implicitly(statement.keyword)
            return self._send(statement, [bind(statement, parameters)], has_begun)[0]

    def _execute_many(self, statement: Statement, rows: Iterable[Parameters]) -> int:
        """Returns the number of changed rows."""
        with self._lock:
            has_begun = self._begin_implicitly(statement.keyword)
        row_count = 0
        for batch in bind_in_batches(statement, rows):
            with self._lock:
                # The iterator or another thread may have used the new transaction meanwhile.
                results = self._send(statement, batch, has_begun and self._session.is_begin_pending)
            row_count += sum(result.affected_rows for result in results)
            has_begun = False
        return row_count

    def _execute_script(self, sql: str) -> None:
        with self._lock:
            if self.autocommit == LEGACY_TRANSACTION_CONTROL:
                self._end_transaction("COMMIT")
            self._begin_implicitly("")
            with self._running(sql):
                self._session.execute_script(sql)

    def _control(self, sql: str) -> None:
        statement = prepare(sql)
        self._send(statement, [bind(statement)])

    def _send(self, statement: Statement, bound: list[str], has_begun: bool = False) -> list[Result]:
        """Runs a statement once for each binding, until one fails. `has_begun` tells that it began the transaction."""
        results: list[Result] = []
        try:
            with self._running(statement.sql, len(bound)):
                if statement.is_deferred_begin and self._session.try_defer_begin():
                    return [Result()]
                if statement.sql in ("COMMIT", "ROLLBACK") and self._session.try_cancel_begin():
                    return [Result()]
                for result in self._session.execute_batch(bound, statement.may_control_transaction):
                    self._total_changes += result.affected_rows if statement.verb in DML else 0
                    results.append(result)
        except errors.OperationalError as error:
            # `sqlite3` begins no transaction for a statement that it cannot prepare.
            has_run = bool(results) or error.sqlite_errorname != "SQLITE_ERROR" or _FUNCTION_ERROR.match(str(error))
            if has_begun and not has_run:
                self._control("ROLLBACK")
            raise
        return results

    @contextmanager
    def _running(self, sql: str, times: int = 1) -> Iterator[None]:
        """Checks and traces a text, and converts the errors of its request."""
        self._ensure_open()
        # The node would run a built-in function of the same name.
        if self._functions and (called := self._functions.intersection(called_functions(sql))):
            raise errors.undefined_function(f"no such function: {min(called).lower()}")
        if callback := self._trace_callback:
            for _ in range(times):
                with suppress(Exception):
                    callback(sql)
        had_transaction = self.in_transaction
        try:
            yield
        except ServerError as cause:
            if cause.code in ("SQLITE_BUSY", "TRANSACTION_LOST", "OUTCOME_UNKNOWN"):
                self._session.pool.suspect()
            raise errors.convert_error(cause) from None
        except BaseException as cause:
            self._session.is_broken = True
            self.is_replaceable = not had_transaction
            self.close()
            if isinstance(cause, ProtocolError):
                raise errors.ConnectionLostError(str(cause)) from None
            raise
