"""The application's later writes in undo.mjs."""

import django

django.setup()
from shop.models import Author, Book  # noqa: E402

author = Author.objects.create(name="Cy")
Author.objects.filter(id=2).update(name="Bob")
Book.objects.create(author=author, **({"title": "2666"} if hasattr(Book, "title") else {}))
book = Book.objects.get(id=2)
book.author = author
book.save()
Book.objects.get(id=3).delete()
