"""A site that stores each order it gets. Nothing in the schema would stop a duplicate."""

import os
from contextlib import nullcontext

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import Error, connection, models, transaction
from django.http import JsonResponse
from django.urls import path

DATABASE = {
    "ENGINE": "ddb_backends.django",
    "NAME": os.environ["DATABASE_URL"],
    "PASSWORD": os.environ["DDB_TOKEN"],
    "OPTIONS": {"transaction_mode": "IMMEDIATE", "ca_file": os.environ["CA_FILE"]},
}
settings.configure(DATABASES={"default": DATABASE}, ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test")
application = get_wsgi_application()


class Line(models.Model):
    order = models.IntegerField()

    class Meta:
        app_label = "shop"


def line_count(order):
    return 1 + order % 2


def place(request, order):
    """Stores one line by a single statement, or two in a transaction."""
    try:
        Line.objects.exists()
        with transaction.atomic() if line_count(order) > 1 else nullcontext():
            for _ in range(line_count(order)):
                Line.objects.create(order=order)
    except Error as error:
        return JsonResponse({"worker": os.getpid(), "error": repr(error)})
    return JsonResponse({"worker": os.getpid(), "error": None})


urlpatterns = [path("<int:order>", place)]

# With --preload, the workers inherit the connection that this opens.
if Line._meta.db_table not in connection.introspection.table_names():
    with connection.schema_editor() as editor:
        editor.create_model(Line)
