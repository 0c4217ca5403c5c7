"""The tests that Optuna ships for storages."""

import os

import pytest
from optuna.storages import RDBStorage
from optuna.testing.pytest_storages import StorageTestCase
from sqlalchemy import MetaData


@pytest.fixture(scope="module")
def tables():
    metadata = MetaData()
    metadata.reflect(RDBStorage(os.environ["DATABASE_URL"]).engine)
    return metadata


class TestDdb(StorageTestCase):
    @pytest.fixture
    def storage(self, tables):
        storage = RDBStorage(os.environ["DATABASE_URL"])
        yield storage
        storage.remove_session()
        tables.drop_all(storage.engine)
        storage.engine.dispose()
