"""Builds a site, edits it through the admin, and prints what visitors see."""

import django
from django.apps import apps
from django.core.management import call_command
from django.test import Client
from django.urls import reverse

django.setup()
from cms import api  # noqa: E402

call_command("createcachetable")
call_command("migrate")
user = apps.get_model("auth.User").objects.create_superuser("editor", password="secret")
versions = apps.get_model("djangocms_versioning.Version").objects
editor = Client()


def admin(view, *args, post=None, status=200, **query):
    url = reverse(f"admin:{view}", args=args)
    response = editor.get(url, query) if post is None else editor.post(url, post)
    assert response.status_code == status, (url, response.status_code, response.text)


def visit(path, status=200):
    response = Client().get(path)
    assert response.status_code == status, (path, response.status_code)
    print(path, *response.text.split())
    return response.text


def change_version(action):
    admin(f"djangocms_versioning_pagecontentversion_{action}", versions.latest("id").id, post={}, status=302)


def add_text(body, position="last-child"):
    placeholder = versions.latest("id").content.rescan_placeholders()["body"]
    return api.add_plugin(placeholder, "TextPlugin", "en", position, body=f"<p>{body}</p>")


def create_page(title, parent=None):
    page = api.create_page(title, "page.html", "en", parent=parent, created_by=user, in_navigation=True)
    add_text(f"About {title} ✓")
    change_version("publish")
    return page


admin("login", post={"username": "editor", "password": "secret"}, status=302)
news, shop = create_page("News"), create_page("Shop")
tea = create_page("Tea", shop)
assert "About Tea ✓" in visit("/shop/tea/")

change_version("edit_redirect")
mistake = add_text("Mistake")
add_text("Sold out", "first-child")
mistake.placeholder.delete_plugin(mistake)
draft = versions.latest("id")
admin("cms_placeholder_render_object_edit", draft.content_type_id, draft.object_id)
assert "Sold out" not in visit("/shop/tea/")
change_version("publish")
assert "Sold out" in visit("/shop/tea/")

admin("cms_page_move_page", shop.id, post={"target": news.id, "position": 0})
visit("/news/shop/tea/")
change_version("unpublish")
visit("/news/shop/tea/", 404)
admin("cms_page_copy_page", shop.id, post={"position": 1, "source_site": 1})
admin("cms_pagecontent_changelist", q="tea")
admin("cms_pagecontent_get_tree")
admin("djangocms_versioning_pagecontentversion_changelist", page=tea.id)
admin("auth_user_changelist", q="edit")
admin("cms_page_delete", tea.id, post={"post": "yes"}, status=302)
visit("/news/")

print(list(versions.order_by("id").values_list("id", "number", "state")))
print(list(apps.get_model("cms.Page").objects.order_by("path").values_list("id", "path", "parent")))
for model in apps.get_models():
    if not model._meta.proxy and model._meta.managed:
        print(model._meta.label, model._base_manager.count())
