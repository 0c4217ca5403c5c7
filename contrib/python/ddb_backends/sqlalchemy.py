"""The SQLAlchemy dialect `sqlite+ddb://`."""

import re
from collections.abc import Callable
from typing import Any

from sqlalchemy import URL, Pool, QueuePool
from sqlalchemy.dialects.sqlite.base import SQLiteCompiler
from sqlalchemy.dialects.sqlite.pysqlite import SQLiteDialect_pysqlite
from sqlalchemy.engine.interfaces import ConnectArgsType
from sqlalchemy.exc import ArgumentError
from sqlalchemy.util import asbool

from . import dbapi
from .address import database_name

URL_FORMAT = (
    "sqlite+ddb://[:TOKEN@]HOST[:PORT][/db/NAME][/level/leader]/"
    "[?database=NAME&host=HOST:PORT&secure=true&ca_file=PATH&timeout=SECONDS&node_timeout=SECONDS]"
)
_PATH = re.compile(r"(?:db/(?P<database>[\w-]+)(?:/+|$))?(?:(?P<level>level/leader)/*)?")
_URL_OPTIONS: dict[str, Callable[[str], object]] = {
    "ca_file": str,
    "timeout": float,
    "node_timeout": float,
    "defer_function_errors": asbool,
    # SQLite's URLs have these too.
    "cached_statements": int,
    "check_same_thread": asbool,
    "detect_types": int,
    "isolation_level": str,
    "uri": asbool,
}


def _with_path(host: str, database: str | None, level: str | None) -> str:
    """Adds the URL's database and level to a `host=` that does not name its own."""
    node, _, path = host.partition("/")
    if level and (own := _PATH.fullmatch(path)) and not own["level"]:
        path = f"{path.rstrip('/')}/{level}/".lstrip("/")
    if database and not database_name(f"/{path}"):
        path = f"db/{database}/{path}"
    return f"{node}/{path}" if path else host


def _integer_if_exact(sql: str) -> str:
    """Unlike a cast to INTEGER, this leaves very large numbers unchanged. The plus drops the cast's affinity."""
    return f"(+CAST({sql} || '' AS NUMERIC))"


class _Compiler(SQLiteCompiler):
    """On SQLite, SQLAlchemy replaces `floor` by Python's, which returns integers."""

    def visit_floor_func(self, function: Any, **options: Any) -> str:  # noqa: ANN401
        return _integer_if_exact("floor" + self.function_argspec(function, **options))

    def visit_floordiv_binary(self, binary: Any, operator: Any, **options: Any) -> str:  # noqa: ANN401
        sql: str = super().visit_floordiv_binary(binary, operator, **options)  # type: ignore[no-untyped-call]
        return _integer_if_exact(sql) if sql.startswith("FLOOR(") else sql


class DdbDialect(SQLiteDialect_pysqlite):
    driver = "ddb"
    statement_compiler = _Compiler
    supports_statement_cache = True

    @classmethod
    def import_dbapi(cls) -> Any:  # noqa: ANN401
        return dbapi

    @classmethod
    def get_async_dialect_cls(cls, url: URL) -> type["DdbDialect"]:
        # Synchronous programs need neither aiosqlite nor greenlet.
        from .sqlalchemy_async import AsyncDdbDialect

        return AsyncDdbDialect

    @classmethod
    def get_pool_class(cls, url: URL) -> type[Pool]:
        return QueuePool

    def create_connect_args(self, url: URL) -> ConnectArgsType:
        path = _PATH.fullmatch(url.database or "")
        if not url.host or url.username or not path:
            raise ArgumentError(f"invalid URL: expected {URL_FORMAT}")
        # `URL.normalized_query` fails in SQLAlchemy 2.0.0.
        query = {name: (values,) if isinstance(values, str) else values for name, values in url.query.items()}
        options = {name: values[-1] for name, values in query.items()}
        options.pop("host", None)
        # For applications that take the path of an SQLite URL for a file, and change it.
        named, level = path.group("database", "level")
        database = options.pop("database", named)
        if (database is not None and not re.fullmatch(r"[\w-]+", database)) or named not in (None, database):
            raise ArgumentError('the URL option "database" must be a name, and agree with the path')
        arguments: dict[str, Any] = {"auth_token": url.password, "foreign_keys": True}
        try:
            scheme = "https" if asbool(options.pop("secure", False)) else "http"
            for name, convert in _URL_OPTIONS.items():
                if name in options:
                    arguments[name] = convert(options.pop(name))
        except ValueError as error:
            raise ArgumentError(f"invalid URL option: {error}") from None
        if options:
            raise ArgumentError(f'unrecognized URL option "{min(options)}": expected {URL_FORMAT}')
        if "ca_file" in arguments and scheme == "http":
            raise ArgumentError('the URL option "ca_file" needs secure=true')
        first = str(URL.create(scheme, host=url.host, port=url.port)).removeprefix(f"{scheme}://")
        addresses = (f"{scheme}://{_with_path(host, database, level)}" for host in (first, *query.get("host", ())))
        return [",".join(addresses)], arguments

    def on_connect(self) -> None:  # type: ignore[override]
        """Omits the Python functions that the base class registers."""

    def is_disconnect(self, e: Any, connection: Any, cursor: Any) -> bool:  # noqa: ANN401
        """The base class recognizes the error of a closed connection."""
        return isinstance(e, dbapi.ConnectionLostError) or super().is_disconnect(e, connection, cursor)
