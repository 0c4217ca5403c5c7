from django.db import models


class Entry(models.Model):
    title = models.CharField(max_length=200)

    class Meta:
        # The other application has a table of this name too.
        db_table = "entries"
