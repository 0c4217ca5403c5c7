"""One persistent HTTP connection to a node, which tells a slow answer from a silent node."""

import http.client
import os
import socket
import ssl
import time
import urllib.request
from collections.abc import Callable, Mapping
from contextlib import closing
from dataclasses import dataclass
from functools import lru_cache, partial
from typing import Any
from urllib.parse import unquote

import httptools
import urllib3
from urllib3.connection import HTTPConnection, HTTPSConnection
from urllib3.util import Url, parse_url

from .address import is_loopback
from .response import Response

NETWORK_ERRORS = (
    OSError,
    http.client.HTTPException,
    urllib3.exceptions.HTTPError,
    httptools.HttpParserError,
    httptools.HttpParserUpgrade,
)
LIVENESS = "/livez"
_BLOCK_BYTES = 64 << 10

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
    # A token may go to this machine without TLS, so it must not take a way through another one.
    if url.scheme == "http" and is_loopback(url):
        return None
    proxy = urllib.request.getproxies().get(str(url.scheme))
    if not proxy or urllib.request.proxy_bypass(str(url.netloc)):
        return None
    return parse_url(proxy if "://" in proxy else f"http://{proxy}")


def _is_silent(node: Node) -> bool:
    try:
        with closing(Channel(node)) as channel:
            channel.probe(LIVENESS, node.probe_timeout)
    except NETWORK_ERRORS as error:
        # A node that is stopping or full refuses connections, but finishes its requests.
        return not isinstance(error.__cause__ or error, ConnectionError | ssl.SSLError)
    return False


def _receive_while_alive(sock: socket.socket, node: Node) -> bytes:
    """Waits for data for as long as the node answers liveness probes on another connection."""
    missed_probes = 0
    while missed_probes < 2:
        try:
            return sock.recv(_BLOCK_BYTES)
        except TimeoutError:
            missed_probes = missed_probes + 1 if _is_silent(node) else 0
    if urllib3.util.wait_for_read(sock, timeout=0):
        return sock.recv(_BLOCK_BYTES)
    raise TimeoutError(f"the node has been silent for {node.timeout:g} seconds")


class Channel:
    """Serves one thread at a time. Its methods raise `NETWORK_ERRORS`, and never repeat a request."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.last_used = time.monotonic()
        self._pid = os.getpid()
        self._prefix = node.url.path or ""
        self._headers = {"Host": str(node.url.netloc), "Accept-Encoding": "identity"}
        # urllib3 only connects: its requests and responses would take as much CPU time as the rest of the driver.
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
                self._prefix = str(url)
                self._headers.update(login)
        self._http.connect()

    def probe(self, path: str, timeout: float) -> int:
        """Returns the status of a health check."""
        if self._http is None:
            self.connect(timeout)
        sock = self._send("GET", path, b"", {}, timeout)
        return self._read(partial(sock.recv, _BLOCK_BYTES)).status

    def post(self, path: str, body: bytes, headers: Mapping[str, str]) -> tuple[int, bytes]:
        """Returns the status and the body of the response."""
        sock = self._send("POST", path, body, {**headers, "Content-Length": str(len(body))}, self.node.timeout)
        sock.settimeout(self.node.probe_interval)
        response = self._read(partial(_receive_while_alive, sock, self.node))
        self.last_used = time.monotonic()
        return response.status, response.body

    def _send(self, method: str, path: str, body: bytes, headers: Mapping[str, str], timeout: float) -> socket.socket:
        head = f"{method} {self._prefix}{path} HTTP/1.1\r\n"
        for name, value in (*self._headers.items(), *headers.items()):
            if not value.isprintable():
                raise ValueError(f"the header {name} contains a line break or another control character")
            head += f"{name}: {value}\r\n"
        request = f"{head}\r\n".encode() + body
        assert self._http
        sock: socket.socket = self._http.sock
        sock.settimeout(timeout)
        # The timeout applies to each block, and not to a whole large body.
        for start in range(0, len(request), _BLOCK_BYTES):
            sock.sendall(request[start : start + _BLOCK_BYTES])
        return sock

    def _read(self, receive: Callable[[], bytes]) -> Response:
        response = Response(receive)
        if not response.keep_alive:
            self.close()
        return response

    def close(self) -> None:
        if self._http:
            self._http.close()

    def __del__(self) -> None:
        self.close()
