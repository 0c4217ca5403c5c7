"""What the dialect adds to the driver."""

import asyncio
import os
from datetime import date
from unittest import mock

import pandas as pd
import pytest
import sqlalchemy as sa
from ddb_backends.channel import Channel
from sqlalchemy.ext.asyncio import create_async_engine

URL = os.environ["DATABASE_URL"]
items = sa.Table("items", sa.MetaData(), sa.Column("name", sa.Text, unique=True))


@pytest.fixture
def engine():
    engine = sa.create_engine(f"{URL}?timeout=0.1", connect_args={"check_same_thread": False})
    items.create(engine)
    yield engine
    items.drop(sa.create_engine(URL))


@pytest.mark.parametrize(
    "rest",
    [
        "/file.db",
        "secret@db1",
        ":secret@db1/shop",
        ":secret@db1/db/",
        ":secret@db1/db/shop/orders",
        ":secret@db1?ssl=true",
        "db1?secure=maybe",
        "db1?timeout=x",
        "db1?ca_file=a",
        "db1?database=a/b",
        "db1/db/shop/level/stale/",
        "db1/db/shop/?database=blog",
    ],
)
def test_invalid_url_is_refused(rest):
    with pytest.raises(sa.exc.ArgumentError) as error:
        sa.create_engine(f"sqlite+ddb://{rest}")
    assert "secret" not in str(error.value)


def test_foreign_keys_are_on(engine):
    with engine.connect() as connection:
        assert connection.exec_driver_sql("PRAGMA foreign_keys").scalar() == 1


def test_url_with_ipv6_address():
    url = sa.make_url("sqlite+ddb://:secret@[::1]:8080?secure=true&timeout=2")
    assert url.get_dialect()().create_connect_args(url) == (
        ["https://[::1]:8080"],
        {"auth_token": "secret", "foreign_keys": True, "timeout": 2},
    )


def test_url_with_the_database_as_an_option():
    url = sa.make_url("sqlite+ddb://db1:8080?database=shop&host=db2:8080")
    addresses, _ = url.get_dialect()().create_connect_args(url)
    assert addresses == ["http://db1:8080/db/shop/,http://db2:8080/db/shop/"]


def test_parameters_are_adapted(engine):
    with engine.connect() as connection:
        row = connection.exec_driver_sql("SELECT ?, ?", (date(2025, 1, 2), memoryview(b"\0\xff"))).one()
    assert row == ("2025-01-02", b"\0\xff")


def test_url_with_several_addresses():
    url = sa.make_url("sqlite+ddb://db1:1?host=db2:2&host=[::1]:3&secure=true&ca_file=/a.crt&node_timeout=9")
    assert url.get_dialect()().create_connect_args(url) == (
        ["https://db1:1,https://db2:2,https://[::1]:3"],
        {"auth_token": None, "foreign_keys": True, "ca_file": "/a.crt", "node_timeout": 9},
    )


@pytest.mark.parametrize("slashes", ["", "/", "//"])
def test_database_of_url_holds_for_each_host(slashes):
    hosts = "host=db2:2&host=[::1]:3/&host=db4:4/db/shop/&host=db5:5/level/leader"
    url = sa.make_url(f"sqlite+ddb://db1:1/db/shop{slashes}?{hosts}")
    (addresses,), _ = url.get_dialect()().create_connect_args(url)
    assert addresses.split(",") == [
        "http://db1:1/db/shop/",
        "http://db2:2/db/shop/",
        "http://[::1]:3/db/shop/",
        "http://db4:4/db/shop/",
        "http://db5:5/db/shop/level/leader",
    ]


@pytest.mark.parametrize("database", ["", "/db/shop"])
def test_level_of_url_holds_for_each_host(database):
    hosts = f"host=db2:2&host=db3:3{database}/&host=db4:4/level/leader/"
    url = sa.make_url(f"sqlite+ddb://db1:1{database}/level/leader/?{hosts}")
    (addresses,), _ = url.get_dialect()().create_connect_args(url)
    assert addresses.split(",") == [f"http://db{n}:{n}{database}/level/leader/" for n in range(1, 5)]


def test_query_at_the_level_leader():
    with sa.create_engine(f"{URL.rstrip('/')}/level/leader/").connect() as connection:
        assert connection.exec_driver_sql("SELECT 1").scalar() == 1


def test_text_for_an_integer_key_is_a_mismatch(engine):
    with engine.connect() as connection, pytest.raises(sa.exc.IntegrityError) as error:
        connection.exec_driver_sql(f"INSERT INTO {items.name} (rowid) VALUES ('x')")
    assert (error.value.orig.sqlite_errorname, error.value.orig.sqlite_errorcode) == ("SQLITE_MISMATCH", 20)


@pytest.mark.parametrize("path", ["", "/db/shop/"])
def test_host_with_another_database_is_refused(path):
    node = f"127.0.0.1:{sa.make_url(URL).port}"
    with pytest.raises(ValueError, match="same database"):
        sa.create_engine(f"sqlite+ddb://{node}{path}?host={node}/db/blog/").connect()


def test_regular_expressions(engine):
    with engine.connect() as connection:
        connection.execute(items.insert(), [{"name": "Ab"}, {"name": "ba"}, {"name": None}])
        assert connection.scalars(items.select().where(items.c.name.regexp_match("(?i)^a"))).all() == ["Ab"]


def test_python_functions_are_refused(engine):
    with engine.connect() as connection, pytest.raises(sa.exc.OperationalError, match="written in Python"):
        connection.execute(sa.select(sa.func.slugify("a")))


def test_function_of_a_connect_hook_fails_only_its_statements():
    engine = sa.create_engine(f"{URL}?defer_function_errors=true&check_same_thread=false")
    sa.event.listen(engine, "connect", lambda connection, _: connection.create_function("lower", 1, str.lower))
    with engine.connect() as connection:
        assert connection.scalar(sa.select(sa.func.upper("a"))) == "A"
        with pytest.raises(sa.exc.OperationalError, match="lower"):
            connection.execute(sa.select(sa.func.lower("Ä")))


def test_floor_returns_integers(engine):
    query = sa.select(*map(sa.func.floor, [1.5, -1.5, 2**62 + 1, 1e30, None]), sa.literal(7.5) // sa.literal(2.0))
    with engine.connect() as connection:
        assert repr(connection.execute(query).one()) == repr((1, -2, 2**62 + 1, 1e30, None, 3))


def test_to_sql_needs_few_requests():
    engine = sa.create_engine(URL)
    with mock.patch.object(Channel, "post", autospec=True, side_effect=Channel.post) as post:
        assert pd.DataFrame({"n": range(10_000)}).to_sql("numbers", engine) == 10_000
    assert post.call_count <= 25


def test_async_wait_for_the_lock_does_not_block_the_event_loop(engine):
    async def main():
        engine = create_async_engine(URL)
        async with engine.connect() as holder, engine.connect() as waiter:
            await holder.execute(items.insert().values(name="a"))
            waiting = asyncio.create_task(waiter.execute(items.insert().values(name="a")))
            for _ in range(20):
                await holder.execute(items.select())
            assert not waiting.done()
            await holder.commit()
            with pytest.raises(sa.exc.IntegrityError):
                await waiting
        await engine.dispose()

    asyncio.run(main())


def test_errors_have_codes(engine):
    with sa.create_engine(URL).connect() as holder, engine.connect() as waiter:
        holder.execute(items.insert().values(name="a"))
        with pytest.raises(sa.exc.IntegrityError) as error:
            holder.execute(items.insert().values(name="a"))
        assert error.value.orig.sqlite_errorname == "SQLITE_CONSTRAINT_UNIQUE"
        with pytest.raises(sa.exc.OperationalError) as error:
            waiter.exec_driver_sql("BEGIN IMMEDIATE")
        assert error.value.orig.sqlite_errorname == "SQLITE_BUSY"


@pytest.mark.parametrize("action", ["ABORT", "FAIL", "ROLLBACK"])
def test_raise_has_its_code_and_message(engine, action):
    with engine.connect() as connection:
        connection.exec_driver_sql(f"CREATE TRIGGER keep AFTER DELETE ON items BEGIN SELECT RAISE({action}, 'no'); END")
        connection.execute(items.insert().values(name="a"))
        with pytest.raises(sa.exc.IntegrityError) as error:
            connection.execute(items.delete())
        assert (error.value.orig.sqlite_errorname, str(error.value.orig)) == ("SQLITE_CONSTRAINT_TRIGGER", "no")
        connection.rollback()
        assert connection.execute(items.select()).all() == []


def test_commit_fails_after_a_lost_connection(engine):
    with sa.create_engine(URL).connect() as connection:
        connection.execute(items.insert().values(name="a"))
        with (
            mock.patch("ddb_backends.channel.Channel.post", side_effect=ConnectionResetError),
            pytest.raises(sa.exc.OperationalError),
        ):
            connection.execute(items.select())
        with pytest.raises(sa.exc.PendingRollbackError):
            connection.commit()
        connection.rollback()
        assert connection.execute(items.select()).all() == []
