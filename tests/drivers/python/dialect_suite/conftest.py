"""Loads SQLAlchemy's pytest plugin, with SQLite's provisioning except for its attached database."""

import sqlalchemy.dialects.sqlite.provision  # noqa: F401
from sqlalchemy.dialects import registry
from sqlalchemy.testing.plugin.pytestplugin import *  # noqa: F403
from sqlalchemy.testing.provision import generate_driver_url, post_configure_engine

del post_configure_engine.fns["sqlite"]
# It would take the path of a database for the name of a file, and change it.
del generate_driver_url.fns["sqlite"]
# The suite finds a dialect only by its URL.
registry.register("sqlite.ddb_async", "ddb_backends.sqlalchemy_async", "AsyncDdbDialect")
