from django.db import models


class Order(models.Model):
    """The model after the last migration. It works before that too, because the dropped column is nullable."""

    item = models.CharField(max_length=40, db_index=True)
