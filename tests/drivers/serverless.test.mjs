// @tursodatabase/serverless, which uses cursors and keeps one stream. With haproxy, its requests alternate between nodes.

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { connect } from '@tursodatabase/serverless';
import { Cluster, HAPROXY } from './cluster.mjs';

const cluster = await Cluster.start();
after(() => cluster.stop());
const db = connect({ url: HAPROXY ? await cluster.startLoadBalancer() : cluster.urls[1] });

/** @param {string} table */
async function ids(table) {
  return (await db.all(`SELECT id FROM ${table} ORDER BY id`)).map((row) => row.id);
}

test('prepared statements bind and return all types', async () => {
  await db.exec('CREATE TABLE samples (id INTEGER PRIMARY KEY, i INTEGER, r REAL, t TEXT, b BLOB)');
  const insert = await db.prepare('INSERT INTO samples (i, r, t, b) VALUES (?, ?, ?, ?)');
  const select = await db.prepare('SELECT i, r, t, b FROM samples WHERE id = :id');
  assert.deepEqual([insert.reader, select.reader, await ids('samples')], [false, true, []]);
  assert.deepEqual(select.columns().map((column) => column.name), ['i', 'r', 't', 'b']);
  for (const values of [[2n ** 63n - 1n, 0.1, 'a\nb\u2028🙂', Buffer.of(0, 255)], [null, -1.5, '', Buffer.of(1)]]) {
    const { changes, lastInsertRowid } = await insert.run(values);
    assert.equal(changes, 1);
    assert.deepEqual([...await select.raw().safeIntegers().get({ id: lastInsertRowid })], values);
  }
  assert.deepEqual(await db.get('SELECT last_insert_rowid() AS id, changes() AS n'), { id: 2, n: 1 });
  assert.deepEqual(await db.get('SELECT ?2 AS a, ?1 AS b', 1, 2), { a: 2, b: 1 });
});

test('a cursor returns many rows, and reports an error after them', async () => {
  const numbers = 'WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 20000)';
  let count = 0;
  for await (const row of db.iterate(`${numbers} SELECT n FROM s`)) assert.equal(row.n, ++count);
  assert.equal(count, 20_000);
  await assert.rejects(db.all(`${numbers} SELECT json(iif(n < 20000, n, '{')) FROM s`), { code: 'SQLITE_ERROR', message: /malformed JSON/ });
});

test('a batch is atomic only with a mode', async () => {
  await db.exec('CREATE TABLE batched (id INTEGER PRIMARY KEY)');
  const inserts = [1, 1, 2].map((id) => ({ sql: 'INSERT INTO batched VALUES (?)', args: [id] }));
  const error = { code: 'SQLITE_CONSTRAINT', message: 'UNIQUE constraint failed: batched.id', batchIndex: 1 };
  await assert.rejects(db.batch(inserts, 'write'), error);
  assert.deepEqual(await ids('batched'), []);
  await assert.rejects(db.batch(inserts), error);
  assert.deepEqual(await ids('batched'), [1]);
  const [written, read] = await db.batch([inserts[2], 'SELECT id FROM batched'], 'write');
  assert.deepEqual([written.rowsWritten, read.rows.length, typeof read.queryDurationMs], [1, 2, 'number']);
});

test('a transaction function commits, or rolls back if it throws', async () => {
  await db.exec('CREATE TABLE wrapped (id INTEGER PRIMARY KEY)');
  const insertAll = db.transactionAsync(async (transaction, values) => {
    const insert = await transaction.prepare('INSERT INTO wrapped VALUES (?)');
    for (const id of values) await insert.run([id]);
  });
  await insertAll([1]);
  await insertAll.exclusive([2, 3]);
  await assert.rejects(insertAll.immediate([4, 1]), { code: 'SQLITE_CONSTRAINT' });
  assert.deepEqual(await ids('wrapped'), [1, 2, 3]);
});

test('a savepoint opens a transaction, and its release commits', async () => {
  await db.exec('CREATE TABLE saved (id INTEGER PRIMARY KEY)');
  for (const sql of ['SAVEPOINT a', 'INSERT INTO saved VALUES (1)', 'ROLLBACK TO a', 'INSERT INTO saved VALUES (2)']) {
    await db.run(sql);
    assert.equal(db.inTransaction, true);
  }
  await db.run('RELEASE a');
  assert.equal(db.inTransaction, false);
  await db.run('ROLLBACK');
  assert.deepEqual(await ids('saved'), [2]);
});

test('a second writer gives up after its busy_timeout', async () => {
  const waiter = connect({ url: cluster.urls[2] });
  await waiter.pragma('busy_timeout = 50');
  await db.exec('BEGIN IMMEDIATE');
  await assert.rejects(waiter.exec('BEGIN IMMEDIATE'), { code: 'SQLITE_BUSY', message: 'database is locked' });
  assert.equal(waiter.inTransaction, false);
  await db.exec('COMMIT');
});

test('a temporary table is private, and ends with its transaction', async () => {
  const create = 'CREATE TEMP TABLE scratch (id INTEGER PRIMARY KEY)';
  await assert.rejects(db.run(create), /a temporary table needs an open transaction/);
  await db.exec('BEGIN');
  await db.exec(`${create}; INSERT INTO scratch VALUES (1), (2); SAVEPOINT a; DROP TABLE scratch; ROLLBACK TO a`);
  assert.deepEqual(await ids('temp.scratch'), [1, 2]);
  await assert.rejects(connect({ url: cluster.urls[1] }).all('SELECT * FROM scratch'), /no such table: scratch/);
  await db.exec('CREATE TABLE copied AS SELECT id FROM scratch UNION ALL SELECT 2; COMMIT');
  assert.deepEqual(await ids('copied'), [1, 2, 2]);
  await assert.rejects(ids('scratch'), /no such table: scratch/);
});

test('RAISE is a constraint error with its own message', async () => {
  await db.exec("CREATE TABLE closed (id INTEGER PRIMARY KEY); CREATE TRIGGER refuse BEFORE INSERT ON closed BEGIN SELECT RAISE(FAIL, 'we''re closed'); END");
  await assert.rejects(db.run('INSERT INTO closed VALUES (1)'), { code: 'SQLITE_CONSTRAINT', message: "we're closed" });
});

test('a transaction goes on after refused values', async () => {
  await db.exec('CREATE TABLE skipped (id INTEGER PRIMARY KEY, v TEXT); BEGIN');
  const insert = await db.prepare('INSERT INTO skipped (v) VALUES (?)');
  for (const value of [2n ** 63n, 'x'.repeat(9 << 20), 'x'.repeat(2 << 20)]) {
    await insert.run(['hi 😀'.slice(0, 4)]);
    await assert.rejects(insert.run([value]));
  }
  await db.exec('COMMIT');
  assert.deepEqual((await db.all('SELECT v FROM skipped')).map((row) => row.v), Array(3).fill('hi \ufffd'));
});
