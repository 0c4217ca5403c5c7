"""The SQL that differs from that of Django's SQLite back end."""

from collections.abc import Sequence

from django.db.backends.sqlite3 import operations

from .dates import DateOperations


class DatabaseOperations(DateOperations, operations.DatabaseOperations):
    compiler_module = "ddb_backends.django.compiler"

    def _quote_params_for_last_executed_query(self, params: Sequence[object]) -> tuple[str, ...]:
        """Quotes parameters for the debug log, without the base class's extra query."""
        return tuple(map(self.connection.schema_editor().quote_value, params))

    def _references_graph(self, table_name: str) -> list[str]:
        """The table and all that refer to it, directly or not. The base class needs a REGEXP for each pair."""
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
