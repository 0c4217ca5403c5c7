// The load balancer of docs/drivers.md with a driver that keeps its connections. tests/containers has further faults.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createClient } from '@libsql/client';
import { Cluster, HAPROXY, waitFor } from './cluster.mjs';

test('with a frozen leader, each worker gets at most one error, and goes on within 15 seconds', { skip: !HAPROXY }, async (t) => {
  const cluster = await Cluster.start({ scheme: 'https', proxy: false });
  t.after(() => cluster.stop());
  await cluster.ddb('user', 'create', 'shop', 'admin', '--no-password');
  const authToken = await cluster.ddb('token', 'create', 'web', 'admin', '--user', 'shop');
  const client = createClient({ url: await cluster.startLoadBalancer(), authToken });
  await client.execute('CREATE TABLE orders (id INTEGER PRIMARY KEY)');

  async function order() {
    const transaction = await client.transaction('write');
    try {
      await transaction.execute('INSERT INTO orders DEFAULT VALUES');
      await transaction.commit();
    } finally {
      transaction.close();
    }
  }

  const workers = Array.from({ length: 6 }, () => ({ commits: [performance.now()], errors: /** @type {string[]} */ ([]) }));
  let isStopping = false;
  t.after(() => (isStopping = true));
  const loops = workers.map(async ({ commits, errors }) => {
    while (!isStopping) await order().then(() => commits.push(performance.now()), (error) => errors.push(error.message));
  });
  const advance = () => {
    const since = performance.now();
    return waitFor('every worker to go on', () => workers.every(({ commits }) => (commits.at(-5) ?? 0) > since));
  };

  await advance();
  (await cluster.leader()).kill('SIGSTOP');
  await advance();
  isStopping = true;
  await Promise.all(loops);
  for (const { commits, errors } of workers) {
    const pause = Math.max(...commits.slice(1).map((time, index) => time - commits[index]));
    t.diagnostic(`paused ${Math.round(pause)} ms, errors: ${errors.join('; ')}`);
    assert.ok(errors.length <= 1 && pause <= 15_000);
  }
});
