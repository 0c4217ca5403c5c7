"""Times sequences of statements, which may write, on engines by turns."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from statistics import median

from .driver import Driver
from .engines import Node, Sqlite
from .measure import check_rows
from .workload import Query


@dataclass(frozen=True)
class Case:
    name: str
    # The statements of the step with this number. No number is used twice.
    step: Callable[[int], Iterable[Query]]
    steps_per_turn: int
    target: float | None = None


def take_turns(case: Case, engines: Sequence[Driver | Node | Sqlite], rounds: int) -> list[float]:
    """Returns each engine's median CPU seconds per step, after a round of warming. Their rows must be equal."""
    samples: list[list[float]] = [[] for _ in engines]
    order, steps = list(zip(engines, samples, strict=True)), case.steps_per_turn
    for turn in range(rounds + 1):
        queries = [query for number in range(turn * steps, (turn + 1) * steps) for query in case.step(number)]
        rows = {}
        for engine, seconds in order:
            before = engine.cpu_seconds()
            rows[engine] = [engine.execute(query) for query in queries]
            seconds.append((engine.cpu_seconds() - before) / steps)
        for query, actual, expected in zip(queries, rows[engines[0]], rows[engines[-1]], strict=True):
            check_rows(query, actual, expected)
        order.reverse()
    return [median(seconds[1:]) for seconds in samples]


def print_header(title: str, ours: str, theirs: str) -> None:
    print(f"\n{title:36}{ours:>12}{theirs:>12}{'ratio':>8}")


def print_ratio(name: str, ours: float, theirs: float, target: float | None) -> None:
    verdict = f"   target {target:.3g}: {'missed' if ours > target * theirs else 'met'}" if target else ""
    print(f"{name:36}{ours:12.3f}{theirs:12.3f}{ours / theirs:8.2f}{verdict}", flush=True)
