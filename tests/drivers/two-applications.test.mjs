// A Django site and a Drizzle application share a cluster with logins, each with a database of its own.
// The steps build on each other, and both applications run through all of them.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { DATABASE, freeAddresses, waitFor } from './cluster.mjs';
import { installDjango } from './django.mjs';
import { Project } from './project.mjs';
import { startProject } from './python.mjs';

/** @typedef {import('./cluster.mjs').Cluster} Cluster */

const python = installDjango();
const skip = !python || (DATABASE !== '' && 'it has databases of its own');

/**
 * Creates a user, and returns a token with its only right.
 * @param {Cluster} cluster
 * @param {string} user
 * @param {string} right
 */
async function createToken(cluster, user, right) {
  await cluster.ddb('user', 'create', user, right, '--no-password');
  return cluster.ddb('token', 'create', user, right, '--user', user);
}

/**
 * Waits for a site, and returns a function that reads it, or adds an entry first.
 * @param {string} address
 */
async function connect(address) {
  await waitFor(`the site at ${address}`, () => fetch(`http://${address}/`).then(() => true, () => false));
  return async (/** @type {string | undefined} */ body = undefined) => {
    const response = await fetch(`http://${address}/`, { method: body ? 'POST' : 'GET', body, signal: AbortSignal.timeout(60_000) });
    const text = await response.text();
    assert.equal(response.status, 200, text);
    return JSON.parse(text);
  };
}

/**
 * @param {Cluster} cluster
 * @param {Record<string, string>} env
 */
async function startBlog(cluster, env) {
  const project = new Project(cluster);
  cpSync('blog', project.directory, { recursive: true });
  Object.assign(project.env, env);
  await project.sh('drizzle-kit push --dialect turso --schema schema.js --url "$DATABASE_URL" --auth-token "$DDB_TOKEN"');
  const [address] = await freeAddresses(1);
  cluster.spawn(process.execPath, ['server.js'], project.directory, { ...env, PORT: address.split(':')[1] });
  return connect(address);
}

test('two applications in one cluster', { skip }, async (t) => {
  const { cluster, cwd, run } = await startProject(t, python, 'two_applications', 'https');
  const [certificate, archive] = ['cluster.crt', 'archive'].map((name) => join(cluster.directory, name));
  for (const name of ['shop', 'blog']) await cluster.ddb('database', 'create', name);
  const shopEnv = {
    DATABASE_URL: cluster.urls.map((url) => `${url}/db/shop/`).join(),
    DDB_TOKEN: await createToken(cluster, 'shop', 'shop/schema'),
    CA_FILE: certificate,
    DJANGO_SETTINGS_MODULE: 'settings',
  };
  const blogEnv = { DATABASE_URL: `${cluster.urls[1]}/db/blog/`, DDB_TOKEN: await createToken(cluster, 'blog', 'blog/schema'), NODE_EXTRA_CA_CERTS: certificate };
  const binary = String(process.env.DDB_BINARY);
  const archiver = cluster.spawn(binary, ['archive', 'run', archive, '--interval', '1s'], undefined, { DDB_TOKEN: await createToken(cluster, 'archiver', 'archive') });

  await run(['-m', 'django', 'migrate', 'auth'], shopEnv);
  await run(['-m', 'django', 'migrate', 'shop', '0001'], shopEnv);
  const [address] = await freeAddresses(1);
  cluster.spawn(python, ['-m', 'django', 'runserver', '--noreload', address], cwd, shopEnv);
  const [shop, blog] = await Promise.all([connect(address), startBlog(cluster, blogEnv)]);
  let posts = 0;

  async function checkRights() {
    for (const [DDB_TOKEN, database] of [[shopEnv.DDB_TOKEN, 'blog'], [blogEnv.DDB_TOKEN, 'shop'], [blogEnv.DDB_TOKEN, 'default']]) {
      const create = cluster.run(binary, ['--database', database, 'sql', '--write', 'CREATE TABLE stray (n INTEGER)'], { DDB_TOKEN });
      await assert.rejects(create, { stderr: database === 'default' ? /schema/ : new RegExp(`${database}/`) });
    }
  }

  await t.test('each has its own table, and rights only in its database', async () => {
    assert.deepEqual(await shop('a lamp'), { count: 20_001, last: 'a lamp' });
    assert.deepEqual(await blog('hello'), { count: ++posts, last: 'hello' });
    await checkRights();
  });

  await t.test("a long migration of one does not stop the other's writes", async () => {
    let [isMigrating, duringPause, slowest] = [true, 0, 0];
    const migration = run(['-m', 'django', 'migrate'], shopEnv).finally(() => (isMigrating = false));
    const marker = join(cwd, 'migrating');
    async function post() {
      while (isMigrating) {
        const [isPaused, began] = [existsSync(marker), performance.now()];
        assert.equal((await blog('news')).count, ++posts);
        slowest = Math.max(slowest, performance.now() - began);
        if (isPaused && ++duringPause === 20) {
          assert.match(await cluster.ddb('--database', 'shop', 'txn', 'list', '-o', 'json'), /"lock": ?"held"/);
          rmSync(marker);
        }
      }
    }
    await Promise.all([migration, post().finally(() => rmSync(marker, { force: true }))]);
    assert.equal(duringPause, 20);
    t.diagnostic(`${posts} posts, the slowest took ${Math.round(slowest)} ms`);
    assert.deepEqual(await shop('the last order'), { count: 20_002, last: 'the last order' });
    assert.deepEqual(await blog('the last post'), { count: ++posts, last: 'the last post' });
  });

  await t.test('one archiver covers both', async () => {
    for (const [database, count] of Object.entries({ shop: 20_002, blog: posts })) {
      const file = join(cluster.directory, `${database}.ddb`);
      await waitFor(`the last write of ${database} in the archive`, async () => {
        rmSync(file, { force: true });
        const extracted = await cluster.run(binary, ['--database', database, 'archive', 'extract', archive, file]).then(() => true, () => false);
        return extracted && (await cluster.run(binary, ['sql', '--backup', file, 'SELECT count(*) FROM entries', '-o', 'raw'])) === String(count);
      });
    }
  });

  await t.test('after all nodes are deleted, one restore brings back both with their users', async () => {
    await Promise.all([archiver, ...cluster.processes.slice(0, 3)].map((child) => child.kill('SIGKILL') && once(child, 'close')));
    rmSync(join(cluster.directory, 'data'), { recursive: true });
    for (const id of [1, 2, 3]) cluster.serve(id);
    await cluster.ready();
    assert.equal(await cluster.ddb('database', 'list', '--keys-only'), 'default');
    await cluster.ddb('restore', '--all-databases', '--archive', archive);

    assert.deepEqual(await shop(), { count: 20_002, last: 'the last order' });
    assert.deepEqual(await blog(), { count: posts, last: 'the last post' });
    assert.deepEqual([(await shop('again')).count, (await blog('again')).count], [20_003, posts + 1]);
    await run(['-m', 'django', 'migrate', '--check'], shopEnv);
    await checkRights();
  });
});
