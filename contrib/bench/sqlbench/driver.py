"""A driver's connection to a node: one Hrana request for each statement."""

from .engines import Node, QueryError, Rows
from .workload import Query, Value


def encode(value: Value) -> dict[str, Value]:
    kind = {int: "integer", float: "float", str: "text", type(None): "null"}[type(value)]
    return {"type": kind, "value": str(value) if kind == "integer" else value}


class Driver:
    def __init__(self, node: Node) -> None:
        self.node = node
        self.baton: str | None = None

    def cpu_seconds(self) -> float:
        return self.node.cpu_seconds()

    def execute(self, query: Query) -> Rows:
        """Returns integers as texts, as the protocol does."""
        request = {"type": "execute", "stmt": {"sql": query.sql, "args": list(map(encode, query.params))}}
        response = self.node.post("/v2/pipeline", {"baton": self.baton, "requests": [request]})
        if "results" not in response or response["results"][0]["type"] != "ok":
            raise QueryError(f"ddb: {response}")
        self.baton = response["baton"]
        return [[cell.get("value") for cell in row] for row in response["results"][0]["response"]["result"]["rows"]]
