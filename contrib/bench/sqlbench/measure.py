"""Checks a query's rows, and times it on the engines by turns."""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from statistics import median

from .engines import EMPTY_REQUEST, Engine, Node, QueryError, QueryTimeout, Rows, Sqlite
from .workload import Query, Value

# A sample repeats a fast query for about this much CPU time.
SAMPLE_SECONDS = 0.01
# A query gets no further rounds once its samples have taken this much CPU time.
BUDGET_SECONDS = 1.0


@dataclass(frozen=True)
class Timing:
    """CPU seconds per query. After a timeout, `ddb` is a lower bound."""

    ddb: float
    sqlite: float
    empty: float
    rows: int
    timed_out: bool

    @property
    def ratio(self) -> float:
        return self.ddb / (self.sqlite + self.empty)


def values_equal(actual: Value, expected: Value) -> bool:
    # ddb adds decimals exactly, and the order of rows affects a sum of floats.
    if isinstance(actual, int | float) and isinstance(expected, float):
        return math.isclose(actual, expected, rel_tol=1e-10)
    return actual == expected


def sort_key(row: Sequence[Value]) -> list[str]:
    return [f"{value:.9g}" if isinstance(value, int | float) else repr(value) for value in row]


def check_rows(query: Query, actual: Rows, expected: Rows) -> None:
    if len(actual) != len(expected):
        raise QueryError(f"results differ: ddb has {len(actual)} rows, expected {len(expected)}")
    if not query.ordered:
        actual, expected = sorted(actual, key=sort_key), sorted(expected, key=sort_key)
    for number, (ours, theirs) in enumerate(zip(actual, expected, strict=True), 1):
        if len(ours) != len(theirs) or not all(map(values_equal, ours, theirs)):
            raise QueryError(f"results differ in row {number}: ddb has {ours}, expected {list(theirs)}")


class Sampler:
    """Samples of one query on one engine. The first run warms the caches, and counts only if it is the only one."""

    def __init__(self, engine: Engine, query: Query) -> None:
        self.engine, self.query = engine, query
        self.samples: list[float] = []
        self.rows: Rows | None = None
        self.timed_out = False
        self.first = self.run(1)

    def run(self, repeats: int) -> float:
        with self.engine.turn():
            before = self.engine.cpu_seconds()
            try:
                for _ in range(repeats):
                    self.rows = self.engine.execute(self.query)
            except QueryTimeout:
                self.timed_out = True
            return (self.engine.cpu_seconds() - before) / repeats

    def sample(self) -> None:
        if not self.timed_out:
            self.samples.append(self.run(math.ceil(SAMPLE_SECONDS / max(self.seconds, 1e-4))))

    @property
    def seconds(self) -> float:
        return median(self.samples or [self.first])


def sample_by_turns(samplers: Sequence[Sampler], rounds: int) -> None:
    for _ in range(rounds):
        for sampler in samplers:
            if sum(sampler.samples) < BUDGET_SECONDS:
                sampler.sample()


def measure(query: Query, pairs: Sequence[tuple[Node, Sqlite]], rounds: int) -> list[Timing]:
    """Returns the medians for each pair of engines. Raises QueryError if the rows within a pair differ."""
    groups = []
    for node, sqlite in pairs:
        empty, ours = Sampler(node, EMPTY_REQUEST), Sampler(node, query)
        if ours.timed_out:
            node.wait_until_idle()
        groups.append((ours, Sampler(sqlite, query), empty))
    sample_by_turns([sampler for group in groups for sampler in group], rounds)
    timings = []
    for ours, theirs, empty in groups:
        expected = theirs.rows or []
        if ours.rows is not None:
            check_rows(query, ours.rows, expected)
        timings.append(Timing(ours.seconds, theirs.seconds, empty.seconds, len(expected), ours.timed_out))
    return timings
