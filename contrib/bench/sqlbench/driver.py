"""A driver's connection to a node: one Hrana request for each statement."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from .engines import Engine, Node, QueryError, Rows
from .workload import Query, Value


def encode(value: Value) -> dict[str, Value]:
    kind = {int: "integer", float: "float", str: "text", type(None): "null"}[type(value)]
    return {"type": kind, "value": str(value) if kind == "integer" else value}


class Driver(Engine):
    def __init__(self, node: Node) -> None:
        self.node = node
        self.baton: str | None = None

    def cpu_seconds(self) -> float:
        return self.node.cpu_seconds()

    @contextmanager
    def turn(self) -> Iterator[None]:
        # An idle stream may have expired.
        self.baton = None
        with self.node.turn():
            yield

    def send(self, request: dict[str, Any]) -> dict[str, Any]:
        """Returns the result of a request of the protocol."""
        response = self.node.post("/v2/pipeline", {"baton": self.baton, "requests": [request]})
        if "results" not in response or response["results"][0]["type"] != "ok":
            raise QueryError(f"ddb: {response}")
        self.baton = response["baton"]
        result: dict[str, Any] = response["results"][0]["response"].get("result", {})
        return result

    def execute(self, query: Query) -> Rows:
        """Returns integers as texts, as the protocol does."""
        result = self.send({"type": "execute", "stmt": {"sql": query.sql, "args": list(map(encode, query.params))}})
        return [[cell.get("value") for cell in row] for row in result["rows"]]


class Transaction(Driver):
    """A driver that runs each sample in a transaction."""

    @contextmanager
    def turn(self) -> Iterator[None]:
        with super().turn():
            self.execute(Query("begin", "BEGIN"))
            try:
                yield
            finally:
                # A failed query may have ended the transaction.
                with suppress(QueryError):
                    self.execute(Query("rollback", "ROLLBACK"))
