"""Usage: visit.py SIGNAL PID. Places orders while a node gets the signal; prints each worker's errors and pause."""

import itertools
import json
import os
import signal
import socket
import subprocess
import sys
import time
import urllib.request
from collections import Counter, defaultdict
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait

from shop import Line, line_count

WORKERS = 3
orders = itertools.count()
confirmed, pending = [], set()
successes, errors = defaultdict(list), defaultdict(list)
listener = socket.create_server(("127.0.0.1", 0))


def place(order):
    with urllib.request.urlopen(f"http://127.0.0.1:{listener.getsockname()[1]}/{order}", timeout=60) as response:
        return order, json.load(response)


def collect(futures):
    for future in futures:
        pending.remove(future)
        order, answer = future.result()
        if answer["error"]:
            errors[answer["worker"]].append(answer["error"])
        else:
            confirmed.append(order)
            successes[answer["worker"]].append(time.monotonic())


def advance(visitors):
    """Keeps the site busy until every worker has stored 20 more orders."""
    since = time.monotonic()
    while sum(len(times) >= 20 and times[-20] > since for times in successes.values()) < WORKERS:
        assert time.monotonic() < since + 120 and sum(map(len, errors.values())) < 30, f"the site is stuck: {errors}"
        pending.update([visitors.submit(place, next(orders)) for _ in range(2 * WORKERS - len(pending))])
        collect(wait(pending, return_when=FIRST_COMPLETED).done)


options = [f"--workers={WORKERS}", "--preload", f"--bind=fd://{listener.fileno()}", "shop"]
with subprocess.Popen([sys.executable, "-m", "gunicorn", *options], pass_fds=[listener.fileno()]) as site:
    try:
        with ThreadPoolExecutor(2 * WORKERS) as visitors:
            advance(visitors)
            assert not errors, errors
            os.kill(int(sys.argv[2]), signal.Signals[sys.argv[1]])
            advance(visitors)
            if sys.argv[1] == "SIGSTOP":
                # The node now runs the requests that it had received, which would duplicate repeated ones.
                os.kill(int(sys.argv[2]), signal.SIGCONT)
                advance(visitors)
            collect(wait(pending).done)
    finally:
        site.terminate()

stored = Counter(Line.objects.values_list("order", flat=True))
assert stored.keys() >= set(confirmed), "a confirmed order is missing"
assert all(count == line_count(order) for order, count in stored.items()), "an order is stored twice, or in part"
pauses = {worker: max(b - a for a, b in itertools.pairwise(times)) for worker, times in successes.items()}
print(json.dumps([{"pause": pause, "errors": errors[worker]} for worker, pause in pauses.items()]))
