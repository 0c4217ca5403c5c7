"""Bulk jobs on ddb, SQLite and PostgreSQL."""
