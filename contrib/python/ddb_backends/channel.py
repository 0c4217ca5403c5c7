"""One persistent HTTP connection to a node, which tells a slow answer from a silent node."""

import http.client
import io
import os
import socket
import ssl
import time
import urllib.request
from collections.abc import Mapping
from contextlib import closing
from dataclasses import dataclass
from functools import lru_cache, partial
from typing import Any
from urllib.parse import unquote

import urllib3
from urllib3.connection import HTTPConnection, HTTPSConnection
from urllib3.util import Url, parse_url

NETWORK_ERRORS = (OSError, http.client.HTTPException, urllib3.exceptions.HTTPError)
LIVENESS = "/livez"

# TCP keepalive ends the wait for an answer if the node's machine has restarted, or a firewall has dropped the flow.
_TCP_OPTIONS = {"TCP_NODELAY": 1, "TCP_KEEPIDLE": 5, "TCP_KEEPINTVL": 3, "TCP_KEEPCNT": 5}
_SOCKET_OPTIONS: list[tuple[int, int, int | bytes]] = [
    (socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1),
    *((socket.IPPROTO_TCP, getattr(socket, key), value) for key, value in _TCP_OPTIONS.items() if hasattr(socket, key)),
]


@dataclass(frozen=True)
class Node:
    url: Url
    ca_file: str | None
    # A node that shows no sign of life for this many seconds has failed.
    timeout: float

    @property
    def probe_timeout(self) -> float:
        return self.timeout / 3

    @property
    def probe_interval(self) -> float:
        """Two intervals and two unanswered probes add up to the timeout."""
        return self.timeout / 6


@lru_cache(maxsize=16)
def _load_tls_context(ca_file: str | None, cache_key: object) -> ssl.SSLContext:
    try:
        return ssl.create_default_context(cafile=ca_file)
    except OSError as error:
        raise OSError(f'cannot read the certificates in "{ca_file}": {error}') from None


def _tls_context(ca_file: str | None) -> ssl.SSLContext:
    """Returns a shared context, which is loaded again when the certificate file changes."""
    defaults = ssl.get_default_verify_paths()
    path = ca_file or defaults.cafile
    modified = os.stat(path).st_mtime_ns if path and os.path.exists(path) else None
    return _load_tls_context(ca_file, (defaults, modified))


def _find_proxy(url: Url) -> Url | None:
    """Returns the proxy that `http_proxy`, `https_proxy` and `no_proxy` select."""
    proxy = urllib.request.getproxies().get(str(url.scheme))
    if not proxy or urllib.request.proxy_bypass(str(url.netloc)):
        return None
    return parse_url(proxy if "://" in proxy else f"http://{proxy}")


class _WatchedReader(io.RawIOBase):
    """Reads from a socket for as long as the node answers liveness probes on another connection."""

    def __init__(self, sock: socket.socket, node: Node) -> None:
        self._socket, self._node = sock, node
        # This file keeps the socket open after `Connection: close`. It cannot be read, as one timeout would end it.
        self._reference = sock.makefile("rb", buffering=0)
        sock.settimeout(node.probe_interval)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:  # noqa: ANN401
        missed_probes = 0
        while missed_probes < 2:
            try:
                return self._socket.recv_into(buffer)
            except TimeoutError:
                missed_probes = missed_probes + 1 if self._is_silent() else 0
        if urllib3.util.wait_for_read(self._socket, timeout=0):
            return self._socket.recv_into(buffer)
        raise TimeoutError(f"the node has been silent for {self._node.timeout:g} seconds")

    def _is_silent(self) -> bool:
        try:
            with closing(Channel(self._node)) as channel:
                channel.probe(LIVENESS, self._node.probe_timeout)
        except NETWORK_ERRORS as error:
            # A node that is stopping or full refuses connections, but finishes its requests.
            return not isinstance(error.__cause__ or error, ConnectionError | ssl.SSLError)
        return False

    def close(self) -> None:
        self._reference.close()
        super().close()


class _WatchedResponse(http.client.HTTPResponse):
    def __init__(self, node: Node, sock: socket.socket, debuglevel: int = 0, method: str | None = None) -> None:
        super().__init__(sock, debuglevel, method)
        self.fp.close()
        self.fp = io.BufferedReader(_WatchedReader(sock, node))


class Channel:
    """Serves one thread at a time. Its methods raise `NETWORK_ERRORS`, and never repeat a request."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.last_used = time.monotonic()
        self._pid = os.getpid()
        self._prefix = node.url.path or ""
        self._headers: dict[str, str] = {}
        self._http: HTTPConnection | None = None

    @property
    def is_open(self) -> bool:
        """False if the peer has closed the connection, or if it belongs to the parent of a forked process."""
        return self._http is not None and self._pid == os.getpid() and self._http.is_connected

    def connect(self, timeout: float) -> None:
        self.close()
        url = self.node.url
        proxy = _find_proxy(url)
        peer = proxy or url
        host, port = str(peer.host).strip("[]"), peer.port or (443 if peer.scheme == "https" else 80)
        options: dict[str, Any] = {"timeout": timeout, "socket_options": _SOCKET_OPTIONS}
        if "https" in (url.scheme, peer.scheme):
            self._http = HTTPSConnection(host, port, ssl_context=_tls_context(self.node.ca_file), **options)
        else:
            self._http = HTTPConnection(host, port, **options)
        if proxy:
            login = urllib3.make_headers(proxy_basic_auth=unquote(proxy.auth or ""))
            if url.scheme == "https":
                self._http.set_tunnel(str(url.host), url.port or 443, login)
            else:
                self._prefix, self._headers = str(url), login
        self._http.connect()

    def probe(self, path: str, timeout: float) -> int:
        """Returns the status of a health check."""
        if self._http is None:
            self.connect(timeout)
        assert self._http
        self._http.timeout = timeout
        self._http.response_class = http.client.HTTPResponse
        self._http.request("GET", self._prefix + path, headers=self._headers)
        return self._http.getresponse().status

    def post(self, path: str, body: bytes, headers: Mapping[str, str]) -> tuple[int, bytes]:
        """Returns the status and the body of the response."""
        assert self._http
        self._http.timeout = self.node.timeout
        self._http.response_class = partial(_WatchedResponse, self.node)  # type: ignore[assignment]
        headers = {**self._headers, **headers, "Content-Length": str(len(body))}
        # A file is sent in blocks, so the timeout applies to each block and not to a whole large body.
        self._http.request("POST", self._prefix + path, io.BytesIO(body), headers)
        # urllib3's own response checks and copies all headers, which is costly, and nothing here reads them.
        with http.client.HTTPConnection.getresponse(self._http) as response:
            data = response.read()
        self.last_used = time.monotonic()
        return response.status, data

    def close(self) -> None:
        if self._http:
            self._http.close()

    def __del__(self) -> None:
        self.close()
