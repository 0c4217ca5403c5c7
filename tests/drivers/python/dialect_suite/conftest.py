"""Loads SQLAlchemy's pytest plugin, with SQLite's provisioning except for its attached database."""

import sqlalchemy.dialects.sqlite.provision  # noqa: F401
from sqlalchemy.testing.plugin.pytestplugin import *  # noqa: F403
from sqlalchemy.testing.provision import post_configure_engine

del post_configure_engine.fns["sqlite"]
