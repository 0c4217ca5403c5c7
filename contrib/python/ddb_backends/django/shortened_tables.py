"""Gives tables the names that they have on SQLite. Until release 0.7, the back end shortened generated names."""

from collections.abc import Iterator

from django.apps import apps as installed_apps
from django.apps.registry import Apps
from django.db import connections
from django.db.backends.utils import strip_quotes, truncate_name
from django.db.models import Model

_OLD_LIMIT = 58


def _old_name(model: type[Model]) -> str:
    """Django shortens only the names that it generates."""
    name = str(model._meta.db_table)
    return name if "db_table" in model._meta.original_attrs else str(truncate_name(name, _OLD_LIMIT))


def _old_and_new_names(apps: Apps) -> Iterator[tuple[str, str]]:
    for model in apps.get_models():
        owner = _old_name(model)
        yield owner, model._meta.db_table
        for field in model._meta.local_many_to_many:
            through = field.remote_field.through
            if not isinstance(through, str) and through._meta.auto_created and not field.db_table:
                yield truncate_name(f"{strip_quotes(owner)}_{field.name}", _OLD_LIMIT), through._meta.db_table


def rename_shortened_tables(using: str, apps: Apps = installed_apps, **_: object) -> None:
    """Receives `pre_migrate`, whose `apps` has the models as the applied migrations have left them."""
    connection = connections[using]
    if connection.display_name != "ddb":
        return
    # Only the installed models have the relations of applications without migrations.
    renames = {old: new for own in (installed_apps, apps) for old, new in _old_and_new_names(own) if old != new}
    if not renames:
        return
    tables, quote = set(connection.introspection.table_names()), connection.ops.quote_name
    with connection.cursor() as cursor:
        for old, new in renames.items():
            if old in tables and new not in tables:
                cursor.execute(f"ALTER TABLE {quote(old)} RENAME TO {quote(new)}")
