from django.db import migrations, models

FILL = """WITH RECURSIVE numbers(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < 20000)
    INSERT INTO entries (title) SELECT 'order ' || n FROM numbers"""


class Migration(migrations.Migration):
    operations = [
        migrations.CreateModel(
            "Entry",
            [("id", models.BigAutoField(primary_key=True)), ("title", models.CharField(max_length=20, null=True))],
            options={"db_table": "entries"},
        ),
        migrations.RunSQL(FILL),
    ]
