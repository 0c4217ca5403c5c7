// Libraries whose own SQL relies on SQLite's affinities and order of rows. Each job fails on the tables of release 0.4.

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { createCadence } from '@cadence-mq/core';
import { createLibSqlDriver, setupSchema } from '@cadence-mq/driver-libsql';
import { createClient } from '@libsql/client';
import { EntitySchema, MikroORM } from '@mikro-orm/libsql';
import { createDatabase } from 'db0';
import libsqlConnector from 'db0/connectors/libsql/core';
import { createStorage } from 'unstorage';
import db0Driver from 'unstorage/drivers/db0';
import { beginOnFile, Cluster } from '../cluster.mjs';

// Set before Mastra loads. The other packages have no telemetry.
Object.assign(process.env, { MASTRA_TELEMETRY_DISABLED: '1', MASTRA_OFFLINE: '1' });
const { LibSQLStore } = await import('@mastra/libsql');

const cluster = await Cluster.start();
after(() => cluster.stop());
const NOON = new Date('2025-01-01T12:00:00Z');
const THREAD = { resourceId: 'ada', title: 'Trip', createdAt: NOON, updatedAt: NOON };

/** Runs a job on an SQLite file, which proves its expectations, and on ddb. */
function testOnBoth(name, job) {
  test(`${name}: SQLite`, () => job(`file:${cluster.directory}/expected.db`));
  test(`${name}: ddb`, () => job(cluster.urls[1]));
}

async function mastraStore(url, domain) {
  const store = await new LibSQLStore({ id: 'test', url }).getStore(domain);
  await store.init();
  return store;
}

/** Migrates to an entity `Film` with any further properties, and calls `job` with its repository. */
async function withFilms(url, added, job) {
  const Film = new EntitySchema({ name: 'Film', properties: { id: { type: 'number', primary: true }, stars: { type: 'number' }, ...added } });
  const orm = await MikroORM.init({ dbName: url.replace(/^file:/, ''), entities: [Film] });
  try {
    await orm.schema.update({ dropTables: false });
    assert.equal(await orm.schema.getUpdateSchemaSQL({ dropTables: false }), '');
    await job(orm.em.fork().getRepository(Film));
  } finally {
    await orm.close();
  }
}

testOnBoth('MikroORM stores 4.5 in a number', (url) => withFilms(url, {}, async (films) => {
  const id = await films.insert({ stars: 4.5 });
  assert.equal((await films.findOneOrFail(id)).stars, 4.5);
}));

test('MikroORM goes on after the import of its file', async (t) => {
  const urls = await beginOnFile(t, (url) => withFilms(url, { title: { type: 'string' } }, (films) => films.insert({ stars: 4.5, title: 'Ran' })));
  for (const url of urls) {
    // To drop NOT NULL, it rebuilds the table.
    await withFilms(url, { title: { type: 'string', nullable: true } }, async (films) => {
      await films.insert({ stars: 2.5 });
      assert.deepEqual((await films.findAll()).map(({ id, stars, title }) => [id, stars, title]), [[1, 4.5, 'Ran'], [2, 2.5, null]]);
    });
  }
});

testOnBoth("Mastra saves a thread's metadata", async (url) => {
  const memory = await mastraStore(url, 'memory');
  const thread = { ...THREAD, id: 'tagged', metadata: { tags: ['rail'], days: 3 } };
  await memory.saveThread({ thread });
  assert.deepEqual((await memory.getThreadById({ threadId: thread.id })).metadata, thread.metadata);
});

testOnBoth("Mastra saves a workflow's snapshot", async (url) => {
  const workflows = await mastraStore(url, 'workflows');
  const run = { workflowName: 'booking', runId: 'first' };
  const snapshot = { runId: run.runId, status: 'suspended', context: { input: { city: 'Köln' } } };
  await workflows.persistWorkflowSnapshot({ ...run, snapshot });
  assert.deepEqual(await workflows.loadWorkflowSnapshot(run), snapshot);
});

testOnBoth('Mastra lists messages of the same time in their order', async (url) => {
  const memory = await mastraStore(url, 'memory');
  const ids = ['question', 'answer', 'thanks'];
  const message = { threadId: 'chat', resourceId: THREAD.resourceId, role: 'user', createdAt: NOON };
  await memory.saveThread({ thread: { ...THREAD, id: 'chat' } });
  await memory.saveMessages({ messages: ids.map((id) => ({ ...message, id, content: { format: 2, parts: [{ type: 'text', text: id }] } })) });
  assert.deepEqual((await memory.listMessages({ threadId: 'chat' })).messages.map(({ id }) => id), ids);
});

testOnBoth('CadenceMQ takes jobs for the same time in their order', async (url) => {
  const client = createClient({ url });
  await setupSchema({ client });
  const driver = createLibSqlDriver({ client });
  // Random ids could be in order by chance.
  const ids = ['f', 'b', 'e', 'a', 'd', 'c'];
  for (const id of ids) await createCadence({ driver, generateJobId: () => id }).scheduleJob({ taskName: 'mail', scheduledAt: NOON });
  for (const id of ids) assert.equal((await driver.getNextJobAndMarkAsProcessing()).job.id, id);
});

testOnBoth('unstorage returns a raw text as a text', async (url) => {
  const client = createClient({ url });
  const storage = createStorage({ driver: db0Driver({ database: createDatabase(libsqlConnector({ getClient: () => client })) }) });
  await storage.setItemRaw('k', 'hello');
  assert.equal(await storage.getItemRaw('k'), 'hello');
});
