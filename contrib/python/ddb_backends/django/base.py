"""Django's SQLite back end, with a connection to ddb in place of a file."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import turso_serverless
from django.core.exceptions import ImproperlyConfigured
from django.core.management import CommandError
from django.db import IntegrityError
from django.db.backends.base.client import BaseDatabaseClient
from django.db.backends.sqlite3 import base, features, operations
from django.utils.asyncio import async_unsafe

from .. import dbapi
from .creation import DatabaseCreation

Parameters = Sequence[Any] | Mapping[str, Any]
OPTIONS = {"init_command", "timeout", "transaction_mode"}


def _convert_placeholders(sql: str, parameters: Parameters) -> str:
    names = list(parameters) if isinstance(parameters, Mapping) else None
    return str(base.SQLiteCursorWrapper.convert_query(None, sql, param_names=names))


class Cursor(turso_serverless.Cursor):
    """Accepts Django's placeholders, `%s` and `%(name)s`."""

    def execute(self, sql: str, parameters: Parameters | None = None) -> turso_serverless.Cursor:
        if parameters is None:
            return super().execute(sql)
        return super().execute(_convert_placeholders(sql, parameters), parameters)

    def executemany(self, sql: str, seq_of_parameters: Iterable[Parameters]) -> turso_serverless.Cursor:
        rows = list(seq_of_parameters)
        return super().executemany(_convert_placeholders(sql, rows[0] if rows else ()), rows)


class DatabaseFeatures(features.DatabaseFeatures):
    can_alter_table_drop_column = True
    can_clone_databases = False
    can_return_columns_from_insert = True
    supports_json_field = True
    test_db_allows_multiple_connections = True


class DatabaseOperations(operations.DatabaseOperations):
    def max_name_length(self) -> int:
        """ddb's limit for table names, less the prefix of a migration's copy."""
        return 63 - len("new__")

    def _quote_params_for_last_executed_query(self, params: Sequence[object]) -> tuple[str, ...]:
        """Quotes parameters for the debug log, without the base class's extra query."""
        return tuple(map(self.connection.schema_editor().quote_value, params))

    def _references_graph(self, table_name: str) -> list[str]:
        """The table and all that refer to it, directly or not. The base class needs REGEXP for this."""
        sql = """
            WITH RECURSIVE referrers (name) AS (
                VALUES (%s)
                UNION
                SELECT child.name FROM referrers, sqlite_master child, pragma_foreign_key_list(child.name) fk
                WHERE child.type = 'table' AND fk."table" = referrers.name COLLATE NOCASE
            )
            SELECT name FROM referrers
        """
        with self.connection.cursor() as cursor:
            return [name for (name,) in cursor.execute(sql, [table_name])]


class DatabaseClient(BaseDatabaseClient):
    def runshell(self, parameters: Sequence[str]) -> None:
        raise CommandError("dbshell is not supported: use ddb shell --sqlite-types")


class DatabaseWrapper(base.DatabaseWrapper):
    display_name = "ddb"
    Database = dbapi
    client_class = DatabaseClient
    creation_class = DatabaseCreation
    features_class = DatabaseFeatures
    ops_class = DatabaseOperations

    def get_connection_params(self) -> dict[str, Any]:
        url = str(self.settings_dict["NAME"])
        if not url.startswith(("http://", "https://")):
            raise ImproperlyConfigured(f'NAME of database "{self.alias}" must be a URL, such as https://db1:8080')
        if unknown := self.settings_dict["OPTIONS"].keys() - OPTIONS:
            raise ImproperlyConfigured(f'unrecognized option "{min(unknown)}" of database "{self.alias}"')
        timeout = super().get_connection_params().get("timeout")
        return {"url": url, "auth_token": self.settings_dict["PASSWORD"], "timeout": timeout}

    @async_unsafe
    def get_new_connection(self, conn_params: dict[str, Any]) -> dbapi.Connection:
        connection = dbapi.connect(**conn_params, isolation_level=None)
        for command in filter(str.strip, self.init_commands):
            connection.execute(command)
        return connection

    def create_cursor(self, name: str | None = None) -> Cursor:
        return Cursor(self.connection)

    def check_constraints(self, table_names: Iterable[str] | None = None) -> None:
        """The base class looks up an invalid row by its rowid, which not all tables have."""
        arguments = [""] if table_names is None else [f"({self.ops.quote_name(name)})" for name in table_names]
        with self.cursor() as cursor:
            for argument in arguments:
                for table, row_id, parent, _ in cursor.execute(f"PRAGMA foreign_key_check{argument}").fetchall():
                    if isinstance(row_id, int):
                        super().check_constraints([table])
                    raise IntegrityError(f'row {row_id} of table "{table}" refers to a missing row of table "{parent}"')

    def is_usable(self) -> bool:
        return not self.connection.closed

    def is_in_memory_db(self) -> bool:
        return False
