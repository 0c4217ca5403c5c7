"""Django's SQLite back end, with a connection to ddb in place of a file."""

from collections.abc import Iterable
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.db import IntegrityError
from django.db.backends.sqlite3 import base
from django.db.models.signals import pre_migrate
from django.utils.asyncio import async_unsafe

from .. import dbapi
from .client import DatabaseClient
from .creation import DatabaseCreation
from .cursor import Cursor
from .features import DatabaseFeatures
from .operations import DatabaseOperations
from .request_method import is_safe_request
from .schema import DatabaseSchemaEditor
from .shortened_tables import rename_shortened_tables

CONNECT_OPTIONS = {"ca_file", "defer_function_errors", "node_timeout", "timeout"}
OPTIONS = {"init_command", "transaction_mode", *CONNECT_OPTIONS}

pre_migrate.connect(rename_shortened_tables)


class DatabaseWrapper(base.DatabaseWrapper):
    display_name = "ddb"
    Database = dbapi
    SchemaEditorClass = DatabaseSchemaEditor
    client_class = DatabaseClient
    creation_class = DatabaseCreation
    features_class = DatabaseFeatures
    ops_class = DatabaseOperations
    transaction_modes = base.DatabaseWrapper.transaction_modes | {"AUTO"}

    def get_connection_params(self) -> dict[str, Any]:
        url = str(self.settings_dict["NAME"])
        if not url.startswith(("http://", "https://")):
            raise ImproperlyConfigured(f'NAME of database "{self.alias}" must be a URL, such as https://db1:8080')
        if unknown := self.settings_dict["OPTIONS"].keys() - OPTIONS:
            raise ImproperlyConfigured(f'unrecognized option "{min(unknown)}" of database "{self.alias}"')
        options = {name: value for name, value in super().get_connection_params().items() if name in CONNECT_OPTIONS}
        return {"url": url, "auth_token": self.settings_dict["PASSWORD"], **options}

    @async_unsafe
    def get_new_connection(self, conn_params: dict[str, Any]) -> dbapi.Connection:
        try:
            connection = dbapi.connect(**conn_params, isolation_level=None, foreign_keys=True)
        except ValueError as error:
            raise ImproperlyConfigured(f'database "{self.alias}": {error}') from None
        for command in filter(str.strip, self.init_commands):
            connection.execute(command)
        return connection

    def ensure_connection(self) -> None:
        """Replaces a lost connection outside a transaction, so that a program without requests goes on too."""
        if self.connection and self.connection.is_replaceable and self.autocommit and not self.in_atomic_block:
            self.close()
        super().ensure_connection()

    def create_cursor(self, name: str | None = None) -> Cursor:
        return Cursor(self.connection)

    def _start_transaction_under_autocommit(self) -> None:
        if self.transaction_mode == "AUTO":
            self.cursor().execute("BEGIN" if is_safe_request() else "BEGIN IMMEDIATE")
        else:
            super()._start_transaction_under_autocommit()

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
