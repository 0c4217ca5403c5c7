"""Rebuilds the table of items.sql in Alembic's batch mode, to add a check. Prints the seconds that this takes.

Usage: [DDB_TOKEN=TOKEN] python with_alembic.py http[s]://HOST:PORT[/db/NAME/]
"""

import os
import sys
import time
from urllib.parse import urlsplit

import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations

url = urlsplit(sys.argv[1])
login = f":{token}@" if (token := os.getenv("DDB_TOKEN")) else ""
engine = sa.create_engine(f"sqlite+ddb://{login}{url.netloc}{url.path}?secure={url.scheme == 'https'}")
start = time.monotonic()
with engine.begin() as connection:
    # Without BEGIN, the empty copy is committed first, and a failure leaves it behind.
    connection.exec_driver_sql("BEGIN IMMEDIATE")
    with Operations(MigrationContext.configure(connection)).batch_alter_table("items", recreate="always") as batch:
        batch.create_check_constraint("owner_not_negative", "owner >= 0")
print(f"{time.monotonic() - start:.2f}")
