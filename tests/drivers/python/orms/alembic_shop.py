"""Migrates a shop with Alembic's autogenerate, up and down with rows present, and prints what it finds.

Usage: python alembic_shop.py URL [begin] [resume]
"""

import shutil
import sys
from argparse import Namespace
from datetime import date, datetime
from decimal import Decimal
from pathlib import Path
from uuid import UUID

import sqlalchemy as sa
from alembic import command
from alembic.config import Config
from sqlalchemy.dialects.sqlite import insert
from sqlalchemy.ext.automap import automap_base
from sqlalchemy.orm import Session, joinedload

ENV = """
from alembic import context

with context.config.attributes["engine"].connect() as connection:
    metadata = context.config.attributes["metadata"]
    context.configure(connection, target_metadata=metadata, render_as_batch=True, compare_server_default=True)
    with context.begin_transaction():
        context.run_migrations()
"""
TEMPLATE = """
import sqlalchemy as sa
from alembic import op
${imports or ""}
revision, down_revision = ${repr((up_revision, down_revision))}
def upgrade():
    ${upgrades}
def downgrade():
    ${downgrades}
"""
NAMING = {kind: kind + "_%(table_name)s_%(column_0_name)s" for kind in ("ix", "uq", "fk")}

engine = sa.create_engine(sys.argv[1], poolclass=sa.NullPool)
directory = Path("migrations")
config = Config(attributes={"engine": engine}, cmd_opts=Namespace(quiet=True))
config.set_main_option("script_location", str(directory))


def schema(*, changed):
    metadata = sa.MetaData(naming_convention=NAMING)
    customers = sa.Table(
        "customers",
        metadata,
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("name", sa.String(80 if changed else 40), nullable=not changed, unique=changed),
        sa.Column("born", sa.Date),
        sa.Column("profile", sa.JSON),
    )
    orders = sa.Table(
        "orders",
        metadata,
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("customer_id", sa.ForeignKey("customers.id", ondelete="CASCADE"), nullable=False, index=True),
        sa.Column("total", sa.Numeric(10, 2)),
        sa.CheckConstraint("total >= 0", name="ck_total"),
        sa.Column("placed", sa.DateTime, server_default=sa.func.now(), index=changed),
        sa.Column("quantity", sa.Integer if changed else sa.String(10)),
    )
    sa.Table(
        "parcels",
        metadata,
        sa.Column("order_id", sa.ForeignKey("orders.id", ondelete="CASCADE"), primary_key=True),
        sa.Column("id", sa.Uuid, primary_key=True),
    )
    if changed:
        customers.append_column(sa.Column("referrer_id", sa.ForeignKey("customers.id", ondelete="SET NULL")))
        orders.append_column(sa.Column("paid", sa.Boolean, nullable=False, server_default=sa.false()))
    else:
        customers.append_column(sa.Column("fax", sa.Text))
    return metadata


def migrate(metadata, revision):
    config.attributes["metadata"] = metadata
    command.revision(config, autogenerate=True, rev_id=revision)
    command.upgrade(config, "head")
    command.check(config)


def fill(tables):
    with engine.begin() as connection:
        for number, name in enumerate(["Ada", "Björn", "007"], 1):
            profile = {"z": [number, None], "a": name}
            connection.execute(
                tables["customers"].insert().values(name=name, born=date(1960, number, 2), profile=profile)
            )
        for number in range(1, 7):
            order = {"customer_id": number % 3 + 1, "total": Decimal("9.25") * number, "quantity": str(number)}
            result = connection.execute(
                tables["orders"].insert().values(placed=datetime(2025, number, 1, 8, 0, 0, 5), **order)
            )
            connection.execute(
                tables["parcels"].insert().values(order_id=result.inserted_primary_key.id, id=UUID(int=1))
            )


def show():
    metadata = sa.MetaData()
    metadata.reflect(engine)
    with engine.connect() as connection:
        for table in metadata.sorted_tables:
            print(sorted(line.strip("\t, ") for line in str(sa.schema.CreateTable(table).compile(engine)).splitlines()))
            print(sorted(index.name for index in table.indexes))
            print(connection.execute(table.select().order_by(*table.primary_key)).all())


def query():
    base = automap_base()
    base.prepare(autoload_with=engine)
    Customer, Order = base.classes.customers, base.classes.orders
    with Session(engine) as session, session.begin():
        session.execute(sa.text("PRAGMA foreign_keys = ON"))
        session.add(
            Customer(name="Dee", referrer_id=1, orders_collection=[Order(total=1, placed=datetime(2026, 1, 1))])
        )
        for invalid in Customer(name="Ada"), Customer(), Order(customer_id=99), Order(customer_id=1, total=-1):
            try:
                with session.begin_nested():
                    session.add(invalid)
            except (sa.exc.IntegrityError, ValueError) as error:
                assert "constraint failed" in str(error), error
            else:
                raise AssertionError(f"stored {vars(invalid)}")
        session.execute(insert(Customer).values(name="007").on_conflict_do_update(["name"], set_={"born": None}))
        totals = sa.select(Customer.name, sa.func.sum(Order.total)).join(Order).group_by(Customer.name)
        print(session.execute(totals.where(Order.placed > datetime(2025, 2, 15)).order_by(Customer.name)).all())
        print(session.scalars(sa.select(Customer.name).where(Customer.profile["z"][0].as_integer() == 2)).all())
        latest = sa.select(Order).options(joinedload(Order.customers)).order_by(Order.placed.desc()).limit(3)
        print([(order.customers.name, order.paid) for order in session.scalars(latest)])
        session.execute(sa.delete(Customer).where(Customer.name == "Ada"))


def begin():
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir()
    (directory / "env.py").write_text(ENV)
    (directory / "script.py.mako").write_text(TEMPLATE)
    first = schema(changed=False)
    migrate(first, "first")
    fill(first.tables)


def resume():
    # Each database generates this revision from its own catalog.
    (directory / "versions/second_.py").unlink(missing_ok=True)
    migrate(schema(changed=True), "second")
    show()
    query()
    show()
    command.downgrade(config, "first")
    show()
    command.downgrade(config, "base")
    assert sa.inspect(engine).get_table_names() == ["alembic_version"]


for stage in sys.argv[2:]:
    {"begin": begin, "resume": resume}[stage]()
