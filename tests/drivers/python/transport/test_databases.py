"""Addresses that name a database. `BLOG_TOKEN` has rights only in `blog`, and in `missing`, which does not exist."""

import os
from urllib.parse import urlsplit

import pytest
from ddb_backends import dbapi
from ddb_backends.django.client import DatabaseClient

NODES = [f"https://{urlsplit(url).netloc}" for url in os.environ["DATABASE_URL"].split(",")]


@pytest.fixture
def connect_writer(connect):
    return lambda *addresses: connect(url=",".join(addresses), auth_token=os.environ["BLOG_TOKEN"])


@pytest.mark.parametrize("ending", ["", "/", "//", "/level/leader/"])
def test_path_selects_the_database(connect_writer, stored, ending):
    blog = connect_writer(*(f"{node}/db/blog{ending}" for node in NODES))
    blog.executescript("DROP TABLE IF EXISTS items; CREATE TABLE items (n INTEGER); INSERT INTO items VALUES (7)")
    assert (blog.execute("SELECT n FROM items").fetchall(), stored()) == ([(7,)], [])


def test_next_node_gets_the_same_database(connect_writer, dead):
    blog = connect_writer(f"{dead.replace('http:', 'https:')}/db/blog/", f"{NODES[1]}/db/blog")
    blog.execute("CREATE TABLE posts (title TEXT)")
    assert connect_writer(f"{NODES[2]}/db/blog/").execute("SELECT count(*) FROM posts").fetchall() == [(0,)]


def test_error_names_a_missing_database(connect_writer):
    with pytest.raises(dbapi.OperationalError, match='database "missing" does not exist'):
        connect_writer(*(f"{node}/db/missing/" for node in NODES)).execute("SELECT 1")


def test_forgotten_name_fails(connect_writer):
    with pytest.raises(dbapi.OperationalError, match="schema"):
        connect_writer(NODES[0]).execute("CREATE TABLE posts (title TEXT)")


@pytest.mark.parametrize("paths", [("/db/blog/", "/db/shop/"), ("/db/blog/", ""), ("/", "/db/default/")])
def test_addresses_must_agree(connect_writer, paths):
    with pytest.raises(ValueError, match="same database"):
        connect_writer(NODES[0] + paths[0], NODES[1] + paths[1])


@pytest.mark.parametrize(("path", "database"), [("", "default"), ("/db/blog/", "blog")])
def test_dbshell_does_not_inherit_a_database(path, database):
    settings = {"NAME": NODES[0] + path, "PASSWORD": "", "OPTIONS": {}}
    assert DatabaseClient.settings_to_cmd_args_env(settings, [])[1] == {"DDB_DATABASE": database}
