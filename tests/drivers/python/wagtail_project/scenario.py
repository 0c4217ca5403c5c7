"""Migrates a new site, edits its pages, and prints what searches find."""

import django
from django.core.management import call_command
from django.db import connection, transaction
from django.test import Client
from django.test.utils import CaptureQueriesContext

django.setup()
from django.contrib.auth.models import User  # noqa: E402
from home.models import HomePage  # noqa: E402
from wagtail.models import Page  # noqa: E402
from wagtail.search.query import Phrase, PlainText  # noqa: E402

TITLES = ["The quick brown fox", "Fox", "A fox meets another fox", "Quick tea", "Café Zürich", "Foxglove", "Leeks"]


def find(results):
    """Wagtail silently falls back to LIKE if it cannot read its FTS5 table, so this checks the SQL too."""
    with CaptureQueriesContext(connection) as queries:
        count = results.count()
        titles = [page.title for page in results]
    assert any(" MATCH " in query["sql"] for query in queries), queries.captured_queries
    print(count, titles)
    return titles


def search_all():
    live = Page.objects.live()
    for query in ("fox", "quick fox", "cafe", "missing", "fox's e-mail", Phrase("brown fox")):
        find(live.search(query))
    find(live.search(PlainText("quick") & ~PlainText("tea")))
    find(live.search("tea fox", operator="or"))
    find(live.search("fox")[1:3])
    find(live.order_by("-title").search("fox", order_by_relevance=False))
    find(HomePage.objects.child_of(home).search("quick", fields=["title"]))
    for prefix in ("fo", "quick br", "Zür"):
        find(live.autocomplete(prefix))
    print([f"{page.score:.9g}" for page in live.search("fox").annotate_score("score")])


def visit(client, path, **query):
    response = client.get(path, query)
    assert response.status_code == 200, (path, response.status_code)
    assert TITLES[0] in response.text, path
    print(path, sorted((title for title in TITLES if title in response.text), key=response.text.index))


call_command("migrate", verbosity=0)
home = HomePage.objects.get()
pages = [home.add_child(instance=HomePage(title=title)) for title in TITLES]
assert find(Page.objects.search("quick fox")) == ["The quick brown fox"]
assert find(Page.objects.autocomplete("foxg")) == ["Foxglove"]
search_all()

editor = Client()
editor.force_login(User.objects.create_superuser("editor"))
visit(Client(), "/search/", query="fox")
visit(editor, "/admin/pages/search/", q="qui")
visit(editor, "/admin/choose-page/search/", q="fo")

with transaction.atomic():
    Page.objects.get(title="Foxglove").delete()
    assert not find(Page.objects.autocomplete("foxg"))
    transaction.set_rollback(True)

pages[0].title = "The slow badger"
pages[0].save_revision().publish()
pages[1].delete()
pages[3].unpublish()
assert find(Page.objects.search("badger")) == ["The slow badger"]
search_all()

call_command("update_index", verbosity=0)
search_all()
