// Kysely's migrations, introspection and queries, compared with an SQLite file.

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { LibsqlDialect } from '@libsql/kysely-libsql';
import { Kysely, sql } from 'kysely';
import { Migrator, NO_MIGRATIONS } from 'kysely/migration';
import { jsonArrayFrom } from 'kysely/helpers/sqlite';
import { beginOnFile, Cluster } from './cluster.mjs';

const cluster = await Cluster.start();
after(() => cluster.stop());
/** @type {(url: string) => Kysely<any>} */
const connect = (url) => new Kysely({ dialect: new LibsqlDialect({ url }) });
const [ddb, sqlite] = [cluster.urls[1], `file:${cluster.directory}/expected.db`].map(connect);

/** @type {Record<string, import('kysely/migration').Migration>} */
const migrations = {
  '1_create': {
    async up({ schema }) {
      await schema.createTable('station')
        .addColumn('id', 'integer', (column) => column.primaryKey().autoIncrement())
        .addColumn('name', 'varchar(40)', (column) => column.notNull().unique())
        .addColumn('obsolete', 'text')
        .execute();
      await schema.createTable('reading')
        .addColumn('id', 'integer', (column) => column.primaryKey())
        .addColumn('station_id', 'integer', (column) => column.notNull().references('station.id').onDelete('cascade'))
        .addColumn('at', 'datetime', (column) => column.notNull().defaultTo(sql`CURRENT_TIMESTAMP`))
        .addColumn('rain', 'decimal(5, 1)')
        .addColumn('raw', 'json')
        .addCheckConstraint('rain_not_negative', sql`rain >= 0`)
        .execute();
      await schema.createIndex('reading_time').on('reading').columns(['station_id', 'at desc']).unique().execute();
    },
    async down({ schema }) {
      await schema.dropTable('reading').execute();
      await schema.dropTable('station').execute();
    },
  },
  '2_change': {
    async up(db) {
      await db.schema.alterTable('station').addColumn('active', 'boolean', (column) => column.notNull().defaultTo(true)).execute();
      await db.schema.alterTable('station').dropColumn('obsolete').execute();
      await db.schema.alterTable('reading').renameColumn('rain', 'rain (mm)').execute();
      await db.schema.alterTable('station').renameTo('site').execute();
      await db.schema.createView('wet').as(db.selectFrom('reading').select(['id', 'at']).where('rain (mm)', '>', 1)).execute();
    },
    async down({ schema }) {
      await schema.dropView('wet').execute();
      await schema.alterTable('site').renameTo('station').execute();
    },
  },
};

/**
 * Asserts that ddb answers like SQLite, and returns the answer.
 * @template T
 * @param {(db: Kysely<any>) => Promise<T>} call
 */
async function compare(call, targets = [ddb, sqlite]) {
  const actual = await call(targets[0]);
  assert.deepEqual(actual, await call(targets[1]));
  return actual;
}

/**
 * @param {Kysely<any>} db
 * @param {Parameters<Migrator['migrateTo']>[0]} target
 */
async function migrateAndIntrospect(db, target) {
  const { error } = await new Migrator({ db, provider: { getMigrations: async () => migrations } }).migrateTo(target);
  assert.ifError(error);
  return db.introspection.getTables();
}

/** @param {Kysely<any>} db */
async function createAndFill(db) {
  const tables = await migrateAndIntrospect(db, '1_create');
  const rows = await db.transaction().execute(async (tx) => {
    const { insertId } = await tx.insertInto('station').values([{ name: 'Bergen' }, { name: 'Lima' }]).executeTakeFirstOrThrow();
    return tx.insertInto('reading').values([
      { station_id: 1, at: '2025-03-01T06:00:00+01:00', rain: '12.25', raw: '{"wind": 7, "gust": 1.50}' },
      { station_id: 1, at: new Date('1970-01-02'), rain: 3, raw: 'null' },
      { station_id: insertId, at: '2025-03-01 05:00', rain: 0, raw: null },
    ]).returningAll().execute();
  });
  return { tables, rows };
}

test('migrations change tables with rows', async () => {
  await compare(createAndFill);
  assert.deepEqual((await compare((db) => migrateAndIntrospect(db, '2_change'))).map(({ name }) => name), ['reading', 'site', 'wet']);
  await compare((db) => db.selectFrom('sqlite_master').select(['type', 'name', 'tbl_name', 'sql']).orderBy('name').execute());
});

test('queries return what was stored', async () => {
  await compare((db) => db.selectFrom('wet').selectAll().orderBy('at').execute());
  await compare((db) => db.selectFrom('reading').selectAll().where(sql`raw ->> 'wind'`, '=', 7).execute());
  await compare((db) => db.selectFrom('site').selectAll()
    .select((eb) => jsonArrayFrom(eb.selectFrom('reading').select(['at', 'raw']).whereRef('station_id', '=', 'site.id').orderBy('at')).as('readings'))
    .orderBy('name').execute());
  await compare((db) => db.insertInto('site').values({ name: 'Lima' }).onConflict((conflict) => conflict.column('name').doUpdateSet({ active: false })).returningAll().execute());
});

test('constraints follow renames', async () => {
  await assert.rejects(ddb.insertInto('site').values({ name: 'Lima' }).execute(), /UNIQUE constraint failed: site.name/);
  await assert.rejects(ddb.insertInto('reading').values({ station_id: 9 }).execute(), /FOREIGN KEY constraint failed/);
  await assert.rejects(ddb.updateTable('reading').set({ 'rain (mm)': -1 }).execute(), /CHECK constraint failed: rain_not_negative/);
  await compare((db) => db.deleteFrom('site').where('name', '=', 'Bergen').execute());
  assert.deepEqual(await compare((db) => db.selectFrom('reading').select('id').execute()), [{ id: 3 }]);
});

test('migrations are reverted', async () => {
  assert.deepEqual(await compare((db) => migrateAndIntrospect(db, NO_MIGRATIONS)), []);
});

test('Kysely goes on after the import of its file', async (t) => {
  const urls = await beginOnFile(t, (url) => createAndFill(connect(url)));
  await compare(async (db) => [
    await db.insertInto('station').values({ name: 'Perth' }).returningAll().execute(),
    await migrateAndIntrospect(db, '2_change'),
    await db.selectFrom('site').selectAll().execute(),
    await db.selectFrom('reading').selectAll().execute(),
  ], urls.map(connect));
});
