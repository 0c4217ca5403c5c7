// A cluster with two shards of one node each.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessible, fits, launch, open } from './browser.mjs';
import { Cluster } from './cluster.mjs';

test('the pages show the shards, where each table is, and a move that waits', async (t) => {
  const [main, other, browser] = await Promise.all([Cluster.start(process.env.DDB_BINARY, 1), Cluster.start(process.env.DDB_BINARY, 1, 1), launch()]);
  t.after(() => Promise.all([browser.close(), main.stop(), other.stop()]));
  await main.send('POST', '/v1/shards', { id: 1, address: other.address(101) });
  await main.send('POST', '/v1/tables', { name: 'events', columns: ['id:int'], shards: [1] });
  const page = await open(browser, `${main.address(1)}/#/tables`, { viewport: { width: 320, height: 800 } });
  const cells = (name) => page.locator('tr', { has: page.getByRole('rowheader', { name, exact: true }) }).first().locator('td');
  assert.equal(await cells('events').nth(2).textContent(), '1');
  await page.evaluate(() => { location.hash = '#/'; });
  await page.getByRole('heading', { name: 'Shards' }).waitFor();
  assert.deepEqual((await cells('1').allTextContents()).slice(0, 3), ['101', '101', '1']);
  assert.equal(await cells('101').first().textContent(), 'leader');
  await accessible(page, 'the shards');
  await fits(page, 'the shards');
  // A real move would end too soon.
  const move = { tables: ['events'], shards: [0], rows: 1500, of: 4000, problem: 'shard 1 does not answer' };
  await page.route('**/v1/shards', async (route) => route.fulfill({ json: { ...await main.get('/v1/shards'), move } }));
  await other.kill(101);
  await page.getByText('Moving events to shard 0: 1,500 of 4,000 rows; shard 1 does not answer').waitFor();
  await page.getByRole('heading', { name: 'Serving, and somebody should look' }).waitFor();
  await page.unrouteAll({ behavior: 'wait' });
  assert.deepEqual(page.faults, []);
});
