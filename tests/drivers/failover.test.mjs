// A Drizzle server behind `ddb proxy`, with TLS and logins, while one node after another is killed or frozen.
// DRIVERS_FAULTS=100 is the number of faults.

import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { BINARY, Cluster, freeAddresses, waitFor } from './cluster.mjs';

const FAULTS = Number(process.env.DRIVERS_FAULTS ?? 4);

/** Sixteen clients of the server. No constraint would stop one of their writes from landing twice. */
class Writers {
  /** @type {string[]} The rows that the server has reported, as "id,mark". */
  rows = [];
  /** @type {string[]} */
  errors = [];
  counts = { single: 0, batch: 0 };
  isStopping = false;
  /** When the last finished write of each began. */
  began = Array.from({ length: 16 }, () => 0);

  /** @param {string} url */
  constructor(url) {
    this.loops = this.began.map((_, writer) => this.write(url, writer));
  }

  /**
   * @param {string} url
   * @param {number} writer
   */
  async write(url, writer) {
    for (let number = 0; !this.isStopping; number++) {
      const [kind, mark, began] = [/** @type {const} */ (['single', 'batch'])[randomInt(2)], `${writer}-${number}`, performance.now()];
      const response = await fetch(`${url}/${kind}/${mark}`, { method: 'POST' });
      if (response.ok) this.rows.push(.../** @type {number[]} */ (await response.json()).map((id) => `${id},${mark}`));
      else this.errors.push(`${kind} ${mark}: ${await response.text()}`);
      this.counts[kind]++;
      this.began[writer] = began;
      // The pause leaves CPU time for the nodes on a small machine.
      await sleep(randomInt(400));
    }
  }

  async advance() {
    const since = performance.now();
    await waitFor('every writer to go on', () => this.began.every((time) => time > since));
  }

  async stop() {
    this.isStopping = true;
    await Promise.all(this.loops);
  }
}

/**
 * Kills or freezes a node, mostly the leader, and brings it back.
 * @param {Cluster} cluster
 * @param {'SIGKILL' | 'SIGSTOP'} signal
 * @param {() => Promise<unknown>} advance
 */
async function failNode(cluster, signal, advance) {
  const node = randomInt(2) ? await cluster.leader() : cluster.processes[randomInt(3)];
  const closed = signal === 'SIGKILL' && once(node, 'close');
  node.kill(signal);
  await Promise.all([closed, advance()]);
  if (closed) cluster.serve(cluster.processes.indexOf(node) + 1);
  else node.kill('SIGCONT');
  await cluster.ddb('wait', '--for', 'nodes=all');
  await advance();
}

test(`no single write or batch fails in ${FAULTS} kills and freezes, and each is stored once`, async (t) => {
  const cluster = await Cluster.start({ scheme: 'https', database: 'shop', proxy: false });
  t.after(() => cluster.stop());
  await cluster.ddb('sql', '--write', 'CREATE TABLE orders (id INTEGER PRIMARY KEY, mark TEXT NOT NULL)');
  await cluster.ddb('user', 'create', 'shop', 'shop/write', '--no-password');
  const DDB_TOKEN = await cluster.ddb('token', 'create', 'web', 'shop/write', '--user', 'shop');
  const url = `http://${await freeAddresses(1)}`;
  const args = ['proxy', '-e', cluster.urls[1], '--env', 'DATABASE_URL', '--', process.execPath, 'orders-server.mjs'];
  cluster.spawn(BINARY, args, undefined, { DDB_TOKEN, PORT: new URL(url).port });
  await waitFor('the server', () => fetch(url).then((response) => response.ok, () => false));

  const writers = new Writers(url);
  try {
    await writers.advance();
    for (let fault = 0; fault < FAULTS; fault++) await failNode(cluster, fault % 2 ? 'SIGSTOP' : 'SIGKILL', () => writers.advance());
  } finally {
    await writers.stop();
    t.diagnostic(`${writers.counts.single} single writes, ${writers.counts.batch} batches, ${writers.errors.length} errors`);
  }
  assert.deepEqual(writers.errors, []);
  const stored = await cluster.ddb('sql', '-o', 'raw', "SELECT id || ',' || mark FROM orders");
  assert.deepEqual(stored.split('\n').toSorted(), writers.rows.toSorted());
  await cluster.ddb('verify');
});
