"""Creates the accounts of edits.mjs, or prints what Django's filters find. Arguments: URL create|find ID..."""

import json
import sys
from datetime import datetime, timedelta, timezone
from decimal import Decimal

import django
from django.conf import settings
from django.db import connection, models

url, step, *ids = sys.argv[1:]
settings.configure(DATABASES={"default": {"ENGINE": "ddb_backends.django", "NAME": url}})
django.setup()


class Account(models.Model):
    id = models.UUIDField(primary_key=True)
    name = models.TextField(default="old")
    created = models.DateTimeField()
    seen = models.DateTimeField(null=True)
    paid = models.BooleanField(default=False)
    balance = models.DecimalField(max_digits=10, decimal_places=2, default=Decimal("0.1"))

    class Meta:
        app_label = "edits"
        db_table = "account"


def find(**filters):
    return sorted(account.name for account in Account.objects.filter(**filters))


if step == "create":
    with connection.schema_editor() as editor:
        editor.create_model(Account)
    for key in ids[:2]:
        Account.objects.create(id=key, created=datetime(2020, 5, 6, 7, 8, 9, 123456, timezone.utc))
else:
    now = datetime.now(timezone.utc)
    found = {
        "ids": find(id__in=ids),
        "sameTime": find(created__in=[account.created for account in Account.objects.all()]),
        "lastHour": find(created__range=(now - timedelta(hours=1), now)),
        "importedDate": find(created=datetime(2021, 1, 31, tzinfo=timezone.utc)),
        "paid": find(paid=True),
        "balance": find(balance=Decimal("0.3")),
        "seen": find(seen__gt=now, seen=Account.objects.get(id=ids[0]).seen),
    }
    print(json.dumps(found))
