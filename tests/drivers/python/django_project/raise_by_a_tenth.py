"""Multiplies an IntegerField by 1.1, which SQLite stores with its fraction, and prints the values."""

import django
from django.db import connection, models

django.setup()


class Counter(models.Model):
    n = models.IntegerField()

    class Meta:
        app_label = "library"


with connection.schema_editor() as editor:
    editor.create_model(Counter)
Counter.objects.bulk_create([Counter(n=5), Counter(n=10)])
Counter.objects.update(n=models.F("n") * 1.1)
print(list(Counter.objects.values_list("n", flat=True)))
