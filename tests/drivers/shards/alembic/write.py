"""The application's later writes in undo.mjs."""

import os

import sqlalchemy as sa

with sa.create_engine(os.environ["DATABASE_URL"].replace("http:", "sqlite+ddb:")).connect() as connection:
    metadata = sa.MetaData()
    metadata.reflect(connection)
    author = metadata.tables["shop_writer" if "renamed table" in os.environ["CHANGES"] else "shop_author"]
    book = metadata.tables["shop_book"]
    [author_id] = connection.execute(author.insert().values(name="Cy")).inserted_primary_key
    connection.execute(author.update().where(author.c.id == 2).values(name="Bob"))
    title = {name: "2666" for name in ("title", "heading") if name in book.c}
    connection.execute(book.insert().values(author_id=author_id, **title))
    connection.execute(book.update().where(book.c.id == 2).values(author_id=author_id))
    connection.commit()
    # In one revision with the insert, this could be a changed id, for which an undo is refused.
    connection.execute(book.delete().where(book.c.id == 3))
    connection.commit()
