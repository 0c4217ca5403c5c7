// The cluster page under a light load, and a table. `make picture` saves them for the README and the manual.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { launch, open } from './browser.mjs';
import { Cluster } from './cluster.mjs';

/** The file for the picture. Without one nothing is saved, so a short load is enough. */
const PICTURE = process.env.PICTURE;
const LOAD_MS = PICTURE ? 305_000 : 1_000;
const WIDTH = 1100;

/**
 * Writes rows through each node in turn and reads them from the others, at a rate that rises and falls.
 * @param {Cluster} cluster
 * @param {AbortSignal} signal ends the load
 * @returns {Promise<void>}
 */
async function load(cluster, signal) {
  await cluster.send('POST', '/v1/tables', { name: 'orders', columns: ['id:int', 'item:text'] });
  for (let id = 1; !signal.aborted; id++) {
    const row = `/v1/tables/orders/rows/${id}`;
    await cluster.send('PUT', row, { data: { item: 'tea' } }, id % 3 + 1);
    for (const step of [1, 2]) await cluster.get(row, (id + step) % 3 + 1);
    await sleep(1_000 / (10 + 5 * Math.sin(performance.now() / 12_000)));
  }
}

test('the cluster page shows healthy nodes and their load', async (context) => {
  const browser = await launch();
  context.after(() => browser.close());
  const cluster = await Cluster.start();
  context.after(() => cluster.stop());
  await load(cluster, AbortSignal.timeout(LOAD_MS));

  const page = await open(browser, cluster.address(1), { viewport: { width: WIDTH, height: 900 }, reducedMotion: 'reduce' });
  await page.getByRole('heading', { name: 'All is well' }).waitFor();
  const chart = await page.locator('.graph').first().boundingBox();
  assert.ok(chart);
  // The picture ends below the first row of charts.
  await page.screenshot({ path: PICTURE, clip: { x: 0, y: 0, width: WIDTH, height: chart.y + chart.height + 12 } });
});

test('the grid shows the tables, the declared types and an editor', async (context) => {
  const [cluster, browser] = await Promise.all([Cluster.start({ size: 1 }), launch()]);
  context.after(() => Promise.all([browser.close(), cluster.stop()]));
  const query = `CREATE TABLE customers (name TEXT); CREATE TABLE products (name TEXT);
    CREATE TABLE orders (id INTEGER PRIMARY KEY, item varchar(40), price DECIMAL, placed_at DATETIME, paid BOOLEAN);
    INSERT INTO orders SELECT key + 1, value, 2.25 + key * 1.5, datetime(1790000000 + key * 4321, 'unixepoch'), key % 3 > 0
    FROM json_each('["tea", "coffee", "dates", "honey", "almonds", "saffron", "olive oil", "cardamom"]')`;
  await cluster.send('POST', '/v1/sql', { query, write: true });
  const page = await open(browser, `${cluster.address(1)}/#/tables/orders`, { viewport: { width: 1200, height: 620 }, reducedMotion: 'reduce' });
  await page.locator('.rows tbody tr').nth(2).locator('td').nth(1).press('F2');
  assert.equal(await page.locator('.editor textarea').inputValue(), 'dates');
  await page.screenshot({ path: process.env.TABLE_PICTURE });
});
