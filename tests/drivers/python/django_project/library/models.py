from django.db import models
from django.db.models.functions import Left, Lower, Now


class Author(models.Model):
    name = models.CharField(max_length=80, unique=True)
    mentor = models.ForeignKey("self", models.SET_NULL, null=True)
    user = models.OneToOneField("auth.User", models.PROTECT, null=True)
    created = models.DateTimeField(db_default=Now())


class Tag(models.Model):
    name = models.SlugField(primary_key=True)


class Book(models.Model):
    title = models.CharField(max_length=40)
    author = models.ForeignKey(Author, models.CASCADE)
    tags = models.ManyToManyField(Tag)
    pages = models.PositiveIntegerField(default=0)
    price = models.DecimalField(max_digits=8, decimal_places=2)
    published = models.DateTimeField(db_index=True)
    details = models.JSONField(default=dict)
    in_print = models.BooleanField(default=True)
    cover = models.BinaryField(null=True)
    half = models.GeneratedField(expression=models.F("pages") / 2, output_field=models.IntegerField(), db_persist=True)
    initials = models.GeneratedField(
        expression=Lower(Left("title", 4)), output_field=models.TextField(), db_persist=False, db_index=True, null=True
    )

    class Meta:
        constraints = [
            models.CheckConstraint(condition=models.Q(price__gte=0), name="price_not_negative"),
            models.UniqueConstraint(Lower("title"), condition=models.Q(in_print=True), name="unique_title"),
        ]
        indexes = [models.Index(fields=["author", "-price"])]


class Loan(models.Model):
    id = models.UUIDField(primary_key=True)
    book = models.ForeignKey(Book, models.CASCADE)
    day = models.DateField()
    time = models.TimeField()
    period = models.DurationField()
    fee = models.FloatField(db_default=0.5)


class Copy(models.Model):
    pk = models.CompositePrimaryKey("shelf", "id")
    shelf = models.IntegerField()
    id = models.SmallIntegerField()
