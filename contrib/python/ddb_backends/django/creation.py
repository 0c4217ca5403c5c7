"""The database of `manage.py test`. It has to exist and be empty, so the tests need no right to create one."""

from contextlib import closing

from django.core.exceptions import ImproperlyConfigured
from django.db.backends.base.creation import BaseDatabaseCreation

from .. import dbapi

LIST_TABLES = "SELECT type, name FROM sqlite_master WHERE type IN ('view', 'table') AND name != 'sqlite_sequence'"


class DatabaseCreation(BaseDatabaseCreation):
    def _get_test_db_name(self) -> str:
        url = str(self.connection.settings_dict["TEST"]["NAME"])
        if not url.startswith(("http://", "https://")):
            raise ImproperlyConfigured(
                f'TEST["NAME"] of database "{self.connection.alias}" must be the URL of an empty database'
            )
        return url

    def _connect(self) -> closing[dbapi.Connection]:
        test = self.connection.copy()
        test.settings_dict["NAME"] = self._get_test_db_name()
        return closing(dbapi.connect(**test.get_connection_params()))

    def _create_test_db(self, verbosity: int, autoclobber: bool, keepdb: bool = False) -> str:
        url = self._get_test_db_name()
        with self._connect() as connection:
            # The URL could name the production database at another node, so even --noinput drops nothing.
            if not keepdb and connection.execute(LIST_TABLES).fetchone():
                raise ImproperlyConfigured(f"the test database at {url} is not empty")
        return url

    def _destroy_test_db(self, test_database_name: str, verbosity: int) -> None:
        with self._connect() as connection:
            connection.execute("PRAGMA foreign_keys = OFF")
            connection.execute("BEGIN IMMEDIATE")
            for kind, name in connection.execute(f"{LIST_TABLES} ORDER BY type DESC"):
                connection.execute(f"DROP {kind} {self.connection.ops.quote_name(name)}")
            connection.commit()
