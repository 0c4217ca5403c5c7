"""Runs bulk jobs by turns on ddb, SQLite and PostgreSQL, checks that their rows agree, and prints what they cost.

A job's CPU time and bytes written are those of all server processes, up to the end of the checkpoint that puts its rows
into the data files. For an import and a restore, they include the command. Work that a system leaves for much later is
not counted: PostgreSQL's vacuum, and the trimming of ddb's history. Peak memory is that of ddb's largest node.

It needs Linux, sqlite3, and PostgreSQL's programs, whose folder POSTGRES_BIN can name. All servers listen on loopback,
and keep their data in a temporary folder. Exits with 1 if a job fails or the rows differ.
"""

import argparse
import os
import sqlite3
import sys
import tempfile
import time
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path

from .. import command
from ..engines import QueryError
from .ddb import Ddb
from .jobs import Job, contents, create_tables, make_jobs
from .postgres import Postgres, find_programs
from .report import Cost, print_report
from .sqlite import Sqlite
from .system import System, run

PEERS = ("sqlite", "postgres")
MIN_ROWS = 4


def peers(text: str) -> list[str]:
    names = [] if text == "none" else text.split(",")
    if not set(names) <= set(PEERS):
        raise argparse.ArgumentTypeError("must be sqlite, postgres, both with a comma, or none")
    return names


def start_systems(args: argparse.Namespace, folder: Path, cleanup: ExitStack) -> dict[str, System]:
    servers = 3 if args.replicated else 1
    systems: dict[str, System] = {"ddb": Ddb(args.ddb, folder / "ddb", servers, cleanup)}
    if args.before:
        systems["before"] = Ddb(args.before, folder / "before", servers, cleanup)
    if "sqlite" in args.peers:
        systems["SQLite"] = Sqlite(folder, cleanup)
    if "postgres" in args.peers:
        systems["PostgreSQL"] = Postgres(find_programs(), folder, servers, cleanup)
    return systems


def measure(system: System, job: Job) -> Cost:
    if job.setup:
        job.setup(system)
        system.checkpoint()
    system.prepare()
    before = system.usage()
    began = time.monotonic()
    job.work(system)
    wall_seconds = time.monotonic() - began
    system.checkpoint()
    usage = system.usage() - before
    cost = Cost(usage.cpu_seconds, usage.written_bytes, system.peak_bytes, wall_seconds)
    system.prepare()
    return cost


def compare_rows(systems: dict[str, System], job: Job) -> None:
    results = {name: contents(system, job.table) for name, system in systems.items()}
    if differing := [name for name, rows in results.items() if rows != results["ddb"]]:
        raise QueryError(f"after {job.name}, the rows of ddb differ from those of {' and '.join(differing)}")


def main() -> None:
    parser = command.parser("bulk", __doc__)
    add = parser.add_argument
    add("--before", type=command.program, metavar="PROGRAM", help="another build of ddb, as a further peer")
    add("--peers", type=peers, default=PEERS, metavar="NAMES", help="sqlite,postgres (the default), one, or none")
    add("--rows", type=command.count, default=100_000, help="the rows of the table (default: %(default)s)")
    add("--turns", type=command.count, default=3, help="each has new servers (default: %(default)s)")
    add("--replicated", action="store_true", help="three nodes, and PostgreSQL with two standbys")
    args = parser.parse_args()
    if args.rows < MIN_ROWS:
        parser.error(f"argument --rows: must be at least {MIN_ROWS}")
    if "sqlite" in args.peers:
        print(f"SQLite {sqlite3.sqlite_version}")
    if "postgres" in args.peers:
        print(run(find_programs() / "postgres", "--version").strip())
    os.environ["no_proxy"] = "127.0.0.1"
    costs: dict[str, dict[str, list[Cost]]] = defaultdict(lambda: defaultdict(list))
    for turn in range(args.turns):
        with ExitStack() as cleanup:
            folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="bulk-")))
            # No program may read the caller's settings.
            os.environ.update(HOME=str(folder), XDG_CONFIG_HOME=str(folder))
            jobs = make_jobs(args.rows, folder)
            systems = start_systems(args, folder, cleanup)
            for system in systems.values():
                create_tables(system)
            for job in jobs:
                for name in reversed(systems) if turn % 2 else systems:
                    costs[name][job.name].append(measure(systems[name], job))
                seconds = ", ".join(f"{name} {costs[name][job.name][-1].cpu_seconds:.2f} s" for name in systems)
                print(f"{job.name}: {seconds}", file=sys.stderr)
                compare_rows(systems, job)
    print_report(costs, {job.name: job.rows for job in jobs})


if __name__ == "__main__":
    command.run(main)
