"""Alembic's environment as docs/python.md has it, with the shop's tables after the CHANGES of a test."""

import os

import sqlalchemy as sa
from alembic import context

changes = os.environ["CHANGES"].split(",")
metadata = sa.MetaData(naming_convention={kind: kind + "_%(table_name)s_%(column_0_name)s" for kind in ("ix", "fk")})


def table(name: str, *columns: sa.Column) -> sa.Table:
    return sa.Table(f"shop_{name}", metadata, sa.Column("id", sa.Integer, primary_key=True), *columns)


def key(parent: str) -> sa.Column:
    return sa.Column(f"{parent}_id", sa.ForeignKey(f"shop_{parent}.id"), index=True)


table("author", sa.Column("name", sa.Text, nullable="rebuild" not in changes, index=True))
title_type = sa.Integer if "changed type" in changes else sa.Text
title = sa.Column("title", title_type, nullable="rebuild" not in changes, index="new index" in changes)
book = table("book", *([] if "dropped column" in changes else [title]), key("author"))
if "added column" in changes:
    book.append_column(sa.Column("stock", sa.Integer, nullable=False, server_default="0"))
if "new model" in changes and "drop" not in changes:
    table("review", key("book"))
if "new foreign key" in changes:
    table("publisher", sa.Column("name", sa.Text, index=True))
    book.append_column(key("publisher"))
if "unlinked model" in changes:
    table("tag", sa.Column("name", sa.Text, index=True))
if "late link" in changes:
    book.append_column(key("tag"))

url = os.environ["DATABASE_URL"].replace("file:", "sqlite:///").replace("http:", "sqlite+ddb:")
with sa.create_engine(url).begin() as connection:
    connection.exec_driver_sql("BEGIN IMMEDIATE")
    context.configure(connection=connection, target_metadata=metadata, render_as_batch=True)
    context.run_migrations()
