"""Writes, changes and joins tables with pandas, and prints what it reads back.

Usage: python pandas_sales.py URL [begin] [resume]
"""

import sys
from datetime import date, time

import pandas as pd
import sqlalchemy as sa

engine = sa.create_engine(sys.argv[1])


def show(frame):
    print(frame.dtypes, frame.to_csv())


def execute(sql):
    with engine.begin() as connection:
        connection.exec_driver_sql(sql)


sales = pd.DataFrame(
    {
        "id": [7, 7, 8],
        "price (€)": [1.5, None, 3.0],
        "2025 units": pd.array([1, None, 3], dtype="Int64"),
        "% off?": [True, False, True],
        "zip.code": ["01067", "", None],
        "at": pd.to_datetime(["2025-01-01 10:00:00.000001", None, "1960-03-01 00:00:00.000000"]),
        "day": [date(2025, 1, 1)] * 3,
        "time": [time(8, 30)] * 3,
    }
)


def begin():
    execute("CREATE TABLE shops (id INTEGER PRIMARY KEY, city TEXT NOT NULL)")
    pd.DataFrame({"id": [1, 2], "city": ["Köln", "Oslo"]}).to_sql("shops", engine, if_exists="append", index=False)
    sales.to_sql("sales", engine)


def resume():
    show(pd.read_sql_table("sales", engine, index_col="index"))

    execute("ALTER TABLE sales ADD COLUMN shop_id INTEGER REFERENCES shops (id)")
    more = pd.concat([sales] * 400).set_axis(range(3, 1203)).assign(shop_id=[1, 2] * 600)
    print(more.to_sql("sales", engine, if_exists="append", method="multi", chunksize=500))
    report = sa.text("""
        SELECT city, count(*), sum("price (€)"), max(at) AS latest FROM sales LEFT JOIN shops ON shops.id = shop_id
        WHERE at > :since GROUP BY city ORDER BY city
    """)
    show(pd.read_sql(report, engine, params={"since": "2000-01-01"}, parse_dates=["latest"]))
    with engine.connect() as connection:
        print([len(chunk) for chunk in pd.read_sql("SELECT * FROM sales", connection, chunksize=500)])

    pd.DataFrame({"n": range(12_000)}).to_sql("numbers", engine, method="multi", chunksize=2000)
    show(pd.read_sql("SELECT count(*), sum(n) FROM numbers", engine))

    for if_exists in "delete_rows", "replace":
        sales[["id", "at"]].to_sql("sales", engine, if_exists=if_exists)
        show(pd.read_sql("sales", engine, index_col="index"))


for stage in sys.argv[2:]:
    {"begin": begin, "resume": resume}[stage]()
