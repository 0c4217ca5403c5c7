// What people do with tables, by mouse and by keyboard: create, insert, filter, edit, undo, import, export, query.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { after, before, beforeEach, test } from 'node:test';
import { promisify } from 'node:util';
import { accessible, inSight, launch, open, undo } from './browser.mjs';
import { Cluster, until } from './cluster.mjs';

const execute = promisify(execFile);

let cluster;
let browser;
let page;

before(async () => {
  [cluster, browser] = await Promise.all([Cluster.start(), launch()]);
});

beforeEach(async () => {
  assert.deepEqual(page?.faults ?? [], []);
  await page?.context().close();
  page = await open(browser, `${cluster.address(2)}/#/tables`);
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

const rows = (table) => `/v1/tables/${table}/rows`;
const cell = (row, column) => page.locator(`tbody tr:nth-child(${row}) td:nth-child(${column})`);
/** The text of an answer, in which no digit has been touched. */
const exact = async (path) => (await fetch(cluster.address(1) + path)).text();

test('a table is created, filled and dropped by mouse', async () => {
  await page.getByRole('button', { name: 'New table' }).click();
  await page.getByRole('textbox', { name: 'Name', exact: true }).first().fill('pets');
  await page.getByRole('button', { name: 'Create table' }).click();
  await page.getByRole('heading', { name: 'pets' }).waitFor();
  await page.getByRole('button', { name: 'New row' }).click();
  await page.getByLabel(/^id/).fill('7');
  await page.getByLabel(/^name text/).fill('Rex');
  await page.getByRole('button', { name: 'Add row' }).click();
  await cell(1, 2).getByText('Rex').waitFor();
  assert.equal(JSON.parse(await exact(`${rows('pets')}/7`)).data.name, 'Rex');
  await page.getByText('More', { exact: true }).click();
  await page.getByRole('button', { name: 'Drop this table' }).click();
  const drop = page.getByRole('button', { name: 'Drop table' });
  assert.ok(await drop.isDisabled());
  await page.getByLabel(/^Type pets/).fill('pets');
  await drop.click();
  await page.getByText('Dropped the table pets').waitFor();
  assert.equal((await fetch(`${cluster.address(1)}/v1/tables/pets`)).status, 404);
  await undo(page);
  await page.getByText('Brought back pets with 1 row').waitFor();
  assert.equal(JSON.parse(await exact(`${rows('pets')}/7`)).data.name, 'Rex');
  await cluster.send('DELETE', '/v1/tables/pets');
});

test('cells are edited by keyboard, exact to the last digit, and undone', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'exact', columns: ['id:int', 'n:int', 'x:float', 'doc:json', 't:text'] });
  await cluster.send('PUT', `${rows('exact')}/9223372036854775807`, `{"data":{"n":-9223372036854775808,"x":0.1,"doc":{"b":1.50,"10":2,"9":1},"t":""}}`);
  await page.goto(`${cluster.address(2)}/#/tables/exact`);
  await cell(1, 1).getByText('9223372036854775807').waitFor();
  assert.equal(await cell(1, 2).textContent(), '-9223372036854775808');
  assert.equal(await cell(1, 4).textContent(), '{"b":1.50,"10":2,"9":1}');
  assert.equal(await cell(1, 5).textContent(), '""');
  await cell(1, 1).focus();
  await page.keyboard.press('ArrowRight');
  await page.keyboard.press('Enter');
  await page.keyboard.type('9007199254740993');
  await page.keyboard.press('Enter');
  await page.getByText('Changed n of exact').waitFor();
  assert.equal(await page.getByRole('button', { name: /new or changed/ }).count(), 0, 'one’s own change is news');
  assert.match(await exact(rows('exact')), /"n":9007199254740993,"x":0.1/);
  await page.keyboard.press('ArrowRight');
  await page.keyboard.press('ArrowRight');
  await page.keyboard.press('Enter');
  await page.keyboard.press('Control+A');
  await page.keyboard.type('{"b":2.50,"10":[],"9":0.10}');
  await page.keyboard.press('Enter');
  await page.getByText('Changed doc of exact').waitFor();
  assert.match(await exact(rows('exact')), /"doc":\{"b":2.50,"10":\[\],"9":0.10\}/);
  await undo(page);
  await until('the value of before', async () => (await exact(rows('exact'))).includes('"doc":{"b":1.50,"10":2,"9":1}'));
  await cell(1, 4).getByText('{"b":1.50').waitFor();
  // Null and an empty text are two things, and each can be typed.
  await cell(1, 5).dblclick();
  await page.getByRole('button', { name: 'null', exact: true }).click();
  await page.getByRole('textbox', { name: 't', exact: true }).press('Enter');
  await until('null', async () => (await exact(rows('exact'))).includes('"t":null'));
});

test('somebody else was quicker: both versions are shown', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'shared', columns: ['id:int', 'name'] });
  await cluster.send('PUT', `${rows('shared')}/1`, { data: { name: 'old' } });
  await page.goto(`${cluster.address(2)}/#/tables/shared`);
  await cell(1, 2).dblclick();
  await page.keyboard.type('mine');
  await cluster.send('PATCH', `${rows('shared')}/1`, { data: { name: 'theirs' } });
  await page.keyboard.press('Enter');
  const both = page.getByRole('dialog', { name: 'Somebody was quicker' });
  await both.getByText('theirs', { exact: true }).waitFor();
  assert.match(await exact(`${rows('shared')}/1`), /theirs/);
  assert.equal(page.requests.filter((request) => request.method() === 'PATCH').length, 1);
  await both.getByRole('button', { name: 'Write mine' }).click();
  await until('mine', async () => (await exact(`${rows('shared')}/1`)).includes('mine'));
});

test('what others changed or deleted is not deleted, written over or lost unseen', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'contested', columns: ['id:int', 'name'] });
  for (const id of [1, 2]) await cluster.send('PUT', `${rows('contested')}/${id}`, { data: { name: 'old' } });
  await page.goto(`${cluster.address(2)}/#/tables/contested`);
  await cell(2, 2).dblclick();
  await page.keyboard.type('a long thought');
  await cluster.send('DELETE', `${rows('contested')}/2`);
  await cluster.send('PATCH', `${rows('contested')}/1`, { data: { name: 'theirs' } });
  await page.keyboard.press('Enter');
  const both = page.getByRole('dialog', { name: 'Somebody was quicker' });
  await both.getByText('The row was deleted after you had read it').waitFor();
  await both.getByRole('cell', { name: 'a long thought' }).waitFor();
  await accessible(page, 'a conflict');
  await both.getByRole('button', { name: 'Discard mine' }).click();
  await cell(1, 2).getByText('theirs').waitFor();
  await cluster.send('PATCH', `${rows('contested')}/1`, { data: { name: 'newer' } });
  await cell(1, 2).hover();
  await page.getByRole('button', { name: 'Delete row 1' }).click();
  await both.getByRole('cell', { name: 'newer' }).waitFor();
  assert.match(await exact(`${rows('contested')}/1`), /newer/);
  await both.getByRole('button', { name: 'Delete it' }).click();
  await until('it is deleted', async () => JSON.parse(await exact(rows('contested'))).count === 0);
});

test('what was not shown comes back too, and line ends stay', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'wide', columns: ['id:int', 'name', 'note', 'doc:json'] });
  const whole = '"data":{"id":1,"name":"Ann","note":"a\\r\\nb\\r\\nc","doc":{"b":1.50}}';
  await cluster.send('PUT', `${rows('wide')}/1`, '{"data":{"name":"Ann","note":"a\\r\\nb\\r\\nc","doc":{"b":1.50}}}');
  await page.goto(`${cluster.address(2)}/#/tables/wide?columns=name`);
  await cell(1, 2).hover();
  await page.getByRole('button', { name: 'Delete row 1' }).click();
  await undo(page);
  await page.getByText('Reverted 1 row').waitFor();
  assert.ok((await exact(`${rows('wide')}/1`)).includes(whole), await exact(`${rows('wide')}/1`));
  await page.goto(`${cluster.address(2)}/#/tables/wide?columns=note`);
  await cell(1, 2).getByText(/^a/).waitFor();
  await cell(1, 2).dblclick();
  await page.keyboard.press('Control+End');
  await page.keyboard.type('!');
  await page.keyboard.press('Enter');
  await until('the sign is there, and the line ends are', async () => (await exact(`${rows('wide')}/1`)).includes('"a\\r\\nb\\r\\nc!"'));
  await page.goto(`${cluster.address(2)}/#/tables/wide/1`);
  const note = page.getByRole('textbox', { name: /^note/ });
  await note.press('Control+End');
  await note.pressSequentially('?');
  await page.getByRole('button', { name: 'Save' }).click();
  await until('also on the page of the row', async () => (await exact(`${rows('wide')}/1`)).includes('"a\\r\\nb\\r\\nc!?"'));
});

test('the schema is changed after a question where values would change, and taken back', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'places', columns: ['id:int', 'zip:text'] });
  await cluster.send('PUT', `${rows('places')}/1`, { data: { zip: '00501' } });
  const columns = async () => (await cluster.get('/v1/tables/places')).columns.map((column) => column.name).join();
  await page.goto(`${cluster.address(2)}/#/tables/places?schema=1`);
  await page.getByLabel('Type of zip').press('ArrowDown');
  const asked = page.getByRole('dialog', { name: 'Change zip to int' });
  await asked.getByText('007 becomes 7').waitFor();
  await asked.getByRole('button', { name: 'Cancel' }).click();
  assert.equal(await page.getByLabel('Type of zip').inputValue(), 'text');
  assert.match(await exact(`${rows('places')}/1`), /"00501"/);
  await page.getByRole('button', { name: 'Add a column' }).click();
  await page.getByLabel('Name', { exact: true }).fill('town');
  await page.getByRole('button', { name: 'Add to the table' }).click();
  await page.getByText('added town').waitFor();
  // An undo that fails can be tried again.
  await page.route('**/v1/tables/places', (route) => (route.request().method() === 'PATCH' ? route.abort() : route.continue()));
  await page.getByRole('button', { name: 'Undo' }).click();
  await page.getByRole('alert').getByText('does not answer').first().waitFor();
  await page.unroute('**/v1/tables/places');
  await page.getByRole('button', { name: 'Undo' }).click();
  await until('the column is gone', async () => (await columns()) === 'id,zip');
  await page.getByLabel('Columns of the new index').fill('zip');
  await page.getByRole('button', { name: 'Add an index' }).click();
  await page.getByText('index on zip').waitFor();
  await page.getByRole('button', { name: 'Undo' }).click();
  await until('the index is gone', async () => !(await cluster.get('/v1/tables/places')).indexes?.length);
});

test('tables of others are counted, and those of this page can be taken back', async () => {
  await page.getByRole('button', { name: 'New table' }).click();
  await page.getByRole('textbox', { name: 'Name', exact: true }).first().fill('mistaken');
  await page.getByRole('button', { name: 'Create table' }).click();
  await page.getByRole('heading', { name: 'mistaken' }).waitFor();
  await page.getByRole('button', { name: 'Undo' }).click();
  await page.getByRole('heading', { name: 'Tables' }).waitFor();
  assert.equal((await fetch(`${cluster.address(1)}/v1/tables/mistaken`)).status, 404);
  await page.locator('tbody tr').first().waitFor();
  const shown = await page.locator('tbody tr').count();
  await cluster.send('POST', '/v1/tables', { name: 'aaa', columns: ['id:int'] });
  const news = page.getByRole('button', { name: '1 new or gone: show' });
  await news.waitFor();
  assert.equal(await page.locator('tbody tr').count(), shown);
  await news.click();
  await page.getByRole('link', { name: 'aaa' }).waitFor();
});

test('others’ rows are counted and shown when asked for', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'busy', columns: ['id:int', 'name'] });
  await cluster.send('PUT', `${rows('busy')}/2`, { data: { name: 'first' } });
  await page.goto(`${cluster.address(2)}/#/tables/busy`);
  await cell(1, 2).getByText('first').waitFor();
  await cluster.send('PUT', `${rows('busy')}/1`, { data: { name: 'second' } });
  await page.getByRole('button', { name: '1 new or changed: show' }).waitFor();
  assert.equal(await page.locator('tbody tr').count(), 1);
  await page.getByRole('button', { name: '1 new or changed: show' }).click();
  await cell(1, 2).getByText('second').waitFor();
  await cluster.send('DELETE', `${rows('busy')}/1`);
  await page.getByRole('button', { name: '1 gone: show' }).click();
  await cell(1, 2).getByText('first').waitFor();
});

test('a file becomes a table; it is filtered, sorted and exported', async () => {
  const lines = Array.from({ length: 250 }, (_, at) => `${at + 1},Name ${at % 10},${at % 7}.5`);
  const csv = ['ID,First Name,score', ...lines].join('\n');
  await page.getByRole('button', { name: 'Import a file' }).click();
  await page.locator('input[type=file]').setInputFiles({ name: 'people.csv', mimeType: 'text/csv', buffer: Buffer.from(csv) });
  await page.getByLabel('Type of score').waitFor();
  assert.equal(await page.getByLabel('Type of score').inputValue(), 'float');
  await page.getByRole('button', { name: 'Import', exact: true }).click();
  await page.getByText('Imported 250 rows into people').waitFor();
  await page.getByText('1–100 of 250 rows').waitFor();
  await page.locator('tbody tr').last().scrollIntoViewIfNeeded();
  for (const name of ['score', 'Next']) assert.ok(await inSight(page.getByRole('button', { name })), `${name} is out of sight beside the last row`);
  await page.getByRole('button', { name: 'Next' }).click();
  await page.getByText('101–200 of 250 rows').waitFor();
  const filter = page.getByRole('combobox', { name: 'Filter' });
  await filter.fill('fir');
  await filter.press('ArrowDown');
  await filter.press('Enter');
  assert.equal(await filter.inputValue(), 'First_Name');
  await filter.press('End');
  await filter.pressSequentially('=Name 3');
  await filter.press('Enter');
  await page.getByText('of 25 rows').waitFor();
  await page.getByRole('button', { name: 'score' }).click();
  await page.getByRole('button', { name: 'score' }).click();
  await cell(1, 3).getByText('6.5').waitFor();
  assert.match(page.url(), /#\/tables\/people\?filter=First_Name=Name\+3&order=-score$/);
  await page.getByText('Export', { exact: true }).click();
  const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'CSV', exact: true }).click()]);
  const exported = await readFile(await download.path(), 'utf8');
  const scores = exported.trim().split('\n').slice(1).map((line) => Number(line.split(',')[2]));
  assert.deepEqual([scores.length, scores], [25, scores.toSorted((a, b) => b - a)]);
  const command = await page.locator('.menu[open]').getByRole('button', { name: 'Copy as ddb' }).getAttribute('title');
  assert.equal((await execute('sh', ['-c', command.replace(/^ddb/, '"$DDB_BINARY"').replace(/ > \S+$/, '')])).stdout, exported);
});

test('a file with any header becomes a table, by drop, at the second try too', async () => {
  const drop = (text) => page.evaluate((text) => {
    const dataTransfer = new DataTransfer();
    dataTransfer.items.add(new File([text], 'people.csv', { type: 'text/csv' }));
    (document.querySelector('dialog') ?? document.body).dispatchEvent(new DragEvent('drop', { dataTransfer, bubbles: true, cancelable: true }));
  }, text);
  await page.getByRole('button', { name: 'Import a file' }).click();
  await drop('id,Straße,PLZ,2019,名前,年齢,total\n1,Allee 1,01067,5,Ann,7,1\n2,Allee 2,01069,6,Bob,8,none\n');
  await page.getByLabel('Name of the table').fill('anywhere');
  await page.getByLabel('Type of total').selectOption('int');
  const create = page.getByRole('dialog').getByRole('button', { name: 'Import', exact: true });
  await create.click();
  await page.getByRole('alert').getByText(/line 3.*anywhere was removed again/s).waitFor();
  assert.equal((await fetch(`${cluster.address(1)}/v1/tables/anywhere`)).status, 404);
  await page.getByLabel('Type of total').selectOption('text');
  await create.click();
  await page.getByText('Imported 2 rows into anywhere').waitFor();
  const data = JSON.parse(await exact(`${rows('anywhere')}/1`)).data;
  assert.deepEqual(data, { id: 1, Stra_e: 'Allee 1', PLZ: '01067', c2019: 5, column: 'Ann', column_2: 7, total: '1' });
  await undo(page);
  await page.getByText('Dropped the table anywhere again').waitFor();
  assert.equal((await fetch(`${cluster.address(1)}/v1/tables/anywhere`)).status, 404);
});

test('a file gets the types that the command gives it, and the options that its hints name', async () => {
  const lines = Array.from({ length: 20_000 }, (_, at) => `${at + 1},10115,${at},Ann`);
  const buffer = Buffer.from(['id,zip,n,name', ...lines, '20001,00501,NA,Zo\xeb'].join('\n'), 'latin1');
  await page.getByRole('button', { name: 'Import a file' }).click();
  await page.locator('input[type=file]').setInputFiles({ name: 'zips.csv', mimeType: 'text/csv', buffer });
  await page.getByRole('alert').getByText(/encoding=/).waitFor();
  await page.getByText('How to read the file').click();
  await page.getByLabel('encoding').fill('windows-1252');
  await page.getByText(/null=NA reads it as null/).waitFor();
  await page.getByLabel('null', { exact: true }).fill('NA');
  await until('n is a number', async () => (await page.getByLabel('Type of n', { exact: true }).inputValue()) === 'int');
  await accessible(page);
  await page.getByRole('button', { name: 'Import', exact: true }).click();
  await page.getByText(/Imported 20.001 rows into zips/).waitFor();
  assert.deepEqual(JSON.parse(await exact(`${rows('zips')}/20001`)).data, { id: 20001, zip: '00501', n: null, name: 'Zoë' });
});

test('filters are typed as in the placeholder or the shell, and a bare word gets a message', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'ages', columns: ['id:int', 'name:text', 'age:int'] });
  for (const [name, age] of [['Ahmed', 21], ['Ahmed', 19], ['Al Amin', 30], ['x age=1', 5]]) await cluster.send('POST', '/v1/tables/ages/rows', { data: { name, age } });
  const filter = page.getByRole('combobox', { name: 'Filter' });
  for (const [text, chips] of [
    ['name=Ahmed, age.gt=20', ['name=Ahmed', 'age.gt=20']], ['name=Al Amin age.gt=20', ['name=Al Amin', 'age.gt=20']],
    ['age > 20 and age<=21', ['age.gt=20', 'age.le=21']], ['age.in=19,20', ['age.in=19,20']], ['name="x age=1"', ['name=x age=1']],
  ]) {
    await page.goto(`${cluster.address(2)}/#/tables/ages`);
    await page.getByText('of 4 rows').waitFor();
    await filter.fill(text);
    await filter.press('Enter');
    await page.getByText(/of 1 row$/).waitFor();
    assert.deepEqual(await page.getByTitle('Change this filter').allTextContents(), chips);
  }
  await filter.fill('Ahmed');
  await filter.press('Enter');
  await page.getByRole('alert').getByText('name.contains=Ahmed').waitFor();
});

test('a bad line of a file is told with its number', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'strict', columns: ['id:int', 'n:int'] });
  await page.goto(`${cluster.address(2)}/#/tables/strict`);
  await page.getByRole('button', { name: 'Import', exact: true }).click();
  await page.locator('input[type=file]').setInputFiles({ name: 'bad.csv', mimeType: 'text/csv', buffer: Buffer.from('id,n\n1,1\n2,two\n') });
  await page.getByRole('dialog').getByRole('button', { name: 'Import', exact: true }).click();
  await page.getByRole('alert').getByText(/line 3/).waitFor();
});

test('rows are deleted after it was said how many, and one comes back', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'old', columns: ['id:int', 'name'] });
  for (const id of [1, 2, 3]) await cluster.send('PUT', `${rows('old')}/${id}`, { data: { name: `n${id % 2}` } });
  await page.goto(`${cluster.address(2)}/#/tables/old?filter=name=n1`);
  await cell(1, 2).hover();
  await page.getByRole('button', { name: 'Delete row 1' }).click();
  await undo(page);
  await page.getByText('Reverted 1 row').waitFor();
  await page.getByText('More', { exact: true }).click();
  await page.getByRole('button', { name: 'Delete the rows that pass' }).click();
  await page.getByRole('button', { name: 'Delete 2 rows' }).click();
  await page.getByText('Deleted 2 rows of old').waitFor();
  assert.equal(JSON.parse(await exact(rows('old'))).count, 1);
});

test('a query runs, and tells its plan and its mistakes', async () => {
  await page.goto(`${cluster.address(2)}/#/sql`);
  const query = page.getByRole('textbox', { name: 'Query' });
  await query.fill('SELECT 9223372036854775807 AS big, NULL AS missing');
  await query.press('Control+Enter');
  await page.getByRole('cell', { name: '9223372036854775807' }).waitFor();
  await query.fill('WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20000) SELECT i FROM n');
  await page.getByRole('button', { name: 'Run' }).click();
  await page.getByText('There are more rows than the 10,000 that are shown').waitFor();
  await query.fill("SELECT 1 AS id, 2 AS id, '2026-03-01T09:30:00Z' AS seen");
  await query.press('Control+Enter');
  await page.getByRole('cell', { name: '2026-03-01T09:30:00Z' }).waitFor();
  const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Save as JSON' }).click()]);
  assert.match(await readFile(await download.path(), 'utf8'), /"id":1,"id_2":2/);
  await query.fill('SELEC 1');
  await query.press('Control+Enter');
  await page.getByRole('alert').getByText(/syntax error/).waitFor();
});

test('a file for Excel has no formulas, and CSV stays exact', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'sums', columns: ['id:int', 'x', 'n:int'] });
  await cluster.send('PUT', `${rows('sums')}/1`, { data: { x: '=1+1', n: -1 } });
  const saved = async (name) => {
    const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name }).click()]);
    return readFile(await download.path(), 'utf8');
  };
  const excel = "\ufeffid,x,n\n1,'=1+1,-1\n";
  await page.goto(`${cluster.address(2)}/#/tables/sums`);
  await page.getByText('Export', { exact: true }).click();
  assert.equal(await saved('CSV for Excel'), excel);
  await page.goto(`${cluster.address(2)}/#/sql`);
  await page.getByRole('textbox', { name: 'Query' }).fill('SELECT * FROM sums');
  await page.getByRole('button', { name: 'Run' }).click();
  assert.equal(await saved('Save for Excel'), excel);
  assert.equal(await saved('Save as CSV'), 'id,x,n\n1,=1+1,-1\n');
});

test('statements write once they may: many rows after a question, and all of it can be undone', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'marks', columns: ['id:int', 'grade'] });
  for (const id of [1, 2, 3]) await cluster.send('PUT', `${rows('marks')}/${id}`, { data: { grade: 'C' } });
  const grades = async () => JSON.parse(await exact(rows('marks'))).rows.map((row) => row.data.grade).join('');
  await page.goto(`${cluster.address(2)}/#/sql`);
  const query = page.getByRole('textbox', { name: 'Query' });
  await query.fill("UPDATE marks SET grade = 'A'");
  await query.press('Control+Enter');
  await page.getByRole('alert').getByText('Turn on “Allow writes”').waitFor();
  await page.getByRole('switch', { name: 'Allow writes' }).check();
  await page.getByRole('button', { name: 'Dry run' }).click();
  await page.getByText('Change all 3 rows of marks').waitFor();
  await accessible(page, 'a dry run');
  await query.press('Control+Enter');
  const asked = page.getByRole('dialog', { name: 'Write to the tables' });
  await asked.getByText('Change all 3 rows of marks').waitFor();
  assert.equal(await grades(), 'CCC');
  await asked.getByRole('button', { name: 'Change 3 rows' }).click();
  await page.getByText('Changed 3 rows').waitFor();
  assert.equal(await grades(), 'AAA');
  await undo(page);
  await until('the grades of before', async () => (await grades()) === 'CCC');
  await query.fill("SELECT count(*) AS before FROM marks WHERE grade = 'B'; UPDATE marks SET grade = 'B' WHERE id = 2 RETURNING id, grade");
  await query.press('Control+Enter');
  await page.getByRole('cell', { name: 'B', exact: true }).waitFor();
  assert.equal(await grades(), 'CBC');
  await query.fill('DROP TABLE marks');
  await query.press('Control+Enter');
  await asked.getByLabel(/^Type marks/).fill('marks');
  await asked.getByRole('button', { name: 'Drop table' }).click();
  await page.getByText('Changed the schema').waitFor();
  assert.equal((await fetch(`${cluster.address(1)}/v1/tables/marks`)).status, 404);
});

test('rows are made to expire, and not any more', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'sessions', columns: ['id:int', 'until:timestamp'] });
  const ttl = async () => (await cluster.get('/v1/tables/sessions')).ttl;
  await page.goto(`${cluster.address(2)}/#/tables/sessions?schema=1`);
  await page.getByLabel('Rows are deleted').selectOption('until');
  await page.getByRole('button', { name: 'Let them expire' }).click();
  await until('rows expire', async () => (await ttl()) === 'until');
  await page.getByRole('button', { name: 'Undo' }).click();
  await until('rows stay', async () => !(await ttl()));
});

test('copied commands run as they stand', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'quoted', columns: ['id:text', 'name'] });
  await cluster.send('PUT', `${rows('quoted')}/it's`, { data: { name: "a 'b' $c" } });
  await page.goto(`${cluster.address(2)}/#/tables/quoted?filter=${encodeURIComponent("name=a 'b' $c")}`);
  await cell(1, 1).getByText("it's").waitFor();
  // Not `execFileSync`, which would stop the browser's messages from being read meanwhile.
  const run = async (line) => (await execute('sh', ['-c', line], { timeout: 60_000 })).stdout;
  const command = await page.getByRole('button', { name: 'Copy as ddb' }).getAttribute('title');
  assert.ok(command.startsWith(`ddb -e ${cluster.address(2)} search`), command);
  assert.match(await run(command.replace(/^ddb/, process.env.DDB_BINARY)), /it's .*a 'b' \$c/);
  const curl = await page.getByRole('button', { name: 'Copy as curl' }).getAttribute('title');
  assert.match(await run(curl), /"row_id":"it's"/);
});

test('the address has the order and the page, so Back and a reload keep both', async () => {
  const query = `CREATE TABLE paged (id INTEGER PRIMARY KEY, n INT);
    WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 350) INSERT INTO paged SELECT i, -i FROM c`;
  await cluster.send('POST', '/v1/sql', { query, write: true });
  const begins = async (range, id) => {
    await page.getByText(`${range} of 350 rows`).waitFor();
    await cell(1, 1).getByText(id, { exact: true }).waitFor();
  };
  const press = (name) => page.getByRole('button', { name, exact: true }).click();
  await page.goto(`${cluster.address(2)}/#/tables/paged`);
  await press('n');
  await begins('1–100', '350');
  await press('Next');
  await begins('101–200', '250');
  await page.goBack();
  await begins('1–100', '350');
  await page.goBack();
  await begins('1–100', '1');
  await page.goto(`${cluster.address(2)}/#/tables/paged?order=n&page=2`);
  await begins('101–200', '250');
  await press('Next');
  await begins('201–300', '150');
  assert.match(page.url(), /\?order=n&page=3$/);
  await cell(1, 1).getByRole('link').click();
  await page.getByRole('heading', { name: '150' }).waitFor();
  await page.goBack();
  await begins('201–300', '150');
  await page.reload();
  await press('Previous');
  await begins('101–200', '250');
  await page.goto(`${cluster.address(2)}/#/tables/paged?page=9`);
  await page.getByText('The rows end before this page.').waitFor();
});

test('a link changes an open page of SQL, and a query that begins with a comment can be copied', async () => {
  const query = page.getByRole('textbox', { name: 'Query' });
  await page.goto(`${cluster.address(2)}/#/sql?q=SELECT+1`);
  await page.getByLabel('Allow writes').check();
  const text = '-- the answer\nSELECT 41 + 1';
  await page.goto(`${cluster.address(2)}/#/sql?q=${encodeURIComponent(text)}`);
  await until('the editor has the new query', async () => (await query.inputValue()) === text);
  assert.equal(await page.getByLabel('Allow writes').isChecked(), false);
  const command = await page.getByRole('button', { name: 'Copy as ddb' }).getAttribute('title');
  assert.match((await execute('sh', ['-c', command.replace(/^ddb/, '"$DDB_BINARY"')])).stdout, /42/);
});

test('an export that the node refuses says why', async () => {
  await cluster.send('POST', '/v1/tables', { name: 'unsorted', columns: ['id:int'] });
  await page.goto(`${cluster.address(2)}/#/tables/unsorted?order=missing`);
  await page.getByText('Export', { exact: true }).click();
  await page.getByRole('button', { name: 'CSV', exact: true }).click();
  await page.locator('.dock').getByText(/"missing"/).waitFor();
});
