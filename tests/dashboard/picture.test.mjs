// The cluster page of three nodes under a light load. `make picture` saves it for the README and the manual.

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
  const cluster = await Cluster.start(process.env.DDB_BINARY);
  context.after(() => cluster.stop());
  await load(cluster, AbortSignal.timeout(LOAD_MS));

  const page = await open(browser, cluster.address(1), { viewport: { width: WIDTH, height: 900 }, reducedMotion: 'reduce' });
  await page.getByRole('heading', { name: 'All is well' }).waitFor();
  const chart = await page.locator('.graph').first().boundingBox();
  assert.ok(chart);
  // The picture ends below the first row of charts.
  await page.screenshot({ path: PICTURE, clip: { x: 0, y: 0, width: WIDTH, height: chart.y + chart.height + 12 } });
});
