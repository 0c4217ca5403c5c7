"""The tests that Optuna ships for storages."""

import os

import pytest
from optuna.storages import RDBStorage
from optuna.testing.pytest_storages import StorageTestCase
from sqlalchemy import MetaData


@pytest.fixture(scope="module")
def tables():
    """The tables to empty after each test, children first."""
    metadata = MetaData()
    metadata.reflect(RDBStorage(os.environ["DATABASE_URL"]).engine)
    return [table for table in reversed(metadata.sorted_tables) if "version" not in table.name]


class TestDdb(StorageTestCase):
    @pytest.fixture
    def storage(self, tables):
        storage = RDBStorage(os.environ["DATABASE_URL"])
        yield storage
        storage.remove_session()
        with storage.engine.begin() as connection:
            for table in tables:
                connection.execute(table.delete())
        storage.engine.dispose()
