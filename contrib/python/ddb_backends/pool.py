"""The connections of a process to a cluster, and the failover between its nodes."""

import math
import time
from collections import deque
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import lru_cache

from turso_serverless.protocol import ProtocolError

from .address import parse_addresses
from .channel import LIVENESS, NETWORK_ERRORS, Channel, Node

READINESS = "/readyz?for=reads"
MAX_IDLE_CONNECTIONS = 64
# A connection that was idle for this many seconds is probed first, because a probe can be repeated and SQL cannot.
PROBE_AFTER = 0.5


class Pool:
    """Sends all requests to one node until it fails. It has no lock that a fork could leave held."""

    def __init__(self, nodes: Sequence[Node]) -> None:
        self._nodes = list(nodes)
        self._idle = {node: deque[Channel](maxlen=MAX_IDLE_CONNECTIONS) for node in nodes}
        self._current = nodes[0]
        self._suspected_at = -math.inf

    def post(self, path: str, body: bytes, headers: Mapping[str, str]) -> tuple[int, bytes]:
        """Sends a request at most once, and returns the status and the body of the response."""
        channel = self._acquire()
        try:
            status, data = channel.post(path, body, headers)
        except BaseException as error:
            channel.close()
            if not isinstance(error, NETWORK_ERRORS):
                raise
            self._fail_over(channel.node)
            raise ProtocolError(f"request to {channel.node.url} failed: {error}") from None
        self._idle[channel.node].append(channel)
        if status >= 500:
            self._fail_over(channel.node)
        return status, data

    def suspect(self) -> None:
        """Makes the next request check that the node is ready, after an error that a cut-off node would give."""
        self._suspected_at = time.monotonic()

    def _fail_over(self, failed: Node) -> None:
        self._idle[failed].clear()
        self.suspect()
        if self._current == failed:
            self._current = self._nodes[(self._nodes.index(failed) + 1) % len(self._nodes)]

    def _take_idle(self, node: Node) -> Channel | None:
        with suppress(IndexError):
            while not (channel := self._idle[node].pop()).is_open:
                channel.close()
            return channel
        return None

    def _acquire(self) -> Channel:
        if channel := self._take_idle(self._current):
            if channel.last_used > max(time.monotonic() - PROBE_AFTER, self._suspected_at):
                return channel
            self._idle[channel.node].append(channel)
        channel = self._select_node()
        self._current = channel.node
        return channel

    def _select_node(self) -> Channel:
        """Connects to the next node that is ready. If none is, as in an election, any that answers will do."""
        start = self._nodes.index(self._current)
        nodes = self._nodes[start:] + self._nodes[:start]
        if len(nodes) > 1:
            unready = set()
            for node in nodes:
                with suppress(*NETWORK_ERRORS):
                    channel, status = self._probe(node, READINESS, node.probe_timeout)
                    if status == 200:
                        return channel
                    channel.close()
                    unready.add(node)
            nodes.sort(key=lambda node: node not in unready)
        failures = []
        for node in nodes:
            try:
                return self._probe(node, LIVENESS, node.timeout)[0]
            except NETWORK_ERRORS as error:
                failures.append(f"{node.url} ({error.__cause__ or error})")
        raise ProtocolError(f"cannot connect to {' or '.join(failures)}")

    def _probe(self, node: Node, path: str, timeout: float) -> tuple[Channel, int]:
        """Returns an open connection, and the status of a health check."""
        if channel := self._take_idle(node):
            with suppress(*NETWORK_ERRORS):
                status = channel.probe(path, node.probe_timeout)
                if channel.is_open:
                    return channel, status
            channel.close()
            self._idle[node].clear()
        channel = Channel(node)
        status = channel.probe(path, timeout)
        if not channel.is_open:
            channel.connect(timeout)
        return channel, status


@lru_cache(maxsize=64)
def shared_pool(addresses: str, ca_file: str | None, node_timeout: float) -> Pool:
    """Returns the pool for comma-separated URLs. It outlives DB-API connections, which Django closes very often."""
    urls = parse_addresses(addresses)
    if not 0 < node_timeout < math.inf:
        raise ValueError("node_timeout must be a positive number of seconds")
    return Pool([Node(url, ca_file, node_timeout) for url in urls])
