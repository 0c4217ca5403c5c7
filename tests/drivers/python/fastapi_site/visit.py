"""Sends 50 requests at a time, cancels a third, and kills the leader. Usage: python visit.py LEADER_PID"""

import asyncio
import os
import random
import signal
import sys
from collections import Counter

import httpx
import sqlalchemy as sa
from shop import app, engine, lines

NEVER = -1
statuses = {}


async def visit(client, orders, may_cancel):
    for order_id in orders:
        if order_id == 200:
            os.kill(int(sys.argv[1]), signal.SIGKILL)
        rng = random.Random(order_id)
        options = {"cancel_at": rng.randrange(9) if may_cancel else NEVER, "delay": rng.choice([0, 0.001, 0.01])}
        statuses[order_id] = (await client.post(f"/orders/{order_id}", params=options)).status_code


async def send(order_ids, may_cancel):
    orders = iter(order_ids)
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://testserver") as client:
        await asyncio.gather(*(visit(client, orders, may_cancel) for _ in range(50)))


async def main():
    async with engine.begin() as connection:
        await connection.run_sync(lines.create)
    await send(range(400), may_cancel=True)
    await send(range(400, 450), may_cancel=False)
    print(Counter(statuses.values()))
    # The proxy hides the kill, unless that meets an open transaction.
    optional = {503} if os.getenv("DRIVERS_PROXY") else set()
    assert set(statuses.values()) | optional == {200, 503, 504}
    assert {statuses[order_id] for order_id in range(400, 450)} == {200}
    async with engine.connect() as connection:
        stored = Counter(await connection.scalars(sa.select(lines.c.order_id)))
    assert set(stored.values()) == {2}
    assert {order_id for order_id, status in statuses.items() if status == 200} <= stored.keys()

    # While the process lives, a transaction that it has abandoned would stay in this list for ten minutes.
    command = [os.environ["DDB_BINARY"], "txn", "list", "-o", "jsonl"]
    process = await asyncio.create_subprocess_exec(*command, stdout=asyncio.subprocess.PIPE)
    transactions, _ = await process.communicate()
    assert (process.returncode, transactions) == (0, b""), transactions
    await engine.dispose()


asyncio.run(main())
