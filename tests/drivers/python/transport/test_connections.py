"""Connection reuse, certificates and proxies."""

import os
import select
import shutil
import ssl
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from unittest import mock

import pytest
from ddb_backends import dbapi, pool


def echo(db, value=1):
    assert db.execute("SELECT ?", [value]).fetchall() == [(value,)]


def test_one_socket_serves_successive_connections(connect, first):
    for _ in range(5):
        with closing(connect(url=first.url)) as db:
            echo(db)
    assert (len(first.sockets), len(first.posts)) == (1, 5)


def test_threads_get_their_own_answers(connect):
    with ThreadPoolExecutor(8) as threads:
        list(threads.map(lambda n: echo(connect(), n), range(200)))


def test_large_values(connect):
    echo(connect(), "é" * 300_000)


@pytest.mark.filterwarnings("ignore:.*fork")
def test_forked_process_has_its_own_sockets(connect, db, first):
    connections = db, connect()
    list(map(echo, connections))
    if not (child := os.fork()):
        try:
            list(map(echo, connections))
            os._exit(0)
        finally:
            os._exit(1)
    assert os.waitpid(child, 0)[1] == 0
    list(map(echo, connections))
    assert len(first.sockets) == 2


def test_closed_idle_socket_is_replaced(db, first, monkeypatch):
    monkeypatch.setattr(pool, "PROBE_AFTER", 600)
    echo(db)
    first.close_connections()
    select.select([channel._http.sock for idle in db._session.pool._idle.values() for channel in idle], [], [])
    echo(db)
    assert len(first.posts) == 2


def test_idle_socket_that_closes_on_use_is_replaced(db, first, monkeypatch):
    monkeypatch.setattr(pool, "PROBE_AFTER", 0)
    echo(db)
    first.stale += first.sockets
    echo(db)
    assert len(first.posts) == 2


def test_certificates_are_loaded_once_for_each_version_of_the_file(connect, tmp_path):
    path = shutil.copy(os.environ["CA_FILE"], tmp_path)
    with mock.patch("ssl.create_default_context", wraps=ssl.create_default_context) as load:
        for modified in 1, 1, 2:
            os.utime(path, (modified, modified))
            pool.shared_pool.cache_clear()
            echo(connect(ca_file=path))
            assert load.call_count == modified


def test_certificate_must_be_trusted(connect, monkeypatch):
    with pytest.raises(dbapi.ConnectionLostError, match="certificate verify failed"):
        echo(connect(ca_file=None))
    monkeypatch.setenv("SSL_CERT_FILE", os.environ["CA_FILE"])
    echo(connect(ca_file=None))
    with pytest.raises(dbapi.ConnectionLostError, match=r"cannot read the certificates in .*missing"):
        echo(connect(ca_file="missing"))


def test_proxy_variables(connect, first, second, monkeypatch):
    monkeypatch.setenv("https_proxy", first.url)
    monkeypatch.setenv("http_proxy", second.url)
    echo(connect(url=first.node.geturl()))
    monkeypatch.setenv("DDB_INSECURE", "1")
    echo(connect(url="http://db1.invalid:8080"))
    # Loopback gets a token without TLS, so it is reached directly.
    echo(connect(url=first.url))
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    echo(connect())
    assert (len(first.sockets), len(first.posts), len(second.posts)) == (2, 1, 1)


@pytest.mark.parametrize("url", ["", "a:1", "http://a,", "http://a:x", "https://a,http://b", "http://u:secret@a"])
def test_invalid_address_is_refused(connect, url):
    with pytest.raises(ValueError, match="address") as error:
        connect(url=url)
    assert "secret" not in str(error.value)
