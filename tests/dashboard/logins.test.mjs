// A cluster with TLS and logins: what belongs to one user and one database, rights that end, and exports with a token.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { after, afterEach, before, test } from 'node:test';
import { accessible, fits, launch, open, runSql } from './browser.mjs';
import { until } from './cluster.mjs';
import { Cluster } from './drivers-cluster.mjs';

const PASSWORD = 'correct horse';
const SECRET = "UPDATE items SET name = 'secret' WHERE id = 1";
const CSV = 'id,name\n2,tea\n1,dates\n';

let cluster;
let browser;
let page;

const sql = (database, query) => cluster.ddb('--database', database, 'sql', '--write', '--yes', query);
const button = (name) => page.getByRole('button', { name, exact: true });
const editor = () => page.getByRole('textbox', { name: 'Query' });
const goTo = (path) => page.goto(cluster.urls[0] + path);

/** All that the page shows, and that the browser holds for it. */
const traces = async () => JSON.stringify([await page.content(), page.url(), await page.evaluate(() => [{ ...localStorage }, { ...sessionStorage }, document.querySelector('textarea')?.value])]);

async function logIn(user) {
  await page.getByLabel('User').fill(user);
  await page.getByLabel('Password').fill(PASSWORD);
  await button('Log in').click();
  await page.getByLabel('Password').waitFor({ state: 'detached' });
}

/** A browser trusts no certificate of `ddb cert create`, until its user says so. */
async function visit(path, user) {
  page = await open(browser, cluster.urls[0] + path, { ignoreHTTPSErrors: true });
  await logIn(user);
}

async function createUser(user, ...rights) {
  const body = JSON.stringify({ rights, password: PASSWORD });
  const socket = `${cluster.directory}/data/node-1/ddb.sock`;
  await cluster.run('curl', ['-fsS', '--unix-socket', socket, '-X', 'PUT', '-H', 'content-type: application/json', '-d', body, `http://localhost/v1/users/${user}`]);
}

async function exportCsv() {
  await page.getByText('Export', { exact: true }).click();
  await button('CSV').click();
}

before(async () => {
  [cluster, browser] = await Promise.all([Cluster.start({ scheme: 'https', size: 1 }), launch()]);
  for (const name of ['blog', 'shop']) {
    await cluster.ddb('database', 'create', name);
    await sql(name, "CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO items VALUES (1, 'dates'), (2, 'tea')");
  }
  await createUser('sara', 'admin');
  await createUser('ann', 'shop/read');
  await cluster.ddb('auth', 'on', '--yes');
});

afterEach(async () => {
  await page.context().close();
  assert.deepEqual(page.faults, []);
});

after(() => Promise.all([browser?.close(), cluster?.stop()]));

test('statements stay in their database, and go with the tab', async () => {
  await visit('/db/blog/#/sql', 'sara');
  await runSql(page, SECRET);
  await page.getByText('Changed 1 row').waitFor();
  await editor().fill('-- secret draft');
  await goTo('/db/shop/#/sql');
  assert.deepEqual([await editor().inputValue(), await page.getByLabel('Earlier queries').count()], ['', 0]);
  await goTo('/db/blog/#/sql');
  assert.equal(await editor().inputValue(), '-- secret draft');
  await page.getByLabel('Earlier queries').selectOption({ label: SECRET });
  await page.getByRole('link', { name: 'History' }).click();
  await page.getByRole('row', { name: 'sara items updated 1 row' }).waitFor();
  const [first, { faults }] = [page, page];
  page = Object.assign(await first.context().newPage(), { faults });
  await first.close();
  await goTo('/db/blog/#/sql');
  await logIn('ann');
  await editor().waitFor();
  assert.doesNotMatch(await traces(), /secret/);
});

test('nothing is left of a login that ends, by its button or at the node', async () => {
  await sql('default', 'CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO items VALUES (1, NULL)');
  await createUser('omar', 'write');
  await visit('/#/tables', 'omar');
  for (const end of [() => button('Log out').click(), () => cluster.ddb('user', 'drop', 'omar', '--yes')]) {
    await page.getByRole('link', { name: 'SQL' }).click();
    await runSql(page, SECRET);
    await page.getByText('Changed 1 row').waitFor();
    await end();
    await page.getByLabel('Password').waitFor();
    assert.doesNotMatch(await traces(), /secret/);
    await logIn((await cluster.ddb('user', 'list')).includes('omar') ? 'omar' : 'sara');
    await page.goBack();
    assert.doesNotMatch(await traces(), /secret/);
  }
});

test('a user with rights in one database lands there, and can log out on every page', async () => {
  await visit('/#/tables', 'ann');
  await page.waitForURL(`${cluster.urls[0]}/db/shop/#/tables`);
  await page.getByRole('link', { name: 'items' }).click();
  await page.getByRole('gridcell', { name: 'tea' }).waitFor();
  await accessible(page, 'a login');
  for (const width of [960, 320]) {
    await page.setViewportSize({ width, height: 700 });
    await fits(page, 'a login');
  }
  await button('Log out').click();
  await page.waitForURL(`${cluster.urls[0]}/#/`);
  await page.getByLabel('Password').waitFor();
});

test('an export after a login streams into the chosen file, or is a download where the browser cannot ask', async () => {
  await visit('/db/shop/#/tables/items?order=-name', 'ann');
  // No test can answer the system's dialog. This one is cancelled once, and then chooses a real file of the browser's.
  await page.evaluate(() => {
    window.names = [];
    window.showSaveFilePicker = async ({ suggestedName }) => {
      if (window.names.push(suggestedName) === 1) throw new DOMException('cancelled', 'AbortError');
      return (window.chosen = await (await navigator.storage.getDirectory()).getFileHandle(suggestedName, { create: true }));
    };
  });
  await exportCsv();
  await button('CSV').press('Enter');
  await until('the file is written', async () => (await page.evaluate(async () => (await window.chosen.getFile()).text())) === CSV);
  assert.deepEqual([await page.evaluate(() => window.names), await page.getByRole('alert').count()], [['items.csv', 'items.csv'], 0]);
  await page.evaluate(() => { window.showSaveFilePicker = undefined; });
  const [download] = await Promise.all([page.waitForEvent('download'), button('CSV').press('Enter')]);
  assert.deepEqual([download.suggestedFilename(), await readFile(await download.path(), 'utf8')], ['items.csv', CSV]);
});

test('ddb dashboard reaches a cluster with TLS for a browser that does not trust it, and its curl runs', async (t) => {
  await createUser('tool', 'shop/read');
  const token = await cluster.ddb('token', 'create', 'relay', 'shop/read', '--user', 'tool', '-o', 'json').then((text) => /"token": ?"([^"]+)"/.exec(text)[1]);
  const relay = spawn(process.env.DDB_BINARY, ['dashboard', '--no-open'], { env: { ...cluster.env, DDB_TOKEN: token }, stdio: ['ignore', 'pipe', 'ignore'] });
  t.after(() => relay.kill());
  page = await open(browser, String((await once(relay.stdout, 'data'))[0]).trim());
  await page.waitForURL(/\/db\/shop\/#\/$/);
  await page.getByRole('heading', { name: 'All is well' }).waitFor();
  await page.getByRole('link', { name: 'Tables' }).click();
  await page.getByRole('link', { name: 'items' }).click();
  await page.getByRole('gridcell', { name: 'tea' }).waitFor();
  const curl = await page.locator('.bar').getByRole('button', { name: 'Copy as curl' }).getAttribute('title');
  assert.match(await cluster.run('sh', ['-c', `cd "$HOME" && ${curl}`], { DDB_TOKEN: token }), /"name":"tea"/);
  assert.equal(await button('Log out').count(), 0);
});

test('rows give way to the error when a right, a table or a database goes', async () => {
  await createUser('temp', 'shop/read', 'shop/insert', 'blog/read');
  await visit('/db/shop/#/tables/items', 'temp');
  const rows = page.locator('main').locator('tbody tr, form.fields');
  for (const [path, remove, error] of [
    ['/db/shop/#/tables/items', () => cluster.ddb('user', 'revoke', 'temp', 'shop/read'), /lacks/],
    ['/db/blog/#/tables/items/2', () => sql('blog', 'DROP TABLE items; CREATE TABLE posts AS SELECT \'tea\' AS name'), /"items"/],
    ['/db/blog/#/tables/posts', () => cluster.ddb('database', 'drop', 'blog', '--yes'), /"blog"/],
  ]) {
    await goTo(path);
    await rows.first().waitFor();
    await remove();
    await page.getByRole('alert').getByText(error).first().waitFor();
    assert.equal(await rows.count(), 0, path);
  }
  await page.getByRole('link', { name: 'posts' }).waitFor({ state: 'detached' });
});
