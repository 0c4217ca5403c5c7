"""The containers that application.sh has started, and the faults of a node."""

import json
import os
import re
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import turso_serverless


def run(*command: str) -> str:
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert result.returncode == 0, f"{' '.join(command)}: {result.stdout}"
    return result.stdout


def wait_for(description: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {description}"
        time.sleep(0.2)


@dataclass(frozen=True)
class Node:
    id: int

    @property
    def container(self) -> str:
        return f"test_ddb{self.id}_1"

    def inspect(self) -> dict[str, Any]:
        return dict(json.loads(run("podman", "inspect", self.container))[0])

    def pid(self) -> int:
        pid = int(self.inspect()["State"]["Pid"])
        assert pid, f"node {self.id} has ended"
        return pid

    def address(self) -> str:
        (network,) = self.inspect()["NetworkSettings"]["Networks"].values()
        return str(network["IPAddress"])

    def volume(self) -> Path:
        mounts = self.inspect()["Mounts"]
        return next(Path(mount["Source"]) for mount in mounts if mount["Destination"] == "/var/lib/ddb")


@dataclass(frozen=True)
class Proxy:
    container: str
    url: str

    def connect(self) -> turso_serverless.Connection:
        return turso_serverless.connect(self.url, auth_token=os.getenv("DDB_TOKEN"))

    def changes(self, backend: str = "ddb") -> list[tuple[Node, bool]]:
        """Each node that the proxy has marked up (True) or down, in the order of its log."""
        lines = re.findall(rf"Server {backend}/d?db(\d) is (UP|DOWN)", run("podman", "logs", self.container))
        return [(Node(int(node_id)), state == "UP") for node_id, state in lines]

    def is_down(self, node: Node) -> bool:
        return not dict(self.changes()).get(node, True)

    def uses_all_nodes(self) -> bool:
        return all(all(dict(self.changes(backend)).values()) for backend in ("ddb", "responsive"))


NODES = [Node(1), Node(2), Node(3)]
ROLES = {"leader": Node(1), "follower": Node(2)}
PROXIES = [Proxy("test_proxy_1", os.environ["DDB_ENDPOINTS"]), Proxy("manual-proxy", "http://127.0.0.1:8000")]


def status() -> dict[str, Any]:
    return dict(json.loads(subprocess.check_output(["ddb", "status", "-o", "json"])))


def wait_until_healthy() -> None:
    run("ddb", "wait", "--for", "nodes=all", "--for", "leader")
    wait_for("the master to lead again", lambda: (status().get("leader") or {}).get("id") == ROLES["leader"].id)
    for proxy in PROXIES:
        wait_for(f"{proxy.container} to use all nodes", proxy.uses_all_nodes)


@contextmanager
def free_space(size: int) -> Iterator[None]:
    """Leaves this many bytes free on each node's disk."""
    files = [node.volume() / "ballast" for node in NODES]
    for file in files:
        assert file.parent.is_mount(), "this case needs a disk for each node"
        run("fallocate", "--length", str(shutil.disk_usage(file.parent).free - size), str(file))
    wait_for("the nodes to notice", lambda: all(0 < (n.get("disk_free") or 0) < 2 * size for n in status()["nodes"]))
    yield
    for file in files:
        file.unlink()


@contextmanager
def frozen(node: Node) -> Iterator[None]:
    """The node's kernel accepts connections, but nothing answers."""
    pid = node.pid()
    os.kill(pid, signal.SIGSTOP)
    yield
    os.kill(pid, signal.SIGCONT)


@contextmanager
def dropped_packets(node: Node, peers: str) -> Iterator[None]:
    iptables = ("nsenter", "--net", "--target", str(node.pid()), "iptables")
    run(*iptables, "--append", "INPUT", "--source", peers, "--jump", "DROP")
    run(*iptables, "--append", "OUTPUT", "--destination", peers, "--jump", "DROP")
    yield
    run(*iptables, "--flush")


@contextmanager
def cut_off(node: Node) -> Iterator[None]:
    with dropped_packets(node, "0.0.0.0/0"):
        yield


@contextmanager
def partitioned(node: Node) -> Iterator[None]:
    """The proxies reach the node, but the other nodes do not."""
    with dropped_packets(node, ",".join(other.address() for other in NODES if other != node)):
        yield


@contextmanager
def killed(node: Node) -> Iterator[None]:
    run("podman", "stop", "--time", "0", node.container)
    yield
    run("podman", "start", node.container)


@contextmanager
def stopped(node: Node) -> Iterator[None]:
    run("podman", "stop", "--time", "90", node.container)
    yield
    run("podman", "start", node.container)
