// The search for words in the grid, and FTS5 tables.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { after, afterEach, before, test } from 'node:test';
import { promisify } from 'node:util';
import { accessible, fits, launch, open } from './browser.mjs';
import { Cluster } from './cluster.mjs';

let cluster;
let browser;
let page;

const sql = (query) => cluster.send('POST', '/v1/sql', { query, write: true });
const button = (name) => page.getByRole('button', { name });
const box = () => page.getByRole('searchbox', { name: 'Search words' });
const shows = (text) => page.getByText(text).waitFor();
const marks = () => page.locator('mark').allTextContents();

async function visit(path) {
  page = await open(browser, `${cluster.address(1)}/#/tables/${path}`);
}

async function search(words) {
  await box().fill(words);
  await box().press('Enter');
}

/** The output of the command that a part of the page offers to copy. */
async function runCopied(part) {
  const command = await page.locator(part).getByRole('button', { name: 'Copy as ddb' }).getAttribute('title');
  const script = `ddb() { "$DDB_BINARY" "$@"; }; ${command.replace(/ > \S+$/, '')}`;
  return (await promisify(execFile)('sh', ['-c', script], { env: { ...process.env, DDB_OUTPUT: 'jsonl' } })).stdout.trim().split('\n');
}

before(async () => {
  [cluster, browser] = await Promise.all([Cluster.start({ size: 1 }), launch()]);
  await sql(`PRAGMA sqlite_types = OFF; CREATE TABLE notes (id INTEGER PRIMARY KEY, body TEXT, state TEXT);
    INSERT INTO notes VALUES (1, '${'far '.repeat(100)}quite a cafe\u0301', 'done'), (2, '<b>QUICK</b> café, no cafés', 'open');
    WITH RECURSIVE n(i) AS (SELECT 101 UNION ALL SELECT i + 1 FROM n WHERE i < 300) INSERT INTO notes SELECT i, 'fox', 'open' FROM n`);
});

afterEach(async () => {
  await page.context().close();
  assert.deepEqual(page.faults, []);
});

after(() => Promise.all([browser?.close(), cluster?.stop()]));

test('words are ranked, marked as text, and kept in the address', async () => {
  await visit('notes');
  await search('"cafe" qui*');
  await shows('1–2 of 2 rows');
  assert.deepEqual(await marks(), ['QUICK', 'café', 'quite', 'cafe\u0301']);
  await shows('<b>QUICK</b> café, no cafés');
  await accessible(page, 'the matches');
  await page.setViewportSize({ width: 320, height: 800 });
  await fits(page, 'the matches');
  await search('?!');
  await shows('No row has these words.');
  await page.goBack();
  await shows('1–2 of 2 rows');
  assert.equal(await box().inputValue(), '"cafe" qui*');
  await box().fill('');
  await shows('1–100 of 202 rows');
});

test('filters, commands, exports, deletion and new rows respect the words', async () => {
  await visit('notes?filter=state=open&match=cafe');
  await shows('1–1 of 1 row');
  assert.equal((await runCopied('.bar')).length, 1);
  await page.getByText('Export', { exact: true }).click();
  assert.equal(await button('CSV').count(), 0);
  assert.equal((await runCopied('.menu[open]')).length, 2);
  await page.getByText('More', { exact: true }).click();
  assert.ok(await button('Delete the rows that pass').isDisabled());
  await page.keyboard.press('Escape');
  await sql("INSERT INTO notes VALUES (3, 'cafe', 'open'), (4, 'tea', 'open')");
  await button('1 new or changed').click();
  await shows('1–2 of 2 rows');
});

test('ranked rows grow in one page, and ordered rows have pages', async () => {
  await visit('notes?match=fox');
  await button('Show more').click();
  await shows('1–200 of 200 rows');
  assert.ok(await button('Show more').isDisabled());
  assert.equal((await runCopied('.bar')).length, 200);
  await button('body').click();
  await button('Next').click();
  await shows('101–200 of 200 rows');
  await page.goBack();
  await shows('1–100 of 200 rows');
  await page.goBack();
  await shows('1–200 of 200 rows, the best first');
});

test('a search outlasts the build of its index, and reports other errors', async () => {
  await visit('notes');
  // A real build would end too soon.
  await page.route(/match=fox/, (route) => route.fulfill({ status: 503, json: { error: { code: 'index_building', message: 'building' } } }), { times: 1 });
  await search('fox');
  await shows('The search index is being built');
  await shows('1–100 of 200 rows');
  await search('x'.repeat(5000));
  await shows('at most 4096');
});

test('an FTS5 table is searched, and its schema offers no changes', async () => {
  await sql("CREATE VIRTUAL TABLE docs USING fts5(id, tag UNINDEXED); INSERT INTO docs VALUES ('Owl', 'owl')");
  await visit('docs?match=owl');
  await shows('1–1 of 1 row');
  assert.deepEqual(await marks(), ['Owl']);
  await page.getByRole('link', { name: 'Schema' }).click();
  await shows('USING fts5(id, tag UNINDEXED)');
  assert.equal(await button(/Add a|Drop column/).count(), 0);
  await accessible(page, 'the schema');
});

test('a hashed table is searched one shard at a time', async (t) => {
  const other = await Cluster.start({ size: 1, shard: 1 });
  t.after(() => other.stop());
  await cluster.send('POST', '/v1/shards', { id: 1, address: other.address(101) });
  await cluster.send('POST', '/v1/tables', { name: 'events', columns: ['id:int', 'body:text'], shards: [0, 1] });
  for (let id = 1; id <= 11; id++) await cluster.send('POST', '/v1/tables/events/rows', { data: { id, body: 'owl' } });
  await visit('events?match=owl');
  for (const shard of ['0', '1']) {
    await page.getByRole('combobox', { name: 'in shard' }).selectOption(shard);
    const { count } = await cluster.get(`/v1/tables/events/rows?shard=${shard}`);
    await shows(`of ${count} rows in shard ${shard}`);
    assert.equal((await runCopied('.bar')).length, count);
  }
  await box().fill('');
  await shows('1–11 of 11 rows');
});
