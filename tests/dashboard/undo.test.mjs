// The page reverts and writes only what was meant: the history, the questions before SQL and an undo, and double clicks.

import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { accessible, fits, launch, open, runSql, undo } from './browser.mjs';
import { Cluster } from './cluster.mjs';

let cluster;
let browser;
let page;

const sql = async (query) => JSON.parse(await cluster.send('POST', '/v1/sql', { query, write: true }));
const select = async (query) => (await cluster.get(`/v1/sql?query=${encodeURIComponent(query)}`)).rows;
const button = (name) => page.getByRole('button', { name, exact: true });
const shows = (text) => page.getByText(text).waitFor();
const question = () => page.getByRole('dialog', { name: 'Write to the tables' });
const preview = () => page.getByRole('dialog', { name: /^Undo revision/ });
const offers = () => page.locator('.dock').getByRole('button', { name: /^Undo/ });

async function visit(path, options) {
  page = await open(browser, `${cluster.address(1)}/#/${path}`, options);
}

/** Clicks the middle of an element, and returns what clicks that place again. Its pause does not depend on this machine. */
async function firstClick(locator) {
  await locator.hover();
  const [box, session, start] = [await locator.boundingBox(), await page.context().newCDPSession(page), Date.now()];
  const place = { x: box.x + box.width / 2, y: box.y + box.height / 2, button: 'left', clickCount: 1 };
  const click = async (ms) => {
    for (const type of ['mousePressed', 'mouseReleased']) await session.send('Input.dispatchMouseEvent', { type, ...place, timestamp: (start + ms) / 1_000 });
  };
  await click(0);
  return click;
}

before(async () => {
  [cluster, browser] = await Promise.all([Cluster.start({ size: 1 }), launch()]);
});

afterEach(async () => {
  await page.context().close();
  assert.deepEqual(page.faults, []);
});

after(() => Promise.all([browser?.close(), cluster?.stop()]));

test('a message names its statement, and the history still undoes the migration before it', async () => {
  await sql("CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT, email TEXT); INSERT INTO users VALUES (1, 'Ann', 'a@x')");
  await visit('sql');
  await runSql(page, 'ALTER TABLE users DROP COLUMN email');
  await question().getByText('Drop column "email" of table "users" with its values').waitFor();
  assert.doesNotMatch(await question().textContent(), /cannot be undone/);
  await button('Change the schema').click();
  await button('Undo ALTER TABLE users DROP COLUMN email').waitFor();
  const insert = "INSERT INTO users VALUES (2, '<b>Bob</b>')";
  await runSql(page, insert);
  await button(`Undo ${insert}`).click();
  for (const text of [insert, 'This reverts 1 row of users.']) await preview().getByText(text).waitFor();
  await button('Cancel').click();
  await page.getByRole('link', { name: 'History' }).click();
  await page.reload();
  await page.getByRole('row', { name: 'users inserted 1 row' }).waitFor();
  await accessible(page, 'the history');
  await page.getByRole('row', { name: 'users altered the table' }).getByRole('button').click();
  const item = preview().getByText('bring back column "email"');
  const [inner, outer] = [await item.boundingBox(), await preview().boundingBox()];
  assert.ok(inner.x - outer.x >= 36, 'the bullets have no room');
  await page.setViewportSize({ width: 320, height: 700 });
  await button('Undo it').click();
  await shows('Reverted 1 schema change');
  await fits(page, 'the history');
  assert.deepEqual(await select('SELECT * FROM users'), [[1, 'Ann', 'a@x'], [2, '<b>Bob</b>', null]]);
});

test('the history has the commands of others, in pages, and says why one cannot be undone', async () => {
  await sql('CREATE TABLE counts (id INTEGER PRIMARY KEY, n INT)');
  const { revision } = await sql('INSERT INTO counts VALUES (1, 0)');
  for (let n = 0; n < 100; n++) await sql('UPDATE counts SET n = n + 1');
  await visit('history');
  await page.getByRole('link', { name: 'Older' }).click();
  await button(`Undo revision ${revision}`).click();
  await page.getByRole('alert').getByText(/changed/).first().waitFor();
  await page.getByRole('link', { name: 'Newest' }).click();
  await button(`Undo revision ${revision + 100}`).click();
  await button('Undo it').click();
  await button(`Undo revision ${revision + 101}`).waitFor();
  assert.deepEqual(await select('SELECT n FROM counts'), [[99]]);
});

test('a trigger is dropped after a question, and its Undo leaves the update before it alone', async () => {
  await sql('CREATE TABLE t (n INT); INSERT INTO t VALUES (1); CREATE TRIGGER tr AFTER DELETE ON t BEGIN SELECT 1; END');
  await visit('sql');
  await runSql(page, 'UPDATE t SET n = 2');
  await shows('Changed 1 row');
  await runSql(page, 'DROP TRIGGER tr');
  await question().getByText('Drop trigger "tr"').waitFor();
  await button('Change the schema').click();
  await shows(/^the schema changed in/);
  await undo(page);
  await shows('Reverted 1 schema change');
  assert.deepEqual(await select("SELECT n, name FROM t, sqlite_master WHERE type = 'trigger'"), [[2, 'tr']]);
});

test('what changes nothing offers no Undo, which would be that of another command', async () => {
  await sql('CREATE TABLE empty (n INT); CREATE VIEW doomed AS SELECT 1');
  await visit('sql');
  await runSql(page, 'DROP VIEW IF EXISTS doomed');
  await question().waitFor();
  await sql('DROP VIEW doomed');
  await button('Change the schema').click();
  await shows('Nothing had to be changed');
  assert.equal(await offers().count(), 0);
  await runSql(page, 'INSERT INTO empty VALUES (1)');
  await offers().waitFor();
  await runSql(page, 'DROP TRIGGER IF EXISTS missing');
  await shows('Nothing had to be changed');
  assert.equal(await offers().count(), 0);
  await page.goto(`${cluster.address(1)}/#/tables/empty?filter=n=7`);
  await page.getByText('More', { exact: true }).click();
  await button('Delete the rows that pass …').click();
  await button('Delete 0 rows').click();
  await shows('Deleted 0 rows');
  assert.equal(await offers().count(), 0);
});

test('a column that no undo brings back is said to be lost, and then none is offered', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'own', columns: ['id:int', 'note'] });
  await visit('sql');
  await runSql(page, 'ALTER TABLE OWN DROP COLUMN note');
  await question().getByText('This cannot be undone').waitFor();
  await button('Change the schema').click();
  await shows('Changed the schema');
  assert.equal(await offers().count(), 0);
});

test('the schema of an exact table offers no other type, and undoes the drop of a column', async () => {
  await sql("CREATE TABLE pets (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO pets VALUES (1, 'Rex')");
  await visit('tables/pets?schema=1');
  await button('Drop column name').click();
  assert.equal(await page.getByLabel(/^Type of/).count(), 0);
  await shows('Undo can bring them back');
  await button('Drop column').click();
  await undo(page);
  await page.getByLabel('Name of name').waitFor();
  assert.deepEqual(await select('SELECT name FROM pets'), [['Rex']]);
});

test('a double click deletes one row, and a later click the next', async () => {
  await sql('CREATE TABLE lines (id INTEGER PRIMARY KEY); INSERT INTO lines VALUES (1), (2), (3), (4)');
  await visit('tables/lines', { doubleClicks: true });
  const click = await firstClick(button('Delete row 1'));
  await button('Delete row 1').waitFor({ state: 'detached' });
  await click(450);
  await button('Delete row 4').dblclick();
  await shows('Deleted line 4');
  await button('Delete row 4').waitFor({ state: 'detached' });
  assert.deepEqual(await select('SELECT id FROM lines'), [[2], [3]]);
  await click(1_500);
  await shows('Deleted line 2');
  assert.equal(page.requests.filter((request) => request.method() === 'DELETE').length, 3);
});

test('a double click runs a statement once, and still sorts twice', async () => {
  await sql('CREATE TABLE clicks (n INT)');
  await visit('sql?q=INSERT INTO clicks VALUES (1)', { doubleClicks: true });
  await page.getByLabel('Allow writes').check();
  const run = await firstClick(page.getByRole('button', { name: /^Run/ }));
  await shows('Changed 1 row');
  await run(300);
  await page.goto(`${cluster.address(1)}/#/tables/clicks`);
  const sort = await firstClick(button('n'));
  await page.locator('[aria-sort=ascending]').waitFor();
  await sort(300);
  await page.locator('[aria-sort=descending]').waitFor();
  assert.equal(page.requests.filter((request) => request.url().includes('/v1/sql')).length, 2, 'a dry run, and the write');
  assert.deepEqual(await select('SELECT n FROM clicks'), [[1]]);
});
