"""Compares the CPU time of SQL queries on one ddb node with SQLite's, by turns. Needs Linux and Python 3.10.

parts:
  app    queries of ORMs and reports, on a generated forum
  pages  a page by an index, on ten times --rows against --rows
  tpch   the 22 queries of TPC-H

The ratio of app and tpch is ddb / (SQLite + empty), where empty is ddb's time for SELECT 1.
SQLite is Python's library with default settings, on a file with the same indexes, after ANALYZE.
Exits with 1 if a query fails or its rows differ. Timeouts and missed targets are only reported.
A query that times out counts with the CPU time it has used.

Add queries to app.sql. Delete any --data-dir after you change the schema or a generator.
"""

import argparse
import re
import sqlite3
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from . import command, generate
from .engines import QueryError, open_engines
from .measure import measure
from .report import Report
from .workload import Dataset, Query, read_queries

PARTS = ["app", "pages", "tpch"]


@dataclass(frozen=True)
class Suite:
    datasets: list[Dataset]
    queries: list[Query]
    targets: dict[str, float]


def parse_args() -> argparse.Namespace:
    parser = command.parser("queries", __doc__)
    add = parser.add_argument
    add("parts", nargs="*", default=PARTS, metavar="part", help="app, pages or tpch (default: all)")
    add("--only", default="", metavar="REGEX", help="run the queries whose names match")
    add("--exact", action="store_true", help="load exact tables instead of ddb's")
    add("--rows", type=int, default=100_000, help="rows of the main table (default: 100000)")
    add("--scale", type=float, action="append", help="scale of TPC-H; may be repeated (default: 0.01 and 0.1)")
    add("--rounds", type=int, default=5, help="samples per query; slow queries get fewer (default: 5)")
    add("--timeout", type=int, default=10, metavar="SECONDS", help="ddb's timeout per query (default: 10)")
    add("--data-dir", type=Path, metavar="DIR", help="keep the loaded data here, and reuse it in later runs")
    args = parser.parse_intermixed_args()
    args.scale = args.scale or [0.01, 0.1]
    for valid, message in [
        (set(args.parts) <= set(PARTS), f"a part must be one of {', '.join(PARTS)}"),
        (args.rows >= 1000, "--rows must be at least 1000"),
        (min(args.scale) >= 0.01, "--scale must be at least 0.01"),
        (args.rounds >= 1, "--rounds must be at least 1"),
        (1 <= args.timeout <= 60, "--timeout must be from 1 to 60"),
    ]:
        if not valid:
            parser.error(message)
    try:
        args.only = re.compile(args.only)
    except re.error as error:
        parser.error(f"invalid --only: {error}")
    return args


def suites(args: argparse.Namespace) -> Iterator[Suite]:
    if "app" in args.parts:
        yield Suite([generate.forum(args.rows)], read_queries("app.sql"), {"geometric mean": 1.5, "worst": 6})
    if "pages" in args.parts:
        yield Suite(
            [generate.events(args.rows), generate.events(10 * args.rows)], read_queries("pages.sql"), {"worst": 2}
        )
    if "tpch" in args.parts:
        try:
            from . import tpch

            queries = tpch.queries()
        except ImportError as error:
            sys.exit(f"not run: TPC-H ({error})")
        for scale in args.scale:
            yield Suite([tpch.dataset(scale)], queries, {"median": 2.5, "worst": 10})


def run_suite(suite: Suite, queries: list[Query], args: argparse.Namespace) -> Report:
    report = Report([dataset.name for dataset in suite.datasets], suite.targets)
    with ExitStack() as stack:
        data_dir = args.data_dir or Path(stack.enter_context(tempfile.TemporaryDirectory()))
        pairs = [
            stack.enter_context(open_engines(dataset, args.ddb, data_dir, args.timeout, args.exact))
            for dataset in suite.datasets
        ]
        for query in queries:
            try:
                report.add(query.name, measure(query, pairs, args.rounds))
            except QueryError as error:
                report.add_failure(query.name, str(error))
    report.print_summary()
    return report


def main() -> int:
    args = parse_args()
    print(f"Median CPU milliseconds per query; SQLite {sqlite3.sqlite_version}")
    reports = []
    for suite in suites(args):
        if queries := [query for query in suite.queries if args.only.search(query.name)]:
            reports.append(run_suite(suite, queries, args))
    if not reports:
        sys.exit(f"no query matches '{args.only.pattern}'")
    return int(any(report.failures for report in reports))


if __name__ == "__main__":
    command.run(main)
