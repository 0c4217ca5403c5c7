// What was: the live feed, the versions of a row, and whole commands taken back; and who may do what.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { accessible, launch, open, undo } from './browser.mjs';
import { Cluster, until } from './cluster.mjs';

let cluster;
let browser;

before(async () => {
  [cluster, browser] = await Promise.all([Cluster.start(), launch()]);
  await cluster.send('POST', '/v1/tables', { name: 'orders', columns: ['id:int', 'state', 'n:int'] });
  await cluster.send('PUT', '/v1/tables/orders/rows/1', { data: { state: 'new', n: 1 } });
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

const row = async (id) => (await cluster.get(`/v1/tables/orders/rows/${id}`)).data;

test('changes are told as they come, those of the last ten minutes first', async () => {
  const page = await open(browser, `${cluster.address(3)}/#/live?table=orders`);
  const log = page.getByRole('log');
  await log.getByText('state=new').waitFor();
  await cluster.send('PATCH', '/v1/tables/orders/rows/1', '{"data":{"n":9007199254740993}}');
  await log.getByText('n: 1 → 9007199254740993').waitFor();
  await accessible(page, 'live');
  await page.getByRole('button', { name: 'Pause' }).click();
  await cluster.send('PATCH', '/v1/tables/orders/rows/1', { data: { state: 'paid' } });
  await page.getByRole('button', { name: 'Pause' }).click();
  await log.getByText('state: new → paid').waitFor();
  assert.deepEqual(page.faults, []);
  await page.context().close();
});

test('the undo of a migration shows its preview, and asks first', async () => {
  const query = 'CREATE TABLE notes (id INTEGER PRIMARY KEY, body TEXT); INSERT INTO notes VALUES (1, 7)';
  await cluster.send('POST', '/v1/sql', { query, write: true });
  const page = await open(browser, `${cluster.address(2)}/#/sql?q=${encodeURIComponent('ALTER TABLE notes RENAME TO memos; UPDATE memos SET body = 8 WHERE id = 1')}`);
  await page.getByRole('switch', { name: 'Allow writes' }).check();
  await page.getByRole('textbox', { name: 'Query' }).press('Control+Enter');
  const question = page.getByRole('dialog', { name: 'Write to the tables' });
  await question.or(page.getByText('Changed the schema')).waitFor();
  if (await question.isVisible()) await question.locator('button.danger').click();
  const asked = page.getByRole('dialog', { name: /^Undo revision/ });
  for (const answer of ['Cancel', 'Undo it']) {
    await page.getByRole('button', { name: /^Undo ALTER/ }).click();
    await asked.getByText('rename table "memos" back to "notes"').waitFor();
    await asked.getByText('1 row changed; values return in body').waitFor();
    await accessible(page, 'the undo of a migration');
    await asked.getByRole('button', { name: answer }).click();
  }
  await page.getByText('Reverted 1 schema change and 1 row').waitFor();
  assert.equal((await cluster.get('/v1/tables/notes/rows/1')).data.body, '7');
  assert.deepEqual(page.faults, []);
  await page.context().close();
});

test('a version of a row is put back, also of one that is gone', async () => {
  const page = await open(browser, `${cluster.address(2)}/#/tables/orders/1`);
  await page.getByRole('row', { name: /insert/ }).getByRole('button', { name: 'Put back' }).click();
  await until('the first version', async () => JSON.stringify(await row(1)) === '{"id":1,"state":"new","n":1}');
  await accessible(page, 'history');
  await cluster.send('DELETE', '/v1/tables/orders/rows/1');
  await page.getByText('There is no row 1').waitFor();
  await page.getByRole('button', { name: 'Put back' }).first().click();
  await until('the row', async () => (await row(1))?.state === 'new');
  assert.deepEqual(page.faults, []);
  await page.context().close();
});

test('an old version is not put back over what was not seen, and all versions can be reached', async () => {
  for (let n = 0; n < 111; n++) await cluster.send('PUT', '/v1/tables/orders/rows/5', { data: { state: 'new', n } });
  const page = await open(browser, `${cluster.address(2)}/#/tables/orders/5`);
  const versions = page.getByRole('region', { name: 'Versions' }).locator('tbody tr');
  await page.getByRole('button', { name: 'Older versions' }).click();
  await until('all versions are there', async () => (await versions.count()) === 111);
  // The page asks for the row every five seconds: it has not seen this yet.
  await page.route('**/rows/5', (route) => (route.request().method() === 'GET' ? route.abort() : route.continue()));
  await cluster.send('PATCH', '/v1/tables/orders/rows/5', { data: { state: 'paid', n: 500 } });
  await page.unroute('**/rows/5');
  await versions.last().getByRole('button', { name: 'Put back' }).click();
  const both = page.getByRole('dialog', { name: 'Somebody was quicker' });
  await both.getByRole('cell', { name: '500' }).waitFor();
  assert.equal((await row(5)).n, 500);
  await both.getByRole('button', { name: 'Write mine' }).click();
  await until('the first version', async () => (await row(5)).n === 0);
  assert.deepEqual(page.faults, []);
  await page.context().close();
  await cluster.send('DELETE', '/v1/tables/orders/rows/5');
});

test('an import of many rows is told briefly', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'many', columns: ['id:int'] });
  const lines = Array.from({ length: 3_000 }, (_, id) => `{"id":${id}}`).join('\n');
  const headers = { 'content-type': 'application/x-ndjson' };
  assert.ok((await fetch(`${cluster.address(1)}/v1/tables/many/import`, { method: 'POST', headers, body: lines })).ok);
  const page = await open(browser, `${cluster.address(3)}/#/live?table=many`);
  await page.getByText('and 980 more rows').first().waitFor();
  assert.ok((await page.getByRole('log').locator('p').count()) < 100);
  assert.deepEqual(page.faults, []);
  await page.context().close();
});

test('changes are counted for who reads earlier ones, however many there are', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'ticks', columns: ['id:int'] });
  const put = (from, to) => Promise.all(Array.from({ length: to - from }, (_, at) => cluster.send('PUT', `/v1/tables/ticks/rows/${from + at}`, { data: {} })));
  for (let from = 0; from < 1_050; from += 50) await put(from, from + 50);
  const page = await open(browser, `${cluster.address(3)}/#/live?table=ticks`);
  const log = page.getByRole('log');
  await until('as many as are kept', async () => (await log.locator('p').count()) === 1_000);
  await log.evaluate((box) => { box.scrollTop = 0; });
  await put(2_000, 2_007);
  await page.getByRole('button', { name: '7 new: show' }).click();
  await log.getByText('ticks 2006').waitFor();
  assert.deepEqual(page.faults, []);
  await page.context().close();
});

test('a node that sends changes is not called silent, even if its status is late', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'beats', columns: ['id:int', 'n:int'] });
  const page = await open(browser, `${cluster.address(1)}/#/live?table=beats`);
  let asked = 0;
  await page.route('**/v1/status', () => { asked += 1; });
  let n = 0;
  await until('two requests have been given up', async () => {
    await cluster.send('PUT', '/v1/tables/beats/rows/1', { data: { n: n++ } });
    return asked > 2;
  });
  assert.equal(await page.getByText('does not answer').count(), 0);
  await page.context().close();
});

test('a deletion of many rows is taken back as one', async () => {
  await cluster.send('PUT', '/v1/tables/orders/rows/2', { data: { state: 'new' } });
  const page = await open(browser, `${cluster.address(2)}/#/tables/orders`);
  await page.getByText('More', { exact: true }).click();
  await page.getByRole('button', { name: 'Delete all rows' }).click();
  await page.getByRole('button', { name: 'Delete 2 rows' }).click();
  await page.getByText('There are no rows yet.').waitFor();
  await undo(page);
  await page.getByText('1–2 of 2 rows').waitFor();
  await page.getByText('Reverted 2 rows').waitFor();
  await undo(page);
  await page.getByText('There are no rows yet.').waitFor();
  assert.deepEqual(page.faults, []);
  await page.context().close();
});

test('another node is given the lead', async () => {
  const page = await open(browser, cluster.address(1));
  await page.getByRole('button', { name: 'Let node 2 lead' }).click();
  await page.getByText('Node 2 leads').first().waitFor();
  assert.equal((await cluster.get('/v1/status')).leader.id, 2);
  await page.context().close();
});

test('where one has to log in, the page asks, and its tab forgets', async () => {
  const page = await open(browser, `${cluster.address(1)}/#/access`);
  await page.getByRole('button', { name: 'New user' }).click();
  await page.getByLabel('Name').fill('sara');
  await page.getByLabel('Rights').fill('admin');
  await page.getByLabel('Password').fill('correct horse');
  await page.getByRole('button', { name: 'Create user' }).click();
  await page.getByRole('rowheader', { name: 'sara' }).waitFor();
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.getByLabel('User').fill('sara');
  await page.getByLabel('Password').fill('correct horse');
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.getByText('You are sara').waitFor();
  await accessible(page, 'access');
  await page.getByLabel('Logins').selectOption('on');
  await page.getByRole('button', { name: 'Turn to on' }).click();
  await page.getByText('Everybody has to log in.').waitFor();
  const other = await open(browser, `${cluster.address(2)}/#/tables/orders`);
  await other.getByRole('heading', { name: 'Log in' }).waitFor();
  await accessible(other, 'log in');
  await other.getByLabel('User').fill('sara');
  await other.getByLabel('Password').fill('correct horse');
  await other.getByRole('button', { name: 'Log in' }).click();
  await other.getByRole('heading', { name: 'orders' }).waitFor();
  assert.deepEqual([...page.faults, ...other.faults], []);
  await Promise.all([page.context().close(), other.context().close()]);
});
