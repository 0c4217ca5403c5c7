"""The arguments and exit codes that the benchmarks share."""

import argparse
import signal
import sys
from collections.abc import Callable
from pathlib import Path

from .engines import QueryError


def program(text: str) -> Path:
    if not Path(text).is_file():
        raise argparse.ArgumentTypeError(f"there is no program {text}")
    return Path(text).resolve()


def count(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def parser(name: str, description: str | None) -> argparse.ArgumentParser:
    result = argparse.ArgumentParser(
        prog=f"contrib/bench/{name}", description=description, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    result.add_argument("ddb", type=program, help="the program to measure")
    return result


def run(main: Callable[[], int | None]) -> None:
    # Unwind on SIGTERM too, so that the nodes are stopped.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(main())
    except QueryError as error:
        sys.exit(str(error))
    except KeyboardInterrupt:
        sys.exit(130)
