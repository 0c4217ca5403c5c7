// A cluster with two shards.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessible, fits, launch, open } from './browser.mjs';
import { Cluster } from './cluster.mjs';

test('the pages show the shards, where each table is, and a move that waits', async (t) => {
  const [main, other, browser] = await Promise.all([Cluster.start({ size: 1 }), Cluster.start({ size: 1, shard: 1 }), launch()]);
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
  await page.getByRole('heading', { name: 'Shard 1 is down' }).waitFor();
  await page.unrouteAll({ behavior: 'wait' });
  assert.deepEqual(page.faults, []);
});

test('the worst shard decides the headline', async (t) => {
  const [main, other, browser] = await Promise.all([Cluster.start({ size: 1 }), Cluster.start({ size: 3, shard: 1 }), launch()]);
  t.after(() => Promise.all([browser.close(), main.stop(), other.stop()]));
  await main.send('POST', '/v1/shards', { id: 1, address: other.address(101) });
  await main.send('POST', '/v1/tables', { name: 'events', columns: ['id:int'], shards: [1] });
  await main.send('POST', '/v1/tables', { name: 'users', columns: ['id:int'] });
  const page = await open(browser, `${main.address(1)}/#/`);
  await other.kill(102);
  await page.getByRole('heading', { name: '2 of 3 nodes in shard 1 are up' }).waitFor();
  await page.getByText('If one more node fails, nothing can be written in shard 1.').waitFor();
  await other.kill(101);
  await page.locator('.verdict.bad').getByRole('heading', { name: 'Shard 1 is down' }).waitFor();
  await page.getByText('Affected tables: events', { exact: true }).waitFor();
  const troubles = page.getByRole('list', { name: 'What is wrong' }).getByRole('listitem');
  await troubles.first().getByText('Shard 1: no leader').waitFor();
  await troubles.getByText('ddb serve --id 102').waitFor();
  assert.equal(await troubles.getByText(/^(shard 1: )?node 102 /i).count(), 1);
  await page.evaluate(() => { location.hash = '#/tables'; });
  await page.locator('tr', { hasText: 'events' }).locator('td').nth(1).getByText('–').waitFor();
  assert.deepEqual(page.faults, []);
});
