// What an ORM has written is searched, watched, undone, dumped and restored with ddb's commands.

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { createClient } from '@libsql/client';
import { LibsqlDialect } from '@libsql/kysely-libsql';
import { Kysely, sql } from 'kysely';
import { Cluster } from './cluster.mjs';
import { Project } from './project.mjs';

/**
 * @param {Cluster} cluster
 * @returns {Kysely<any>}
 */
const connect = (cluster) => new Kysely({ dialect: new LibsqlDialect({ url: cluster.urls[1] }) });

/** @param {Kysely<any>} db */
async function contents(db) {
  return {
    catalog: await db.selectFrom('sqlite_master').select(['name', 'sql']).orderBy('name').execute(),
    trips: await db.selectFrom('Trip').selectAll().orderBy('id').execute(),
    stops: await db.selectFrom('Stop').selectAll().orderBy('tripId').orderBy('id').execute(),
  };
}

const cluster = await Cluster.start();
after(() => cluster.stop());
const project = new Project(cluster);
const db = connect(cluster);
const jsonLines = async (/** @type {string[]} */ ...args) => (await cluster.ddb(...args, '-o', 'jsonl')).split('\n').map((line) => JSON.parse(line));

await db.schema.createTable('Trip')
  .addColumn('id', 'integer', (column) => column.primaryKey().autoIncrement())
  .addColumn('code', 'text', (column) => column.unique().defaultTo(sql`(hex(randomblob(8)))`))
  .addColumn('startsAt', 'datetime')
  .addColumn('fare', 'decimal')
  .addColumn('extras', 'json')
  .execute();
await db.schema.createTable('Stop')
  .addColumn('tripId', 'integer', (column) => column.notNull().references('Trip.id').onDelete('cascade'))
  .addColumn('id', 'integer', (column) => column.notNull())
  .addColumn('wait (min)', 'numeric')
  .addPrimaryKeyConstraint('Stop_key', ['tripId', 'id'])
  .execute();
await db.schema.createIndex('Trip_fare').on('Trip').column('fare').execute();
await db.insertInto('Trip').values([
  { startsAt: '2025-05-01T08:00:00.000+02:00', fare: '12.50', extras: '{"z": 1.0, "a": []}' },
  { startsAt: new Date('2025-05-02'), fare: 9, extras: 'null' },
  { startsAt: '2025-05-03 08:00', fare: 100, extras: new Uint8Array([0, 255]) },
]).execute();
await db.insertInto('Stop').values([1, 2, 3].map((tripId) => ({ tripId, id: 1, 'wait (min)': tripId / 2 }))).execute();
const written = await contents(db);

test('search filters the stored values', async () => {
  assert.deepEqual((await jsonLines('search', 'Trip', 'fare.gt=10', '--order', '-fare')).map(({ id }) => id), [3, 1]);
  // The driver has stored the time of trip 2 as a number.
  const byTime = ['search', 'Trip', 'startsAt=2025-05-01T08:00:00.000+02:00'];
  await assert.rejects(jsonLines(...byTime), /number/);
  assert.deepEqual(await jsonLines(...byTime, 'id=1'), [written.trips[0]]);
  assert.deepEqual((await jsonLines('search', 'Stop', 'id=1', '--order', 'tripId')).map((stop) => stop['wait (min)']), [0.5, 1, 1.5]);
});

test('watch shows a transaction at one revision, and undo reverts it', async () => {
  await db.transaction().execute(async (tx) => {
    await tx.updateTable('Trip').set({ fare: 'free' }).where('id', '=', 1).execute();
    await tx.deleteFrom('Trip').where('id', '=', 3).execute();
  });
  /** @type {{ revision: number, changes: { op: string, table: string, after: object }[] }} */
  const { revision, changes } = (await jsonLines('watch', '--all', '--since', '1', '--no-follow')).at(-1);
  assert.deepEqual(changes.map(({ op, table }) => `${op} ${table}`).sort(), ['delete Stop', 'delete Trip', 'update Trip']);
  assert.deepEqual(changes.find(({ op }) => op === 'update')?.after, { ...written.trips[0], fare: 'free' });
  await cluster.ddb('undo', String(revision), '--yes');
  assert.deepEqual(await contents(db), written);
});

for (const [save, load] of [['dump >', 'import --all'], ['backup', 'restore']]) {
  test(`${load} gives another cluster the same schema and values`, async (t) => {
    const target = await Cluster.start();
    t.after(() => target.stop());
    const file = save === 'backup' ? 'trips.ddb' : 'trips.sql';
    await project.sh(`ddb ${save} ${file}; DDB_ENDPOINTS=${target.urls[0]} ddb ${load} ${file}`);
    const copy = connect(target);
    assert.deepEqual(await contents(copy), written);
    const trip = await copy.insertInto('Trip').values({ startsAt: 'soon' }).returningAll().executeTakeFirstOrThrow();
    assert.deepEqual([trip.id, trip.code.length, trip.startsAt], [4, 16, 'soon']);
    await assert.rejects(copy.insertInto('Stop').values({ tripId: 9, id: 1 }).execute(), /FOREIGN KEY constraint failed/);
  });
}

test('a column name that looks like a parameter stays intact', async () => {
  const client = createClient({ url: cluster.urls[0] });
  await client.execute('CREATE TABLE answers (id INTEGER PRIMARY KEY, "Q?1" TEXT)');
  const { columns } = await client.execute('SELECT "Q?1", :k + 1 FROM answers WHERE id = :k', { k: 1 });
  assert.deepEqual(columns, ['Q?1', ':k + 1']);
});
