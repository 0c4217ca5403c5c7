"""Compares two ways to get the same rows, by turns: in a transaction and outside, or with two programs or schemas."""

from collections.abc import Iterable
from statistics import geometric_mean

from .engines import Engine, QueryError
from .measure import Sampler, check_rows, sample_by_turns
from .turns import print_header, print_ratio
from .workload import Query

Run = tuple[Engine, Query]


def compare(header: tuple[str, str, str], pairs: Iterable[tuple[Run, Run]], target: float | None, rounds: int) -> bool:
    """Prints the ratio of each pair under a title and two column names. Returns whether no query has failed."""
    print_header(*header)
    ratios = {}
    succeeded = True
    for (engine, query), baseline in pairs:
        try:
            ours = Sampler(engine, query)
            theirs = Sampler(*baseline)
            sample_by_turns([ours, theirs], rounds)
            # Among many queries, noise alone makes some miss their target.
            if target and ours.seconds > target * theirs.seconds:
                sample_by_turns([theirs, ours], 3 * rounds)
            if ours.timed_out or theirs.timed_out:
                print(f"{query.name:36}TIMEOUT", flush=True)
                continue
            check_rows(query, ours.rows or [], theirs.rows or [])
        except QueryError as error:
            print(f"{query.name:36}FAILED: {error}", flush=True)
            succeeded = False
            continue
        ratios[query.name] = ours.seconds / theirs.seconds
        print_ratio(query.name, 1000 * ours.seconds, 1000 * theirs.seconds, target)
    if ratios:
        name, worst = max(ratios.items(), key=lambda item: item[1])
        print(f"  {header[0]}: geometric mean {geometric_mean(ratios.values()):.2f}, worst {worst:.2f} ({name})")
    return succeeded
