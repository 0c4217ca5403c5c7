import os
import socket
from functools import partial

import pytest
from ddb_backends import dbapi, pool
from relay import Relay

URL = os.environ["DATABASE_URL"]


@pytest.fixture
def connect():
    """Connects with a timeout that a busy machine does not reach."""
    pool.shared_pool.cache_clear()
    options = {"auth_token": os.environ["DDB_TOKEN"], "ca_file": os.environ["CA_FILE"], "node_timeout": 600}
    return partial(dbapi.connect, url=URL, autocommit=True, **options)


@pytest.fixture
def stored(connect):
    """Creates the table `items`, and returns a function that lists its committed values."""
    db = connect()
    db.executescript("DROP TABLE IF EXISTS items; CREATE TABLE items (n INTEGER)")
    return lambda: [n for (n,) in db.execute("SELECT n FROM items ORDER BY n")]


def serve(node):
    with Relay(URL.split(",")[node]) as relay:
        yield relay
        relay.shutdown()
        relay.close_connections()


@pytest.fixture
def first():
    yield from serve(0)


@pytest.fixture
def second():
    yield from serve(1)


@pytest.fixture
def db(connect, first, second):
    return connect(url=f"{first.url}, {second.url}/")


@pytest.fixture
def dead():
    """The URL of a port that refuses connections."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"http://127.0.0.1:{reserved.getsockname()[1]}"


@pytest.fixture
def frozen():
    """The URL of a port where only the kernel answers."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield f"http://127.0.0.1:{listener.getsockname()[1]}"
