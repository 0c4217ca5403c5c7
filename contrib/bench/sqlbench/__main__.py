"""Compares the CPU time of SQL queries on one ddb node with SQLite's, by turns. Needs Linux and Python 3.10.

parts:
  app     queries of ORMs and reports, on a generated forum
  pages   a page by an index, on ten times --rows against --rows
  tpch    the 22 queries of TPC-H
  scans   scans after DROP COLUMN, and pages by OFFSET
  hashed  a join of hashed tables of up to 20,000 rows, with an added index against without

The first three also run through a driver, in a transaction against outside, and beside the program of --before.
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

from . import command, generate, hashed, scans
from .compare import compare
from .driver import Driver, Transaction
from .engines import QueryError, open_engines
from .measure import measure
from .report import Report
from .workload import Dataset, Query, read_queries

PARTS = ["app", "pages", "tpch", "scans", "hashed"]


@dataclass(frozen=True)
class Suite:
    datasets: list[Dataset]
    queries: list[Query]
    targets: dict[str, float]


def parse_args() -> argparse.Namespace:
    parser = command.parser("queries", __doc__)
    add = parser.add_argument
    add("parts", nargs="*", default=PARTS, metavar="part", help="see above (default: all)")
    add("--only", default="", metavar="REGEX", help="run only the matching queries of app, pages and tpch")
    add("--before", type=command.program, metavar="DDB", help="an earlier program to compare with")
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
            [generate.events(args.rows), generate.events(10 * args.rows)], read_queries("pages.sql"), {"worst": 1.5}
        )
    if "tpch" in args.parts:
        try:
            from . import tpch

            queries = tpch.queries()
        except ImportError as error:
            sys.exit(f"not run: TPC-H ({error})")
        for scale in args.scale:
            yield Suite([tpch.dataset(scale)], queries, {"median": 2.5, "worst": 10})


def run_suite(suite: Suite, queries: list[Query], args: argparse.Namespace, data_dir: Path) -> bool:
    """Returns whether no query has failed."""
    report = Report([dataset.name for dataset in suite.datasets], suite.targets)
    with ExitStack() as stack:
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
        node, _ = pairs[0]
        inside = [((Transaction(node), query), (Driver(node), query)) for query in queries]
        succeeded = compare(("in a transaction", "inside", "outside"), inside, 1.5, args.rounds)
        if args.before:
            engines = open_engines(suite.datasets[0], args.before, data_dir / "before", args.timeout, args.exact)
            before, _ = stack.enter_context(engines)
            beside = [((node, query), (before, query)) for query in queries]
            succeeded &= compare(("beside the earlier program", "now", "before"), beside, 1.25, args.rounds)
    return succeeded and not report.failures


def run_parts(args: argparse.Namespace, data_dir: Path) -> Iterator[bool]:
    for suite in suites(args):
        if queries := [query for query in suite.queries if args.only.search(query.name)]:
            yield run_suite(suite, queries, args, data_dir)
    if args.only.pattern:
        return
    if "scans" in args.parts:
        print(f"\n== scans-{args.rows}")
        with open_engines(scans.dataset(args.rows), args.ddb, data_dir, args.timeout, args.exact) as engines:
            yield scans.run(*engines, args.rows, args.rounds)
    if "hashed" in args.parts:
        rows = min(args.rows, 20_000)
        print(f"\n== hashed-{rows}")
        yield hashed.run(args.ddb, rows, args.timeout, args.rounds)


def main() -> int:
    args = parse_args()
    print(f"Median CPU milliseconds per query; SQLite {sqlite3.sqlite_version}")
    with tempfile.TemporaryDirectory() as temporary:
        successes = list(run_parts(args, args.data_dir or Path(temporary)))
    if not successes:
        sys.exit(f"no query matches '{args.only.pattern}'")
    return int(not all(successes))


if __name__ == "__main__":
    command.run(main)
