// Mastra's and LangChain's vector stores, each on a libSQL file and on ddb.

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { createClient } from '@libsql/client';
import { beginOnFile, Cluster } from '../cluster.mjs';

// Set before the packages load.
Object.assign(process.env, { MASTRA_TELEMETRY_DISABLED: '1', MASTRA_OFFLINE: '1', LANGSMITH_TRACING: 'false' });
const { LibSQLVector } = await import('@mastra/libsql');
const { LibSQLVectorStore } = await import('@langchain/community/vectorstores/libsql');

const cluster = await Cluster.start();
after(() => cluster.stop());

/** Runs a job on a libSQL file, which proves its expectations, and on ddb. */
function testOnBoth(name, job) {
  test(`${name}: libSQL`, () => job(`file:${cluster.directory}/expected.db`));
  test(`${name}: ddb`, () => job(cluster.urls[1]));
}

/** A vector at this angle in degrees. */
function direction(degrees) {
  return [Math.cos((degrees * Math.PI) / 180), Math.sin((degrees * Math.PI) / 180), 0];
}

const ANGLES = [50, 10, 80, 30, 0, 60, 170];

/** Mastra hides a failed indexed search behind a slower query, and only logs it. */
function mastra(url) {
  const store = new LibSQLVector({ id: 'test', url });
  store.logger = { debug() {}, warn: (message, error) => assert.fail(`${message}: ${error}`), error: assert.fail };
  return store;
}

async function fillMastra(store, indexName) {
  await store.createIndex({ indexName, dimension: 3 });
  const metadata = ANGLES.map((angle) => ({ angle, tags: [angle % 20 ? 'odd' : 'even'] }));
  await store.upsert({ indexName, vectors: ANGLES.map(direction), metadata, ids: ANGLES.map(String) });
}

async function nearest(store, indexName, options = {}) {
  return (await store.query({ indexName, queryVector: direction(0), topK: 3, ...options })).map(({ id }) => Number(id));
}

testOnBoth('Mastra finds, filters, changes and deletes vectors', async (url) => {
  const [store, indexName] = [mastra(url), 'notes'];
  await fillMastra(store, indexName);
  await store.createIndex({ indexName, dimension: 3 });
  assert.deepEqual(await store.listIndexes(), [indexName]);
  assert.deepEqual(await store.describeIndex({ indexName }), { dimension: 3, count: 7, metric: 'cosine' });
  assert.deepEqual(await nearest(mastra(url), indexName), [0, 10, 30]);
  assert.deepEqual(await nearest(store, indexName, { filter: { angle: { $gte: 50 } } }), [50, 60, 80]);
  assert.deepEqual(await nearest(store, indexName, { filter: { tags: { $in: ['even'] } }, topK: 5 }), [0, 60, 80]);
  assert.deepEqual(await nearest(store, indexName, { minScore: 0.9 }), [0, 10]);
  const [best] = await store.query({ indexName, queryVector: direction(58), topK: 1, includeVector: true });
  assert.deepEqual([best.vector, best.score.toFixed(4)], [[0.5, 0.866025, 0], '0.9994']);

  await store.upsert({ indexName, vectors: [direction(5)], ids: ['170'] });
  await store.updateVector({ indexName, filter: { angle: 80 }, update: { vector: direction(7) } });
  await store.deleteVector({ indexName, id: '0' });
  await store.deleteVectors({ indexName, filter: { angle: 10 } });
  // The approximate index of libSQL sometimes misses a row after a deletion.
  if (!url.startsWith('file:')) assert.deepEqual(await nearest(store, indexName), [170, 80, 30]);
  const mismatch = (error) => /expects 3 dimensions but got 2/.test(error.message);
  await assert.rejects(store.upsert({ indexName, vectors: [[1, 2]] }), mismatch);
  assert.equal((await store.describeIndex({ indexName })).count, 5);
  await store.truncateIndex({ indexName });
  assert.deepEqual(await nearest(store, indexName), []);
  await store.deleteIndex({ indexName });
  assert.deepEqual(await store.listIndexes(), []);
});

testOnBoth('LangChain gets the nearest document first', async (url) => {
  const db = createClient({ url });
  await db.batch([
    'CREATE TABLE pages (id INTEGER PRIMARY KEY AUTOINCREMENT, content TEXT, metadata TEXT, embedding F32_BLOB(3))',
    'CREATE INDEX IF NOT EXISTS idx_pages_embedding ON pages(libsql_vector_idx(embedding))',
  ]);
  const embed = async (text) => direction(Number(text));
  const embeddings = { embedQuery: embed, embedDocuments: (texts) => Promise.all(texts.map(embed)) };
  const store = new LibSQLVectorStore(embeddings, { db, table: 'pages', column: 'embedding' });
  const ids = await store.addDocuments(ANGLES.map((angle) => ({ pageContent: String(angle), metadata: { angle } })));
  const search = async (k, filter) => (await store.similaritySearch('90', k, filter)).map((page) => page.metadata.angle);
  assert.deepEqual(ids, ['1', '2', '3', '4', '5', '6', '7']);
  assert.deepEqual(await search(3), [80, 60, 50]);
  assert.deepEqual(await search(4, { angle: { operator: '<', value: 70 } }), [60, 50, 30]);
  assert.deepEqual(await search(3, "content <> '60'"), [80, 50]);
  assert.equal((await store.similaritySearchWithScore('90', 4))[3][1].toFixed(4), '0.5000');
  await store.delete({ ids: [3] });
  assert.deepEqual(await search(2), [60, 50]);
  await store.delete({ deleteAll: true });
  assert.deepEqual(await search(2), []);
  await db.execute('DROP TABLE pages');
});

test('Mastra goes on after its file is imported and the leader is killed, and libSQL loads the dump', async (t) => {
  const [imported] = await beginOnFile(t, (url) => fillMastra(mastra(url), 'memory'));
  const tables = await createClient({ url: imported }).execute("SELECT name FROM sqlite_master WHERE type = 'table'");
  assert.deepEqual(tables.rows.map(({ name }) => name), ['memory']);
  assert.deepEqual(await nearest(mastra(imported), 'memory'), [0, 10, 30]);

  await fillMastra(mastra(cluster.urls[0]), 'kept');
  const copy = `file:${cluster.directory}/copy.db`;
  await createClient({ url: copy }).executeMultiple(await cluster.ddb('dump', '--table', 'kept'));
  assert.deepEqual(await nearest(mastra(copy), 'kept'), [0, 10, 30]);

  await cluster.killLeader();
  await cluster.ddb('wait', '--for', 'leader');
  const survivor = cluster.urls[cluster.processes.findIndex((node) => !node.killed)];
  assert.deepEqual(await nearest(mastra(survivor), 'kept'), [0, 10, 30]);
});
