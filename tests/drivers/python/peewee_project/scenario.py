"""Indexes notes in each kind of FTS5 table, and prints what searches find. Uses DATABASE_URL, or else SQLite."""

import os

from ddb_backends import dbapi
from peewee import IntegerField, SqliteDatabase, TextField
from playhouse.migrate import SqliteMigrator, migrate
from playhouse.sqlite_ext import FTS5Model, SearchField


class DdbDatabase(SqliteDatabase):
    def _connect(self):
        return dbapi.connect(self.database, isolation_level=None)


db = DdbDatabase(url) if (url := os.getenv("DATABASE_URL")) else SqliteDatabase(":memory:")


class Note(db.Model):
    title = TextField()
    body = TextField(null=True)


class Ordinary(FTS5Model):
    title = SearchField()
    body = SearchField()

    class Meta:
        database = db
        options = {"tokenize": "porter unicode61", "prefix": [2, 3]}


class External(Ordinary):
    class Meta:
        options = {"content": Note, "content_rowid": Note.id}


class Contentless(Ordinary):
    class Meta:
        options = {"content": ""}


INDEXES = [Ordinary, External, Contentless]
NOTES = [
    ("Fox", "The quick brown fox jumps over the lazy dog"),
    ("Running", "A fox runs, and another fox follows"),
    ("Café", "Quick tea in Zürich"),
    ("Bread", "Flour, water and salt"),
    ("Soup", "Water and leeks"),
]


def search_all():
    for index in INDEXES:
        assert index.search("fox").count() == 2
        for query in ("fox", "run", "qui*", '"brown fox"', "cafe OR water", "missing"):
            for weights in (None, {"title": 5.0}):
                rows = index.search(query, weights, with_score=True)
                print(query, [(row.rowid, row.title, f"{row.score:.9g}") for row in rows])
        joined = Note.select().join(index, on=Note.id == index.rowid)
        print(list(joined.where(index.body.match("water")).order_by(index.bm25()).tuples()))
        marked = index.select(index.title.highlight("[", "]"), index.body.snippet("[", "]", max_tokens=4))
        print(list(marked.where(index.match("fox")).order_by(index.rank()).tuples()))


db.create_tables([Note, *INDEXES])
with db.atomic():
    for title, body in NOTES:
        note = Note.create(title=title, body=body)
        print(Ordinary.create(title=title, body=body).rowid)
        Contentless.insert(rowid=note.id, title=title, body=body).execute()
    External.rebuild()
search_all()

migrator = SqliteMigrator(db)
with db.atomic():
    migrate(migrator.add_column("note", "stars", IntegerField(default=0)), migrator.add_not_null("note", "body"))
db.create_tables(INDEXES)
print([column.name for column in db.get_columns("external")])
search_all()

with db.atomic():
    for model in (Note, Ordinary):
        model.update(body="Quick rolls").where(model.title == "Bread").execute()
    External.rebuild()
    with db.atomic() as savepoint:
        print(Ordinary.delete().where(Ordinary.match("fox")).execute())
        assert not Ordinary.search("fox").exists()
        savepoint.rollback()
for index in INDEXES:
    index.set_rank("bm25(10.0, 1.0)")
    index.optimize()
    index.integrity_check()
search_all()

db.drop_tables(INDEXES)
print(db.get_tables())
