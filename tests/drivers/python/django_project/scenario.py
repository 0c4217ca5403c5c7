"""Migrates a library forwards and backwards with rows present, and prints what its queries find.

Usage: python scenario.py [begin] [resume]
"""

import sys
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from uuid import UUID

import django
from django.apps import apps
from django.core.management import call_command
from django.core.management.color import no_style
from django.db import IntegrityError, connection, transaction
from django.db.migrations.loader import MigrationLoader
from django.db.models import Avg, Count, Exists, F, Max, OuterRef, Sum, Value, Window, functions

django.setup()
Author, Book, Copy, Loan = (apps.get_model("library", name) for name in ("Author", "Book", "Copy", "Loan"))
books = Book.objects.order_by("id")
initial_state = MigrationLoader(None).project_state(("library", "0001_initial"))


def initial_model(name):
    return initial_state.apps.get_model("library", name).objects


def fill():
    writers = [initial_model("Writer").create(surname=name) for name in ("Ada", "Björn", "007")]
    tags = [initial_model("Tag").create(name=name) for name in ("new", "2025")]
    for number in range(6):
        book = initial_model("Book").create(
            title=f"{number}% Book",
            author=writers[number % 3],
            pages=str(number * 50) if number else None,
            price=Decimal("9.95") * number,
            published=datetime(2020 + number, 12, 31, 23, 30, 0, number, timezone.utc),
        )
        book.tags.set(tags[: number % 3])


def write():
    print(books.filter(tags="new").update(price=F("price") + Decimal("0.05"), details={"z": [1, None], "a": "é"}))
    books.bulk_update([Book(id=1, cover=b"\0\xff"), Book(id=2, cover=memoryview(b"1"))], ["cover"])
    authors = [Author(name="Dee", mentor_id=1), Author(name="007", mentor_id=2)]
    Author.objects.bulk_create(authors, update_conflicts=True, unique_fields=["name"], update_fields=["mentor"])
    print([author.id for author in authors])
    assert abs(authors[0].created - datetime.now(timezone.utc)) < timedelta(hours=1)
    Copy.objects.bulk_create([Copy(shelf=shelf, id=1) for shelf in (1, 2, 2)], ignore_conflicts=True)
    Loan.objects.create(id=UUID(int=1), book_id=2, day=date(1960, 1, 2), time=time(8, 30), period=timedelta(days=14))
    for invalid in {"price": -1}, {"title": "1% BOOK"}, {"author_id": 99}, {"pages": None}:
        try:
            with transaction.atomic():
                books.filter(id=1).update(**invalid)
        except IntegrityError as error:
            print(error)
    with transaction.atomic():
        print(Author.objects.get(name="Ada").delete())
        with transaction.atomic():
            books.delete()
            transaction.set_rollback(True)


def query():
    for rows in (
        books.values(),
        books.filter(initials="1% b").values("half"),
        Loan.objects.values(),
        Copy.objects.filter(pk=(2, 1)).values(),
        books.filter(published__year=2023, title__icontains="% b"),
        books.filter(details__z__0=1, details__has_key="a", price__gt=Decimal("10.5")).values("details__a"),
        books.values(rank=Window(functions.Rank(), partition_by="author", order_by="-price")),
        books.values(label=functions.Concat("author__name", Value(": "), "title"), root=functions.Sqrt("pages")),
        books.values(log=functions.Log(2, "id"), sign=functions.Sign("pages"), rest=functions.Mod("pages", 7)),
        Author.objects.values("name").annotate(Count("book"), Sum("book__price")).order_by("name"),
        Author.objects.filter(~Exists(books.filter(author=OuterRef("id")))).values("name", "mentor"),
        [sorted(tag.name for tag in book.tags.all()) for book in books.prefetch_related("tags")],
        books.aggregate(Avg("price"), Max("published")).items(),
        books.raw("SELECT * FROM library_book WHERE title LIKE '%%k' AND id = %(id)s", {"id": 2}),
    ):
        print(list(rows))
    print(connection.queries[-1]["sql"])


def begin():
    call_command("migrate", "library", "0001")
    fill()


def resume():
    call_command("migrate")
    call_command("makemigrations", check=True)
    call_command("inspectdb")
    write()
    query()
    call_command("dumpdata", "library", output="library.json", verbosity=0)
    print(sorted(connection.ops.sql_flush(no_style(), ["library_author"], allow_cascade=True)))
    call_command("flush", interactive=False)
    call_command("loaddata", "library.json")
    query()
    call_command("migrate", "library", "0001")
    print(list(initial_model("Book").order_by("id").values()))
    call_command("migrate", "library", "zero")
    print(connection.introspection.table_names())


for stage in sys.argv[1:]:
    {"begin": begin, "resume": resume}[stage]()
