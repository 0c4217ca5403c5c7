"""The compliance suite that SQLAlchemy ships for dialects."""

from sqlalchemy.testing.suite import *  # noqa: F403
