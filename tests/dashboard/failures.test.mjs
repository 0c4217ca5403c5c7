// The page when it is needed most: nodes that die, and a cluster without a quorum.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { after, before, beforeEach, test } from 'node:test';
import { accessible, launch, open, PATIENCE } from './browser.mjs';
import { Cluster, until } from './cluster.mjs';

let cluster;
let browser;

before(async () => {
  [cluster, browser] = await Promise.all([Cluster.start(), launch()]);
  await cluster.send('POST', '/v1/tables', { name: 't', columns: ['id:int', 'name'] });
  await cluster.send('PUT', '/v1/tables/t/rows/1', { data: { name: 'old' } });
  await cluster.send('PUT', '/v1/users/ann', { rights: ['read'] });
});

// The previous test may have restarted nodes.
beforeEach(() => cluster.ready());

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

test('a node that dies under an edit: the edit stays, and is saved when the node is back', async () => {
  const page = await open(browser, `${cluster.address(3)}/#/tables/t`);
  const cell = page.locator('tbody tr:nth-child(1) td:nth-child(2)');
  await cell.dblclick();
  await page.keyboard.type('unsaved');
  await cluster.kill(3);
  await page.keyboard.press('Enter');
  await page.getByText('node 3 does not answer. This page goes on').waitFor({ timeout: 5_000 * PATIENCE });
  assert.equal(await page.getByRole('link', { name: 'node 1' }).getAttribute('href'), `${cluster.address(1)}/#/tables/t`);
  await accessible(page, 'a node that is gone');
  const field = page.getByRole('textbox', { name: 'name' });
  assert.equal(await field.inputValue(), 'unsaved');
  cluster.serve(3);
  await page.getByText('This page goes on').waitFor({ state: 'hidden' });
  assert.equal(await field.inputValue(), 'unsaved');
  await until('the node takes writes', async () => (await cluster.get('/v1/status', 3)).quorum);
  await field.press('Enter');
  await until('it is saved', async () => (await cluster.get('/v1/tables/t/rows/1')).data.name === 'unsaved');
  assert.deepEqual(page.faults, []);
  await page.context().close();
});

for (const [fate, signal] of [['killed', 'SIGKILL'], ['frozen', 'SIGSTOP']]) {
  test(`the page of a leader that is ${fate} says so, greys out what it knew, and links to the others`, async () => {
    const page = await open(browser, cluster.address(1));
    await page.getByRole('heading', { name: 'All is well' }).waitFor();
    const colour = () => page.getByRole('rowheader', { name: '1 this page' }).evaluate((cell) => getComputedStyle(cell).color);
    const usual = await colour();
    cluster.processes[0].kill(signal);
    await page.getByRole('heading', { name: 'Node 1 does not answer' }).waitFor({ timeout: 3_000 * PATIENCE });
    assert.equal(await page.locator('.verdict').getByRole('link', { name: 'node 2' }).getAttribute('href'), `${cluster.address(2)}/`);
    await page.getByRole('cell', { name: 'was leader' }).waitFor();
    assert.notEqual(await colour(), usual);
    assert.equal(await page.getByText(/All is well|Let it lead/).count(), 0);
    await accessible(page, 'a leader that is gone');
    if (signal === 'SIGSTOP') cluster.processes[0].kill('SIGCONT');
    else cluster.serve(1);
    await page.getByRole('heading', { name: 'All is well' }).waitFor();
    assert.deepEqual(page.faults, []);
    await page.context().close();
  });
}

test('what cannot be read again is not shown as current, and an edit outlasts that', async () => {
  const page = await open(browser, `${cluster.address(2)}/#/tables/t`);
  await page.locator('tbody td').nth(1).dblclick();
  await page.keyboard.type('typed');
  const busy = (route) => route.fulfill({ status: 429, json: { error: { code: 'overloaded', message: 'too many requests' } } });
  await page.route(/\/v1\/(tables|status)/, busy);
  await page.getByText('This page may be out of date: too many requests').waitFor();
  await page.getByRole('link', { name: 'Not known' }).waitFor();
  assert.equal(await page.locator('main.unconfirmed').count(), 1);
  await page.unrouteAll();
  await page.locator('main:not(.unconfirmed)').waitFor();
  assert.equal(await page.getByRole('textbox', { name: 'name' }).inputValue(), 'typed');
  assert.deepEqual(page.faults, []);
  await page.context().close();
});

test('ddb dashboard goes on to another node, names an endpoint in commands, and says when no node answers', async () => {
  const relay = spawn(process.env.DDB_BINARY, ['dashboard', '--no-open', '-e', cluster.address(3)], { stdio: ['ignore', 'pipe', 'ignore'] });
  try {
    const [link] = await once(relay.stdout, 'data');
    const page = await open(browser, String(link).trim());
    await page.getByRole('heading', { name: 'All is well' }).waitFor();
    const command = () => page.getByRole('button', { name: 'Copy as ddb' }).first().getAttribute('title');
    await until('the endpoint is known', async () => (await command()) === `ddb -e ${cluster.address(3)} status`);
    for (const id of [3, 2, 1]) await cluster.kill(id);
    await page.getByText('No node answers, or ddb dashboard has ended').waitFor({ timeout: 5_000 * PATIENCE });
    for (const id of [1, 2, 3]) cluster.serve(id);
    await page.getByText('No node answers').waitFor({ state: 'hidden' });
    assert.deepEqual(page.faults, []);
    await page.context().close();
  } finally {
    relay.kill();
  }
});

test('a full disk is said once, with a command that runs', async () => {
  let status;
  await until('a healthy status', async () => (status = await cluster.get('/v1/status')).healthy);
  const [full, problem] = ['full: 9 MiB are free, writes need 64', 'nearly full: 9 MiB are free, writes need 64'].map((text) => `the disk of node ${status.leader.id} is ${text}`);
  const hint = 'make room on it, or give it more; ddb table list --sizes says which tables are large';
  const alarms = [{ code: 'disk_full', node: status.leader.id, since: '2026-03-01T09:30:00Z', message: full, hint }];
  const page = await open(browser, cluster.address(1));
  await page.route('**/v1/status', (route) => route.fulfill({ json: { ...status, healthy: false, problems: [problem], alarms } }));
  // The heading is the same during an election.
  await page.getByText('Rows can be read and deleted').waitFor();
  await page.getByRole('heading', { name: 'Nothing can be written' }).waitFor();
  const troubles = page.getByRole('list', { name: 'What is wrong' });
  assert.equal(await troubles.getByRole('listitem').count(), 1);
  assert.equal(await troubles.locator('code').textContent(), `ddb -e ${cluster.address(1)} table list --sizes`);
  await page.context().close();
});

test('without a quorum the page tells who is missing and shows the rows that this node has', async () => {
  await Promise.all([cluster.kill(2), cluster.kill(3)]);
  const page = await open(browser, `${cluster.address(1)}/`);
  await page.getByRole('heading', { name: 'Nothing can be written' }).waitFor();
  await page.getByText('1 of 3 nodes is up, and 2 are needed').waitFor();
  await page.getByRole('row', { name: /^1 this page up / }).waitFor();
  const commands = page.getByRole('list', { name: 'What is wrong' }).locator('code');
  await until('what helps comes first', async () => /^ddb serve --id 2,ddb serve --id 3,ddb .*wait --for leader/.test(await commands.allTextContents()));
  await page.getByRole('heading', { name: /^The last/ }).waitFor();
  await accessible(page, 'without a quorum');
  await page.getByRole('link', { name: 'Tables' }).click();
  await page.getByRole('link', { name: 't', exact: true }).click();
  await page.getByText('May be stale.').waitFor();
  await page.getByRole('gridcell', { name: 'unsaved' }).waitFor();
  const [download] = await Promise.all([page.waitForEvent('download'), page.getByText('Export', { exact: true }).click().then(() => page.getByRole('button', { name: 'CSV', exact: true }).click())]);
  assert.equal(await download.failure(), null);
  await page.getByRole('link', { name: 'Schema' }).click();
  await page.getByText('May be stale.').waitFor();
  await page.goto(`${cluster.address(1)}/#/tables/t/1`);
  await page.getByText('May be stale.').waitFor();
  await page.getByRole('link', { name: 'Access' }).click();
  await page.getByRole('rowheader', { name: 'ann' }).waitFor();
  await page.getByText('May be stale.').waitFor();
  await page.getByRole('link', { name: 'Logs' }).click();
  await page.getByText('This node is MASTER').waitFor();
  cluster.serve(2);
  await page.getByRole('link', { name: 'Tables' }).click();
  await page.getByRole('link', { name: 't', exact: true }).click();
  await page.getByText('May be stale.').waitFor({ state: 'hidden' });
  assert.deepEqual(page.faults, []);
  await page.context().close();
});
