"""Changes the library with ddb's commands, and checks what Django reads. The argument is the program."""

import json
import subprocess
import sys
from datetime import datetime, timedelta, timezone
from decimal import Decimal

import django
from django.apps import apps
from django.core.management import call_command
from django.db import connection, models


def ddb(words, stdin=""):
    return subprocess.check_output([sys.argv[1], *words.split()], input=stdin, text=True).strip()


django.setup()
call_command("makemigrations", "library")
call_command("migrate")
Author, Book, Copy, Loan = (apps.get_model("library", name) for name in ("Author", "Book", "Copy", "Loan"))
now, author = datetime.now(timezone.utc), Author.objects.create(name="Ada")
old, new = (Book.objects.create(title=n, author=author, price=1, published=now - timedelta(n)) for n in (31, 29))

deletion = json.loads(ddb("delete library_book --where published.lt=-30d --yes -o json"))
assert Book.objects.get() == new

ddb(f'update library_book {new.id} published=+10m in_print=false details:={{"a":1}}')
book = Book.objects.get(published__gt=now, published__lt=now + timedelta(hours=1), in_print=False, details__a=1)
assert Book.objects.get(published=book.published) == new

sheet = f"id;published;price\n{new.id};31.01.2026;1.200,50\n"
ddb("import library_book - --on-conflict update --decimal , --dates %d.%m.%Y", sheet)
assert Book.objects.get(published=datetime(2026, 1, 31, tzinfo=timezone.utc)).price == Decimal("1200.50")

loan = ddb(f"insert library_loan --generate-id book_id={new.id} day={now.date()} time=10:00:00 period=0")
Loan.objects.get(id=loan, day__gte=now.date()).save()
assert Loan.objects.count() == 1

ddb("insert library_copy shelf=3 id=7")
assert Copy.objects.get().pk == (3, 7)

# An undo is refused across a rebuild that fills a column with anything but its declared default.
signed = models.BooleanField(db_default=False)
signed.set_attributes_from_name("signed")
with connection.schema_editor() as editor:
    editor.add_field(Book, signed)
signed.contribute_to_class(Book, "signed")
ddb(f"undo {deletion['revision']} --yes")
assert Book.objects.get(id=old.id, signed=False).published == old.published

deletion = json.loads(ddb(f"delete library_book {old.id} --yes -o json"))
lent = models.BooleanField(default=False)
lent.set_attributes_from_name("lent")
with connection.schema_editor() as editor:
    editor.add_field(Book, lent)
undo = subprocess.run([sys.argv[1], "undo", str(deletion["revision"]), "--yes"], capture_output=True, text=True)
assert undo.returncode == 5 and 'column "lent"' in undo.stderr, undo.stderr
