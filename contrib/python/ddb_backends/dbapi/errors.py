"""The exceptions. Each is also caught by the class of its name in `sqlite3` and in `turso_serverless`."""

import sqlite3

import turso_serverless
from turso_serverless.protocol import ServerError

# Python 3.10 lacks these constants.
_RESULT_CODES = {
    "SQLITE_ERROR": 1,
    "SQLITE_BUSY": 5,
    "SQLITE_READONLY": 8,
    "SQLITE_FULL": 13,
    "SQLITE_TOOBIG": 18,
    "SQLITE_CONSTRAINT": 19,
    "SQLITE_MISMATCH": 20,
    "SQLITE_AUTH": 23,
    "SQLITE_CONSTRAINT_CHECK": 275,
    "SQLITE_CONSTRAINT_FOREIGNKEY": 787,
    "SQLITE_CONSTRAINT_NOTNULL": 1299,
    "SQLITE_CONSTRAINT_PRIMARYKEY": 1555,
    "SQLITE_CONSTRAINT_TRIGGER": 1811,
    "SQLITE_CONSTRAINT_UNIQUE": 2067,
    "SQLITE_CONSTRAINT_ROWID": 2579,
    "SQLITE_CONSTRAINT_DATATYPE": 3091,
    "TRANSACTION_LOST": 516,  # SQLITE_ABORT_ROLLBACK
    "OUTCOME_UNKNOWN": 10,  # SQLITE_IOERR
}


class Warning(turso_serverless.Warning, sqlite3.Warning):
    pass


class Error(turso_serverless.Error, sqlite3.Error):
    sqlite_errorname = "SQLITE_ERROR"
    sqlite_errorcode = _RESULT_CODES["SQLITE_ERROR"]


class InterfaceError(Error, turso_serverless.InterfaceError, sqlite3.InterfaceError):
    pass


class DatabaseError(Error, turso_serverless.DatabaseError, sqlite3.DatabaseError):
    pass


class DataError(DatabaseError, turso_serverless.DataError, sqlite3.DataError):
    pass


class IntegrityError(DatabaseError, turso_serverless.IntegrityError, sqlite3.IntegrityError):
    pass


class InternalError(DatabaseError, turso_serverless.InternalError, sqlite3.InternalError):
    pass


class NotSupportedError(DatabaseError, turso_serverless.NotSupportedError, sqlite3.NotSupportedError):
    pass


class OperationalError(DatabaseError, turso_serverless.OperationalError, sqlite3.OperationalError):
    pass


class ProgrammingError(DatabaseError, turso_serverless.ProgrammingError, sqlite3.ProgrammingError):
    pass


class ConnectionLostError(OperationalError):
    """The HTTP request failed, and the connection is closed. A commit may have taken effect."""

    sqlite_errorname = None  # type: ignore[assignment]
    sqlite_errorcode = _RESULT_CODES["OUTCOME_UNKNOWN"]


def undefined_function(message: str) -> Error:
    return OperationalError(
        f"{message}\nHINT: ddb cannot call functions written in Python, nor those of extensions. "
        "Compute the value in your program."
    )


def convert_error(cause: ServerError) -> Error:
    name = cause.extended_code or cause.code or "SQLITE_ERROR"
    error: Error
    if name.startswith("SQLITE_CONSTRAINT") or name == "SQLITE_MISMATCH":
        error = IntegrityError(str(cause))
    elif name == "SQLITE_TOOBIG":
        error = DataError(str(cause))
    elif str(cause).startswith("no such function"):
        error = undefined_function(str(cause))
    else:
        error = OperationalError(str(cause))
    error.sqlite_errorname = name
    error.sqlite_errorcode = _RESULT_CODES.get(name, Error.sqlite_errorcode)
    return error
