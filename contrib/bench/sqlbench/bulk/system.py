"""What a job needs of a database, and how its cost is read from Linux."""

import resource
import subprocess
from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from ..engines import QueryError
from .orders import Row


@dataclass(frozen=True)
class Usage:
    cpu_seconds: float = 0.0
    # Bytes that have gone to the disk, or wait for it in the system's cache.
    written_bytes: int = 0

    def __add__(self, other: "Usage") -> "Usage":
        return Usage(self.cpu_seconds + other.cpu_seconds, self.written_bytes + other.written_bytes)

    def __sub__(self, other: "Usage") -> "Usage":
        return Usage(self.cpu_seconds - other.cpu_seconds, self.written_bytes - other.written_bytes)


def resource_usage(who: int) -> Usage:
    usage = resource.getrusage(who)
    return Usage(usage.ru_utime + usage.ru_stime, usage.ru_oublock * 512)


def proc_number(pid: int, file: str, name: str) -> int:
    """A field of a file in /proc, or 0 if the process has ended."""
    try:
        lines = Path(f"/proc/{pid}/{file}").read_text().splitlines()
    except (FileNotFoundError, ProcessLookupError):
        return 0
    return next((int(line.split()[1]) for line in lines if line.startswith(f"{name}:")), 0)


def run(*command: object, stdin: str = "", cwd: Path | None = None) -> str:
    done = subprocess.run([str(word) for word in command], input=stdin, cwd=cwd, capture_output=True, text=True)
    if done.returncode:
        raise QueryError(f"{command[0]} failed: {done.stderr.strip()}")
    return done.stdout


class System(ABC):
    """A database under test."""

    # That of its commands and servers that have ended.
    ended = Usage()
    # The most memory of one server since `prepare`; None if that cannot be compared.
    peak_bytes: int | None = None

    @contextmanager
    def charged(self) -> Iterator[None]:
        """Counts the child processes that end meanwhile."""
        before = resource_usage(resource.RUSAGE_CHILDREN)
        yield
        self.ended += resource_usage(resource.RUSAGE_CHILDREN) - before

    def usage(self) -> Usage:
        return self.ended + self.running_usage()

    def create_trigger(self, table: str, statement: str) -> None:
        """Makes a statement run after each update of a row."""
        self.transaction([f"CREATE TRIGGER changed AFTER UPDATE ON {table} BEGIN {statement}; END"])

    @abstractmethod
    def prepare(self) -> None:
        """Gets ready for a job. This is not counted."""

    @abstractmethod
    def running_usage(self) -> Usage: ...

    @abstractmethod
    def checkpoint(self) -> None: ...

    @abstractmethod
    def transaction(self, statements: Sequence[str]) -> None: ...

    @abstractmethod
    def insert_each(self, table: str, rows: Sequence[Row]) -> None:
        """Runs one prepared statement for each row, in one transaction."""

    @abstractmethod
    def import_csv(self, table: str, path: Path) -> None: ...

    @abstractmethod
    def back_up(self, table: str) -> None: ...

    @abstractmethod
    def restore(self, table: str) -> None: ...

    @abstractmethod
    def rows(self, query: str) -> list[list[str]]: ...
