// Daily work on an application's tables: the sidebar, keys, declared types, quoted names, and warnings.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { after, afterEach, before, test } from 'node:test';
import { accessible, fits, inSight, launch, open } from './browser.mjs';
import { Cluster, until } from './cluster.mjs';

const NAMES = ['City, State', '-x', 'a.b=c', '<i>"q"'];

let cluster;
let browser;
let page;

const quote = (name) => `"${name.replaceAll('"', '""')}"`;
const write = (query) => cluster.send('POST', '/v1/sql?timeout=30s', { query: `-- ddb dump of release 0.4\nPRAGMA sqlite_types = ON; ${query}`, write: true });
const select = async (query) => (await cluster.get(`/v1/sql?query=${encodeURIComponent(query)}`)).rows.flat();
const button = (name, within = page) => within.getByRole('button', { name, exact: true });
const cell = (column) => page.locator('.rows tbody tr').first().locator('td').nth(column);
const heading = (name) => page.getByRole('heading', { name, exact: true }).waitFor();
const question = () => page.getByRole('dialog', { name: 'Store this anyway?' });

async function visit(path) {
  const address = `${cluster.address(1)}/#/${path}`;
  if (page) await page.goto(address);
  else page = await open(browser, address);
}

async function edit(column, text) {
  await cell(column).press('F2');
  await page.locator('.editor textarea').fill(text);
  await page.keyboard.press('Enter');
}

/** Runs the command behind a button "Copy as ddb". */
async function runCopied(area) {
  const command = await button('Copy as ddb', page.locator(area)).getAttribute('title');
  return execFileSync('sh', ['-c', command.replace(/^ddb/, '"$DDB_BINARY"').replace(/--if-revision \d+/, '')], { encoding: 'utf8' });
}

before(async () => {
  [cluster, browser] = await Promise.all([Cluster.start({ size: 1 }), launch()]);
  await write(`CREATE TABLE teams (at DATETIME, price DECIMAL, team_id INTEGER PRIMARY KEY, active INTEGER);
    CREATE TABLE members (role TEXT, name TEXT, team INT REFERENCES teams ON DELETE CASCADE, PRIMARY KEY (team, name));
    CREATE TABLE places (nr INTEGER PRIMARY KEY, ${NAMES.map((name) => `${quote(name)} TEXT`)}, other TEXT);
    INSERT INTO teams VALUES ('2020-01-01 10:00:00', 3, 7, 0);
    INSERT INTO members VALUES ('coach', 'Ann', 7), ('player', 'Bob', 7), ('player', 'Cy', 7);
    INSERT INTO places VALUES (1, 'b', 'b', 'b', 'b', ''), (2, 'a', 'a', 'a', 'a', ''), (3, 'c', 'c', 'c', 'c', '')`);
});

afterEach(async () => {
  const { faults } = page;
  await page.context().close();
  page = undefined;
  assert.deepEqual(faults, []);
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

test('the grid, the row and the schema show declared types', async () => {
  await visit('tables/teams');
  await page.getByRole('columnheader', { name: 'at DATETIME' }).waitFor();
  await cell(0).getByRole('link').click();
  await page.getByLabel('price variant (DECIMAL), number').waitFor();
  await visit('tables/teams?schema=1');
  await page.getByRole('cell', { name: 'DATETIME', exact: true }).waitFor();
  await page.getByRole('cell', { name: 'time, as YYYY-MM-DD HH:MM:SS', exact: true }).waitFor();
});

test('the primary key comes first, can be edited, and names a row even after its deletion', async () => {
  await visit('tables/members?columns=role&filter=role=coach');
  await button('Delete row 7, Ann').waitFor();
  assert.deepEqual(await page.locator('.rows thead button').allTextContents(), ['team', 'name', 'role']);
  await cell(0).getByRole('link', { name: 'teams 7' }).waitFor();
  await accessible(page, 'a composite key');
  await edit(1, 'Amy');
  await cell(1).getByRole('link', { name: 'Amy' }).click();
  await heading('7, Amy');
  await visit('live');
  await write("UPDATE members SET role = 'guest' WHERE name = 'Amy'; CREATE TABLE tags (tag TEXT PRIMARY KEY); INSERT INTO tags VALUES ('new')");
  await page.getByRole('link', { name: 'tags new' }).waitFor();
  await write("DELETE FROM members WHERE name = 'Amy'");
  await page.locator('.update', { hasText: 'guest' }).getByRole('link', { name: 'members 7, Amy' }).click();
  await heading('7, Amy');
});

test('names with punctuation can be sorted, chosen, filtered, exported and copied', async () => {
  await visit('tables/places');
  await page.getByText('Columns', { exact: true }).click();
  await page.getByLabel('other').click();
  await page.getByText('4 of 5 columns').click();
  for (const [at, name] of NAMES.entries()) {
    for (const first of ['2', '3']) {
      await button(name).click();
      await cell(0).getByText(first, { exact: true }).waitFor();
    }
    await edit(at + 1, 'd');
    await page.getByText(`Changed ${name} of place 3`).waitFor();
    await runCopied('.dock');
    await page.reload();
  }
  for (const spell of [String, quote]) {
    await page.getByRole('combobox', { name: 'Filter' }).fill([...NAMES.map((name) => `${spell(name)}=a`), `${spell('nr')}>1`].join(', '));
    await page.keyboard.press('Enter');
    await button(`Remove the filter ${spell('nr')}.gt=1`).waitFor();
    await page.getByText('1–1 of 1 row').waitFor();
  }
  assert.match(await runCopied('.bar'), /City, State/);
  await page.getByText('Export', { exact: true }).click();
  const [file] = await Promise.all([page.waitForEvent('download'), button('CSV').click()]);
  assert.match(readFileSync(await file.path(), 'utf8'), /^.*"City, State".*\n.*2,a,a,a,a.*\n$/);
});

test('Escape discards what was typed into a cell', async () => {
  await write("CREATE TABLE drafts (id INTEGER PRIMARY KEY, a TEXT, b TEXT); INSERT INTO drafts VALUES (1, 'old', 'old')");
  await visit('tables/drafts');
  await cell(1).press('F2');
  await page.locator('.editor textarea').fill('discarded');
  await page.keyboard.press('Escape');
  await edit(2, 'new');
  await page.getByText(/^Changed/).waitFor();
  assert.deepEqual(await select('SELECT a, b FROM drafts'), ['old', 'new']);
});

test('a cell asks before it stores a misfit, but not about what the node converts', async () => {
  await visit('tables/teams');
  await edit(2, '4,50');
  await question().getByText('declared as DECIMAL').waitFor();
  await accessible(page, 'the question');
  await page.keyboard.press('Escape');
  assert.equal(await page.locator('.editor textarea:focus').inputValue(), '4,50');
  assert.deepEqual(await select('SELECT price FROM teams'), [3]);
  await page.keyboard.press('Enter');
  await button('Store anyway').click();
  await page.getByText('Changed price').waitFor();
  await edit(1, '+10m');
  await page.getByText('Changed at').waitFor();
  await edit(3, 'true');
  await page.getByText('Changed active').waitFor();
  assert.deepEqual(await select("SELECT price, unixepoch(at) > unixepoch('now'), active FROM teams"), ['4,50', 1, 1]);
});

test('typed text takes the format of the other rows', async () => {
  await write(`PRAGMA sqlite_types = EXACT; CREATE TABLE visits (id INTEGER PRIMARY KEY, at DATETIME, token char(32), paid BOOLEAN);
    INSERT INTO visits VALUES (1, '2023-11-14T22:13:20Z', '${'a'.repeat(32)}', 'f')`);
  await visit('tables/visits/1');
  await page.getByLabel('time, as YYYY-MM-DDTHH:MM:SSZ').fill('now');
  await page.locator('#field-token').fill('bbbbbbbb-bbbb-bbbb-bbbb-bbbbbbbbbbbb');
  await page.locator('#field-paid').fill('true');
  await button('Save').click();
  await page.getByText(/^Changed at/).waitFor();
  assert.deepEqual(await select('SELECT substr(at, 20), token, paid FROM visits'), ['Z', 'b'.repeat(32), 't']);
});

test('the forms ask too, and write nothing if the dry run gets no answer', async () => {
  await visit('tables/teams');
  await button('New row').click();
  await page.locator('#field-at').fill('<b>soon</b>');
  await page.route('**/v1/transactions?*', (route) => route.abort(), { times: 1 });
  await button('Add row').click();
  await page.getByText(/does not answer$/).waitFor();
  await button('Add row').click();
  await question().getByText('<b>soon</b>').waitFor();
  await button('Cancel', question()).click();
  assert.deepEqual(await select('SELECT team_id FROM teams'), [7]);
  await button('Add row').click();
  await button('Store anyway').click();
  await page.getByRole('link', { name: '8', exact: true }).click();
  await page.locator('#field-price').fill('$12');
  await button('Save').click();
  await button('Store anyway').click();
  await page.getByText('Changed price of team 8').waitFor();
});

test('a cell asks before it stores a vector of another length', async () => {
  for (const [kind, table] of [['EXACT', 'points'], ['OFF', 'spots']]) {
    const query = `PRAGMA sqlite_types = ${kind}; CREATE TABLE ${table} (id INTEGER PRIMARY KEY, v F32_BLOB(3)); INSERT INTO ${table} (id) VALUES (1)`;
    await cluster.send('POST', '/v1/sql', { query, write: true });
    await visit(`tables/${table}`);
    await heading(table);
    await edit(1, '[1, 2]');
    await question().getByText('declared as F32_BLOB(3)').waitFor();
    await button('Cancel', question()).click();
    assert.deepEqual(await select(`SELECT v FROM ${table}`), [null]);
    await page.locator('.editor textarea').fill('[1, 2, 3]');
    await page.keyboard.press('Enter');
    await cell(1).getByText('12 bytes').waitFor();
  }
});

test('an import shows its warnings', async () => {
  await visit('tables/teams');
  await button('Import').click();
  await page.locator('input[type=file]').setInputFiles({ name: 'teams.csv', mimeType: 'text/csv', buffer: Buffer.from('team_id,price\n20,#DIV/0!\n') });
  await page.getByRole('cell', { name: '#DIV/0!' }).waitFor();
  await button('Import', page.getByRole('dialog')).click();
  await page.locator('.dock .note').getByText('DECIMAL').waitFor();
});

test('the question before a delete names its cascades', async () => {
  const warning = () => page.getByRole('dialog').getByText(/also deletes \d rows of members/).waitFor();
  await visit('tables/teams');
  await page.getByText('More', { exact: true }).click();
  await button('Delete all rows …').click();
  await warning();
  await visit('sql?q=DELETE FROM teams WHERE team_id = 7');
  await page.getByLabel('Allow writes').check();
  await page.getByRole('button', { name: /^Run/ }).click();
  await warning();
});

test('the sidebar takes 200 tables and the keyboard, and is hidden on a phone', async () => {
  await write(Array.from({ length: 200 }, (_, n) => `CREATE TABLE app_${n}_with_a_name_that_is_longer_than_the_list (n INT)`).join(';'));
  await visit('tables/places');
  const sidebar = page.getByRole('navigation', { name: 'All tables' });
  const current = sidebar.locator('[aria-current]');
  assert.equal(await current.textContent(), 'places');
  await until('the current table is in sight', () => inSight(current));
  await fits(page, 'the sidebar');
  await accessible(page, 'the sidebar');
  await sidebar.getByRole('textbox').focus();
  for (const key of ['Tab', 'ArrowUp', 'Enter']) await page.keyboard.press(key);
  await heading('members');
  assert.equal(await sidebar.locator(':focus').textContent(), 'members');
  await sidebar.getByRole('textbox').fill('TEAM');
  await page.keyboard.press('Enter');
  await heading('teams');
  await page.setViewportSize({ width: 375, height: 700 });
  await sidebar.waitFor({ state: 'hidden' });
  await fits(page, 'a phone');
});
