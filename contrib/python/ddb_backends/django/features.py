"""What a node can do, whichever version of SQLite Python has."""

from django.db.backends.sqlite3 import features
from django.utils.functional import cached_property

# The tests of Django's own suite that pass only on SQLite, by reason.
_TEST_SKIPS = {
    'ddb: the test counts the word "extract" in the SQL, which uses substr().': {
        f"db_functions.datetime.test_extract_trunc.DateFunctionTests.test_extract_year_{lookup}_lookup"
        for lookup in ("exact", "greaterthan", "lessthan")
    },
    "ddb: regular expressions have no backreferences.": {"lookup.tests.LookupTests.test_regex_backreferencing"},
}


class DatabaseFeatures(features.DatabaseFeatures):
    can_alter_table_drop_column = True
    can_clone_databases = False
    can_return_columns_from_insert = True
    max_query_params = 999
    supports_aggregate_order_by_clause = True
    supports_json_field = True
    supports_regex_backreferencing = False
    supports_uuid7_function = False
    test_db_allows_multiple_connections = True

    @cached_property
    def django_test_skips(self) -> dict[str, set[str]]:
        return {**super().django_test_skips, **_TEST_SKIPS}
