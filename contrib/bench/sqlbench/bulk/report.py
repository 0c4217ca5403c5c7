"""Prints a table for each measure: ddb's median, and each peer's with the median ratio of the turns."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from statistics import geometric_mean, median

from .jobs import TRANSACTIONS

MIB = 1 << 20


@dataclass(frozen=True)
class Cost:
    cpu_seconds: float
    written_bytes: int
    peak_bytes: int | None
    # Without the checkpoint.
    wall_seconds: float


# The cost of each turn, by system and job.
Costs = Mapping[str, Mapping[str, Sequence[Cost]]]

MEASURES: dict[str, Callable[[Cost], float]] = {
    "CPU seconds": lambda cost: cost.cpu_seconds,
    "MiB written": lambda cost: cost.written_bytes / MIB,
    "peak MiB of a node": lambda cost: (cost.peak_bytes or 0) / MIB,
    "wall seconds": lambda cost: cost.wall_seconds,
}


def print_report(costs: Costs, rows: Mapping[str, int]) -> None:
    """`rows` is the number of rows of each job."""
    for title, measure in MEASURES.items():
        values = {name: {job: list(map(measure, jobs[job])) for job in rows} for name, jobs in costs.items()}
        # Only ddb reports its memory, and a file system in memory counts no bytes.
        known = {name: jobs for name, jobs in values.items() if all(map(all, jobs.values()))}
        if "ddb" in known:
            print_table(title, known, rows)
        else:
            print(f"\n{title}: not available on this system")


def print_table(title: str, values: Mapping[str, Mapping[str, Sequence[float]]], rows: Mapping[str, int]) -> None:
    ratios: dict[str, dict[str, float]] = {name: {} for name in values if name != "ddb"}
    print(f"\n{title:20}{'rows':>10}{'ddb':>10}" + "".join(f"{name:>12}{'ratio':>7}" for name in ratios))
    for job, count in rows.items():
        own = values["ddb"][job]
        line = f"{job:20}{count:>10,}{median(own):>10.2f}"
        for name, by_job in ratios.items():
            by_job[job] = median(ours / theirs for ours, theirs in zip(own, values[name][job], strict=True))
            line += f"{median(values[name][job]):>12.2f}{by_job[job]:>7.2f}"
        print(line)
    if ratios:
        for label, jobs in ("all jobs", tuple(rows)), ("seven SQL transactions", TRANSACTIONS):
            means = [geometric_mean(by_job[job] for job in jobs) for by_job in ratios.values()]
            print(f"{'geometric mean, ' + label:40}" + "".join(f"{mean:>19.2f}" for mean in means))
