"""SQLAlchemy and Django back ends for ddb. See docs/python.md."""
