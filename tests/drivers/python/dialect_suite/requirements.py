"""Where SQLite's features differ from the defaults of SQLAlchemy's suite."""

from sqlalchemy.testing import exclusions
from sqlalchemy.testing.requirements import SuiteRequirements

SUPPORTED = property(lambda _: exclusions.open())
UNSUPPORTED = property(lambda _: exclusions.closed())


class Requirements(SuiteRequirements):
    check_constraint_reflection = SUPPORTED
    computed_columns = SUPPORTED
    computed_columns_reflect_persisted = SUPPORTED
    computed_columns_stored = SUPPORTED
    computed_columns_virtual = SUPPORTED
    create_table_as = SUPPORTED
    ctes = SUPPORTED
    date_historic = SUPPORTED
    datetime_historic = SUPPORTED
    datetime_literals = SUPPORTED
    dbapi_lastrowid = SUPPORTED
    expression_server_defaults = SUPPORTED
    foreign_key_constraint_name_reflection = SUPPORTED
    foreign_key_constraint_option_reflection_ondelete = SUPPORTED
    foreign_key_constraint_option_reflection_onupdate = SUPPORTED
    index_ddl_if_exists = SUPPORTED
    indexes_with_expressions = SUPPORTED
    inline_check_constraint_reflection = SUPPORTED
    json_type = SUPPORTED
    reflect_table_options = SUPPORTED
    reflects_pk_names = SUPPORTED
    repeated_column_foreign_keys = SUPPORTED
    server_defaults = SUPPORTED
    table_ddl_if_exists = SUPPORTED
    timestamp_microseconds = SUPPORTED
    tuple_in = SUPPORTED
    update_from = SUPPORTED
    views = SUPPORTED
    window_functions = SUPPORTED
    window_range = SUPPORTED
    window_range_numeric = SUPPORTED

    implicitly_named_constraints = UNSUPPORTED
    parens_in_union_contained_select_w_limit_offset = UNSUPPORTED
    parens_in_union_contained_select_wo_limit_offset = UNSUPPORTED
    schemas = UNSUPPORTED
    temp_table_reflection = UNSUPPORTED
