// A migration drops a column of 100,000 rows under a busy Django site. A minute later, one `ddb undo` brings it back.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync } from 'node:fs';
import { dirname } from 'node:path';
import { test } from 'node:test';
import { Cluster, freeAddresses, waitFor } from './cluster.mjs';
import { installDjango } from './django.mjs';
import { Shop } from './undo.mjs';

const python = installDjango();
const [ROWS, VISITORS, PAGE] = [100_000, 4, 10_000];

const FILL = `WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < ${ROWS})
  INSERT INTO shop_order (id, note, item) SELECT n, CASE WHEN n % 10 THEN 'note ' || n END, 'item ' || n FROM s`;

/** @param {number} id */
const noteOf = (id) => (id <= ROWS && id % 10 ? `note ${id}` : null);

/** Visitors who insert, update and delete orders, and their ledger. No two of them use the same order. */
class Load {
  /** @type {Map<number, (string | undefined)[]>} The item of each order, or none once deleted. A failed write leaves two. */
  ledger = new Map(Array.from({ length: ROWS }, (_, index) => [index + 1, [`item ${index + 1}`]]));
  /** @type {Set<string>} The items of failed inserts, each of which may be stored once. */
  doubtfulItems = new Set();
  /** @type {string[]} */
  errors = [];
  acknowledged = 0;
  slowestMs = 0;
  #isRunning = true;

  /** @param {string} address */
  constructor(address) {
    this.address = address;
    this.visits = Promise.all(Array.from({ length: VISITORS }, (_, visitor) => this.#visit(visitor)));
  }

  /** @param {number} visitor */
  async #visit(visitor) {
    // The step is a prime, so the old orders come from the whole table, and repeat only after all were used.
    const oldOrder = (/** @type {number} */ turn) => (((turn * VISITORS + visitor) * 7919) % ROWS) + 1;
    for (let round = 0; this.#isRunning; round++) {
      const item = `${visitor}-${round}`;
      // Only updates are transactions. This visitor makes nothing else, so that one always waits for the undo.
      if (visitor === 0) {
        await this.#change(oldOrder(round), `changed-${item}`);
        continue;
      }
      const id = await this.#insert(`new-${item}`);
      // Once the old orders are used up, only new ones change.
      if (2 * (round + 1) * VISITORS <= ROWS) {
        await this.#change(oldOrder(2 * round), `changed-${item}`);
        await this.#change(oldOrder(2 * round + 1), undefined);
      }
      if (id && round % 3) await this.#change(id, round % 3 === 1 ? `changed-new-${item}` : undefined);
    }
  }

  /** @param {string} item */
  async #insert(item) {
    const { id, error } = await this.#post(`insert/${item}`);
    if (error) return void this.doubtfulItems.add(item);
    assert.ok(!this.ledger.has(id), `the id ${id} was used again`);
    this.ledger.set(id, [item]);
    return id;
  }

  /**
   * @param {number} id
   * @param {string | undefined} item Without one, the order is deleted.
   */
  async #change(id, item) {
    const { error } = await this.#post(item ? `update/${id}/${item}` : `delete/${id}`);
    this.ledger.set(id, error ? [...(this.ledger.get(id) ?? []), item] : [item]);
  }

  /** @param {string} path */
  async #post(path) {
    const began = performance.now();
    const response = await fetch(`http://${this.address}/${path}`, { method: 'POST' });
    assert.equal(response.status, 200, path);
    const answer = /** @type {{ id: number, error?: string }} */ (await response.json());
    this.slowestMs = Math.max(this.slowestMs, performance.now() - began);
    if (answer.error) this.errors.push(answer.error);
    else this.acknowledged++;
    return answer;
  }

  /** Waits for 200 more acknowledged writes, and until the site has written for `ms`. */
  async advance(ms = 0) {
    const [count, time] = [this.acknowledged + 200, performance.now() + ms];
    await Promise.race([this.visits, waitFor('writes of the site', () => this.acknowledged >= count && performance.now() >= time)]);
  }

  stop() {
    this.#isRunning = false;
    return this.visits;
  }
}

/**
 * Asserts that the table has exactly the orders of the ledger, with their old notes.
 * @param {Shop} shop
 * @param {Load} load
 */
async function checkOrders(shop, { ledger, doubtfulItems }) {
  /** @type {Map<number, string>} */
  const stored = new Map();
  for (let last = 0, isFull = true; isFull; ) {
    const rows = await shop.query(`SELECT id, note, item FROM shop_order WHERE id > ${last} ORDER BY id LIMIT ${PAGE}`);
    for (const { id, note, item } of rows) {
      last = Number(id);
      stored.set(last, String(item));
      assert.equal(note, noteOf(last), `the note of order ${id}`);
      assert.ok(ledger.has(last) || doubtfulItems.delete(String(item)), `nobody placed order ${id}`);
    }
    isFull = rows.length === PAGE;
  }
  for (const [id, items] of ledger) assert.ok(items.includes(stored.get(id)), `order ${id} has ${stored.get(id)}, not ${items}`);
}

/**
 * The site's transactions that wait for the write lock, while no open transaction holds it.
 * @param {Shop} shop
 * @returns {Promise<string[]>}
 */
async function waiters(shop) {
  const open = (await shop.sh('ddb txn list -q -o jsonl')).split('\n').filter(Boolean).map((line) => JSON.parse(line));
  return open.some(({ lock }) => lock === 'held') ? [] : open.filter(({ lock }) => lock === 'waiting').map(({ id }) => id);
}

/**
 * Whether a large write holds the lock. The list does not show it, but nothing else keeps a waiter there for so long.
 * @param {Shop} shop
 */
async function isLockedByLargeWrite(shop) {
  let ids = await waiters(shop);
  for (let listings = 1; listings < 4 && ids.length; listings++) ids = (await waiters(shop)).filter((id) => ids.includes(id));
  return ids.length > 0;
}

/**
 * Starts the site with a worker for each visitor, and visits it until the test ends.
 * @param {import('node:test').TestContext} t
 * @param {Cluster} cluster
 * @param {Shop} shop
 */
async function startSite(t, cluster, shop) {
  const [address] = await freeAddresses(1);
  const args = ['-m', 'gunicorn', `--workers=${VISITORS}`, '--timeout=300', `--bind=${address}`, 'django.core.wsgi:get_wsgi_application()'];
  const site = cluster.spawn(python, args, shop.directory, { DDB_ENDPOINTS: shop.env.DDB_ENDPOINTS, DJANGO_SETTINGS_MODULE: 'settings' });
  await waitFor('the site', () => fetch(`http://${address}/`).then(() => true, () => false));
  const load = new Load(address);
  // After a SIGKILL, the workers would live on.
  t.after(() => load.stop().finally(() => site.kill('SIGINT') && once(site, 'close')));
  return load;
}

for (const killsLeader of [false, true]) {
  test(`one undo brings back a column under load${killsLeader ? ', although the leader is killed' : ''}`, { skip: !python }, async (t) => {
    const cluster = await Cluster.start({ database: '' });
    const shop = await Shop.create(cluster, 'app');
    cpSync('python/undo_site', shop.directory, { recursive: true });
    Object.assign(shop.env, { PATH: `${dirname(python)}:${shop.env.PATH}`, PYTHONPATH: '.', DJANGO_SETTINGS_MODULE: 'settings' });
    await shop.sh(`django-admin migrate shop 0001; ddb sql --write --yes "${FILL}"`);
    const schema = await shop.schema();
    const load = await startSite(t, cluster, shop);
    t.after(() => cluster.stop());
    await load.advance();

    await shop.sh('django-admin migrate');
    const [{ revision }] = await shop.query("SELECT _revision AS revision FROM django_migrations WHERE name = '0002_remove_order_note'");
    await assert.rejects(shop.query('SELECT note FROM shop_order'), /no such column/);
    const beforeMinute = load.acknowledged;
    await load.advance(60_000);
    t.diagnostic(`${load.acknowledged - beforeMinute} writes in the minute after the migration`);

    const [leader, began] = [cluster.processes.indexOf(await cluster.leader()), performance.now()];
    let hasEnded = false;
    // The command has its default timeouts.
    const undo = shop.sh(`unset DDB_TIMEOUT; ddb undo ${revision} --yes`).finally(() => (hasEnded = true));
    async function killLeader() {
      await waitFor('the undo to hold the write lock', async () => hasEnded || (await isLockedByLargeWrite(shop)));
      assert.ok(!hasEnded, 'the undo ended before the kill');
      cluster.processes[leader].kill('SIGKILL');
    }
    const [output] = await Promise.all([undo, killsLeader && killLeader()]);
    t.diagnostic(`${output}, after ${Math.round(performance.now() - began)} ms`);
    assert.match(output, /^reverted 1 schema change and \d+ rows/m);

    if (killsLeader) cluster.serve(leader + 1);
    await cluster.ready();
    await load.advance();
    await load.stop();
    t.diagnostic(`${load.acknowledged} writes, of which the slowest took ${Math.round(load.slowestMs)} ms; errors: ${load.errors.join('; ') || 'none'}`);
    // A write fails only if it has waited too long for the lock, or was on its way when the leader died.
    assert.ok(load.errors.filter((error) => !error.includes('locked')).length <= (killsLeader ? VISITORS : 0));
    assert.deepEqual(await shop.schema(), schema);
    await checkOrders(shop, load);
    assert.match(await shop.sh('django-admin showmigrations'), /\[ \] 0002_remove_order_note/);
    await cluster.ddb('verify');
  });
}
