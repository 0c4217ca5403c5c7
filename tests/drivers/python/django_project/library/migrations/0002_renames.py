"""The changes that makemigrations would ask about. The tests let it write the step from here to models.py."""

from django.db import migrations


class Migration(migrations.Migration):
    dependencies = [("library", "0001_initial")]
    operations = [migrations.RenameModel("Writer", "Author"), migrations.RenameField("Author", "surname", "name")]
