"""The first schema, which scenario.py fills with rows."""

from django.db import migrations, models


def primary_key():
    return "id", models.AutoField(primary_key=True)


class Migration(migrations.Migration):
    operations = [
        migrations.CreateModel(
            "Writer",
            [primary_key(), ("surname", models.CharField(max_length=20)), ("fax", models.TextField(default=""))],
        ),
        migrations.CreateModel("Tag", [("name", models.SlugField(primary_key=True))]),
        migrations.CreateModel(
            "Book",
            [
                primary_key(),
                ("title", models.CharField(max_length=40)),
                ("author", models.ForeignKey("Writer", models.CASCADE)),
                ("tags", models.ManyToManyField("Tag")),
                ("pages", models.CharField(max_length=5, null=True)),
                ("price", models.DecimalField(max_digits=8, decimal_places=2)),
                ("published", models.DateTimeField()),
            ],
        ),
    ]
