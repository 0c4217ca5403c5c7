"""An HTTP proxy in front of one node, which records requests and injects faults."""

import http.client
import os
import select
import socket
import ssl
import threading
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def setup(self):
        super().setup()
        self.server.sockets.append(self.connection)

    def parse_request(self):
        is_valid = super().parse_request()
        self.close_connection |= self.connection in self.server.stale
        return is_valid and self.connection not in self.server.stale

    def do_GET(self):
        self.server.probes.release()
        self.reply(503 if "readyz" in self.path and not self.server.is_ready else 200, b"ok")

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.posts.append(body)
        with closing(http.client.HTTPSConnection(self.server.node.netloc, context=self.server.context)) as node:
            path = self.server.node.path.rstrip("/") + urlsplit(self.path).path
            node.request("POST", path, body, {"Authorization": self.headers["Authorization"]})
            response = node.getresponse()
            self.server.respond(self, response.status, response.read())

    def do_CONNECT(self):
        self.close_connection = True
        with socket.create_connection((self.server.node.hostname, self.server.node.port)) as node:
            self.reply(200, b"")
            peers = {node: self.connection, self.connection: node}
            while data := (source := select.select(peers, [], [])[0][0]).recv(65536):
                peers[source].sendall(data)

    def reply(self, status, body, before_body=lambda: None):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        if self.server.is_draining:
            self.send_header("Connection", "close")
        self.end_headers()
        before_body()
        self.wfile.write(body)

    def hang_up(self, *_):
        self.connection.shutdown(socket.SHUT_RDWR)

    def log_message(self, *_):
        pass


class Relay(ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self, node):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.node = urlsplit(node)
        self.context = ssl.create_default_context(cafile=os.environ["CA_FILE"])
        self.sockets, self.posts = [], []
        # These connections look open, and are closed when their next request arrives.
        self.stale = []
        self.probes = threading.Semaphore(0)
        self.is_ready, self.is_draining = True, False
        self.respond = Handler.reply
        threading.Thread(target=self.serve_forever, args=[0.01], daemon=True).start()

    def close_connections(self):
        for each in self.sockets:
            with suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)

    def handle_error(self, *_):
        pass
