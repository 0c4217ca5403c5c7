"""The shop's models after the CHANGES of shards.test.mjs and undo.mjs."""

import os

from django.db import models

changes = os.environ["CHANGES"].split(",")


class Author(models.Model):
    name = models.TextField(null="rebuild" not in changes, db_index=True)

    class Meta:
        if "renamed table" in changes:
            db_table = "shop_writer"


class Book(models.Model):
    if "changed type" in changes:
        title = models.IntegerField(null=True)
    elif "dropped column" not in changes:
        title = models.TextField(
            null="rebuild" not in changes,
            db_index="new index" in changes,
            db_column="heading" if "renamed column" in changes else None,
        )
    if "added column" in changes:
        stock = models.IntegerField(default=0)
    author = models.ForeignKey(Author, models.CASCADE)
    if "new foreign key" in changes:
        publisher = models.ForeignKey("Publisher", models.SET_NULL, null=True)
    if "late link" in changes:
        tag = models.ForeignKey("Tag", models.SET_NULL, null=True)


if "new model" in changes and "drop" not in changes:

    class Review(models.Model):
        book = models.ForeignKey(Book, models.CASCADE)
        likes = models.ManyToManyField(Author)


if "new foreign key" in changes:

    class Publisher(models.Model):
        name = models.TextField(db_index=True)


if "unlinked model" in changes:

    class Tag(models.Model):
        name = models.TextField(db_index=True)
