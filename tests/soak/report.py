"""Prints the figures of a soak test, and fails if one exceeds its limit.

Usage: python report.py RESULTS STORE_MEMORY_MB
"""

import csv
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from statistics import median

WORKLOADS = ("bank", "optuna", "orders", "payload", "queue", "search", "site-bank")
MAX_STALL_SECONDS = 60
# Generous, and applied to the lower quartile, because the machine may have other work.
LATENCY_FACTOR = 4
EXTRA_FILES = 10
# The history has every new row. The tables, their indexes and the log store it again, in pages that are not full.
DISK_PER_HISTORY = 8
# The log and the store grow in steps.
EXTRA_DISK_MIB = 32


@dataclass(frozen=True)
class Operation:
    start: float
    end: float


@dataclass(frozen=True)
class Figure:
    name: str
    early: float
    late: float
    limit: float


class Phase:
    """The samples of one phase of the scenario."""

    def __init__(self, results: Path, name: str) -> None:
        with open(results / "samples.csv") as file:
            self.samples = [row for row in csv.DictReader(file) if row["phase"] == name]

    def median(self, column: str) -> float:
        return median(float(sample[column]) for sample in self.samples)

    def mib(self, column: str) -> float:
        return self.median(column) / 1024

    def latency_ms(self, operations: list[Operation]) -> float:
        """Returns the lower quartile of the operations that began in this phase."""
        start, end = float(self.samples[0]["time"]), float(self.samples[-1]["time"])
        seconds = sorted(each.end - each.start for each in operations if start <= each.start <= end)
        return 1000 * seconds[len(seconds) // 4]


def read_journal(results: Path, name: str) -> list[Operation]:
    lines = (results / f"{name}.journal").read_text().splitlines()
    return [Operation(float(start), float(end)) for _, start, end in map(str.split, lines)]


def figures(results: Path, store_memory_mb: int) -> Iterator[Figure]:
    early, late = Phase(results, "early"), Phase(results, "late")
    memory, files = early.mib("memory"), early.median("files")
    yield Figure("memory of node 1, MiB", memory, late.mib("memory"), memory + store_memory_mb)
    yield Figure("open files of node 1", files, late.median("files"), files + EXTRA_FILES)
    # The history shrinks if a disk runs short of space, but the files need not.
    growth = DISK_PER_HISTORY * max(0, late.mib("history") - early.mib("history")) + EXTRA_DISK_MIB
    for node in (1, 2, 3):
        disk = early.mib(f"disk{node}")
        yield Figure(f"disk of node {node}, MiB", disk, late.mib(f"disk{node}"), disk + growth)
    for name in WORKLOADS:
        operations = read_journal(results, name)
        latency = early.latency_ms(operations)
        yield Figure(f"p25 of {name}, ms", latency, late.latency_ms(operations), latency * LATENCY_FACTOR)


def print_row(name: str, *cells: str | float) -> None:
    print(f"{name:22}", *(f"{cell:>13}" if isinstance(cell, str) else f"{cell:13.0f}" for cell in cells))


def main() -> None:
    results = Path(sys.argv[1])
    errors = []
    print_row("workload", "acknowledged", "failed", "max stall, s")
    for name in WORKLOADS:
        ends = sorted(operation.end for operation in read_journal(results, name))
        stall = max(later - earlier for earlier, later in pairwise(ends))
        failed = sum(line.startswith("failed:") for line in (results / f"{name}.log").read_text().splitlines())
        print_row(name, len(ends), failed, stall)
        if stall > MAX_STALL_SECONDS:
            errors.append(f"error: {name} made no progress for over {MAX_STALL_SECONDS} seconds")
    print()
    print_row("figure", "early", "late", "limit")
    for figure in figures(results, int(sys.argv[2])):
        print_row(figure.name, figure.early, figure.late, figure.limit)
        if figure.late > figure.limit:
            errors.append(f"error: over the limit: {figure.name}")
    if errors:
        sys.exit("\n".join(errors))


if __name__ == "__main__":
    main()
