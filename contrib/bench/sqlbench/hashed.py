"""What an added index costs a join of tables that are hashed over three shards, each a single node."""

import tempfile
from contextlib import ExitStack, closing
from pathlib import Path

from .compare import compare
from .engines import Engine, Node, Rows
from .generate import timestamp
from .workload import Query

FLIGHTS_PER_HOUR = 30
# Tables with the same rows, and their indexes. The least selective comes first, as in schema.sql.
INDEXES = {"plain": [], "by_origin": ["origin"], "by_hour": ["hour"], "by_both": ["origin", "hour"]}
ADDITIONS = [("by_origin", "plain"), ("by_hour", "plain"), ("by_both", "by_origin"), ("by_both", "by_hour")]
JOIN = """WITH wet AS MATERIALIZED (SELECT origin, hour FROM weather WHERE id < ?)
    SELECT count(*), sum(distance) FROM wet CROSS JOIN {} USING (origin, hour)"""


class Shards(Engine):
    def __init__(self, nodes: list[Node]) -> None:
        self.nodes = nodes

    def cpu_seconds(self) -> float:
        return sum(node.cpu_seconds() for node in self.nodes)

    def execute(self, query: Query) -> Rows:
        return self.nodes[0].execute(query)


def load(node: Node, table: str, hours: int, rows_per_hour: int) -> None:
    columns = ["id:int", "origin:int", "hour:timestamp", "distance:int"]
    node.run_command("table", "create", table, *columns, "--shards", "0,1,2")
    for column in INDEXES.get(table, []):
        node.run_command("table", "index", table, "add", column)
    rows = (f"{n},{n % 3},{timestamp(n // rows_per_hour, hours)},{n % 999}\n" for n in range(hours * rows_per_hour))
    (node.directory / "rows.csv").write_text("id,origin,hour,distance\n" + "".join(rows))
    node.run_command("import", table, "rows.csv")


def run(binary: Path, count: int, timeout: int, rounds: int) -> bool:
    with ExitStack() as stack:
        nodes: list[Node] = []
        for shard in range(3):
            directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            nodes.append(stack.enter_context(closing(Node(binary, directory, timeout, shard))))
            nodes[shard].run_command("wait", "--for", "leader")
            if shard:
                nodes[0].run_command("shard", "add", str(shard), nodes[shard].address)
        load(nodes[0], "weather", count // FLIGHTS_PER_HOUR, 1)
        for table in INDEXES:
            load(nodes[0], table, count // FLIGHTS_PER_HOUR, FLIGHTS_PER_HOUR)
        for node in nodes:
            node.wait_until_idle()
        shards = Shards(nodes)
        pairs = []
        for added, without in ADDITIONS:
            for lookups in 3, 30:
                name = f"{added} / {without}, {lookups} lookups"
                ours, theirs = (Query(name, JOIN.format(table), (lookups,)) for table in (added, without))
                pairs.append(((shards, ours), (shards, theirs)))
        return compare(("an added index", "with", "without"), pairs, 1.5, rounds)
