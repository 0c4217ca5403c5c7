"""The SQLAlchemy dialect `sqlite+ddb://`."""

from typing import Any

from sqlalchemy import URL, Pool, QueuePool
from sqlalchemy.dialects.sqlite.pysqlite import SQLiteDialect_pysqlite
from sqlalchemy.engine.interfaces import ConnectArgsType
from sqlalchemy.exc import ArgumentError
from sqlalchemy.util import asbool

from . import dbapi

URL_FORMAT = (
    "sqlite+ddb://[:TOKEN@]HOST[:PORT][?host=HOST:PORT&secure=true&ca_file=PATH&timeout=SECONDS&node_timeout=SECONDS]"
)


class DdbDialect(SQLiteDialect_pysqlite):
    driver = "ddb"
    supports_statement_cache = True

    @classmethod
    def import_dbapi(cls) -> Any:  # noqa: ANN401
        return dbapi

    @classmethod
    def get_pool_class(cls, url: URL) -> type[Pool]:
        return QueuePool

    def create_connect_args(self, url: URL) -> ConnectArgsType:
        if not url.host or url.username or url.database:
            raise ArgumentError(f"invalid URL: expected {URL_FORMAT}")
        options = {name: values[-1] for name, values in url.normalized_query.items()}
        options.pop("host", None)
        arguments: dict[str, Any] = {"auth_token": url.password}
        try:
            scheme = "https" if asbool(options.pop("secure", False)) else "http"
            for name, convert in ("ca_file", str), ("timeout", float), ("node_timeout", float):
                if name in options:
                    arguments[name] = convert(options.pop(name))
        except ValueError as error:
            raise ArgumentError(f"invalid URL option: {error}") from None
        if options:
            raise ArgumentError(f'unrecognized URL option "{min(options)}": expected {URL_FORMAT}')
        if "ca_file" in arguments and scheme == "http":
            raise ArgumentError('the URL option "ca_file" needs secure=true')
        addresses = [str(URL.create(scheme, host=url.host, port=url.port))]
        addresses += (f"{scheme}://{host}" for host in url.normalized_query.get("host", ()))
        return [",".join(addresses)], arguments

    def on_connect(self) -> None:  # type: ignore[override]
        """Omits the Python functions that the base class registers."""

    def is_disconnect(self, e: object, connection: object, cursor: object) -> bool:
        return isinstance(e, dbapi.ConnectionLostError) or bool(getattr(connection, "closed", False))
