"""Rebuilds the table, and keeps its transaction open until the test removes the file `migrating`."""

import time
from pathlib import Path

from django.db import migrations, models


def pause(apps, schema_editor):
    marker = Path("migrating")
    marker.touch()
    while marker.exists():
        time.sleep(0.02)


class Migration(migrations.Migration):
    dependencies = [("shop", "0001_initial")]
    operations = [
        migrations.AlterField("Entry", "title", models.CharField(max_length=200)),
        migrations.RunPython(pause),
    ]
