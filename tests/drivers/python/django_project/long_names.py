"""Models with long table names. Usage: python long_names.py begin|shorten|resume"""

import sys

import django
from django.core.management import call_command
from django.core.management.color import no_style
from django.db import connection, models
from django.db.backends.utils import truncate_name

django.setup()


class Recipient(models.Model):
    class Meta:
        app_label = "library"


class NotificationPreferenceOfAnExternalCollaboratingLibrary(models.Model):
    name = models.TextField(db_index=True)
    recipients = models.ManyToManyField(Recipient)

    class Meta:
        app_label = "library"


class NotificationPreference(models.Model):
    excluded_recipient_groups_on_holidays = models.ManyToManyField(Recipient)

    class Meta:
        app_label = "library"


External = NotificationPreferenceOfAnExternalCollaboratingLibrary


def add_rows():
    recipient = Recipient.objects.create()
    External.objects.create().recipients.add(recipient)
    NotificationPreference.objects.create().excluded_recipient_groups_on_holidays.add(recipient)
    print(list(External.objects.order_by("id").values_list("id", "recipients__notificationpreference")))


def begin():
    with connection.schema_editor() as editor:
        for model in Recipient, External, NotificationPreference:
            editor.create_model(model)
    add_rows()


def shorten():
    """Gives the tables the names of release 0.7, and lets `migrate` rename them."""
    owner = External._meta.db_table
    holidays = NotificationPreference.excluded_recipient_groups_on_holidays.through._meta.db_table
    stems = {owner: owner, f"{owner}_recipients": f"{truncate_name(owner, 58)}_recipients", holidays: holidays}
    with connection.cursor() as cursor:
        for name, stem in stems.items():
            cursor.execute(f"ALTER TABLE {name} RENAME TO {truncate_name(stem, 58)}")
    call_command("migrate", "library", "zero", verbosity=0)


def resume():
    add_rows()
    field = models.TextField(null=True)
    field.set_attributes_from_name("name")
    with connection.schema_editor() as editor:
        print(len(editor._constraint_names(External, index=True)))
        editor.alter_field(External, External._meta.get_field("name"), field)
    add_rows()
    print(connection.introspection.table_names())
    tables = connection.introspection.django_table_names(only_existing=True)
    connection.ops.execute_sql_flush(connection.ops.sql_flush(no_style(), tables, reset_sequences=True))
    add_rows()


{"begin": begin, "shorten": shorten, "resume": resume}[sys.argv[1]]()
