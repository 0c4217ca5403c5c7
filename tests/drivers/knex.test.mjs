// knex's migrations, which parse `sqlite_master` to rebuild tables, and its introspection and queries.

import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { after, test } from 'node:test';
import knex from 'knex';
import { beginOnFile, Cluster } from './cluster.mjs';

/** @type {Record<string, import('knex').Knex.Migration>} */
const migrations = {
  '1_create': {
    up: ({ schema }) => schema
      .createTable('customers', (table) => {
        table.increments();
        table.string('email').notNullable().unique();
        table.string('city', 20);
        table.string('fax');
      })
      .createTable('invoices', (table) => {
        table.increments();
        table.integer('customer_id').notNullable().references('customers.id').onDelete('CASCADE').index();
        table.enum('state', ['open', 'paid']).defaultTo('open');
        table.decimal('amount').checkPositive();
        table.date('due');
        table.json('lines');
        table.uuid('token').defaultTo(db.raw('(lower(hex(randomblob(16))))'));
        table.timestamps(true, true);
      }),
    down: ({ schema }) => schema.dropTable('invoices').dropTable('customers'),
  },
  '2_rebuild_child': {
    up: ({ schema }) => schema.alterTable('invoices', (table) => {
      table.renameColumn('amount', 'total');
      table.integer('payer_id').references('customers.id').onDelete('SET NULL');
    }),
    down: ({ schema }) => schema.alterTable('invoices', (table) => table.dropForeign('payer_id')),
  },
  '3_rebuild_parent': {
    up: ({ schema }) => schema.alterTable('customers', (table) => {
      table.string('city', 80).notNullable().defaultTo('Oslo').alter();
      table.dropColumn('fax');
    }),
    down: ({ schema }) => schema.alterTable('customers', (table) => table.setNullable('city')),
  },
};

const cluster = await Cluster.start();
/** @type {import('knex').Knex.MigrationSource<string>} */
const migrationSource = { getMigrations: async () => Object.keys(migrations), getMigrationName: (name) => name, getMigration: async (name) => migrations[name] };
const require = createRequire(import.meta.url);

/** For files, @libsql/knex-libsql needs sqlite3 to be compiled. libsql comes prebuilt, with the API of better-sqlite3. */
class FileClient extends require('knex/lib/dialects/better-sqlite3') {
  _driver() {
    return require('libsql');
  }
}

/** @param {string} url */
function connect(url) {
  const client = url.startsWith('file:') ? FileClient : require('@libsql/knex-libsql');
  return knex({ client, connection: { filename: url }, useNullAsDefault: true, migrations: { migrationSource } });
}

const db = connect(cluster.urls[1]);
after(() => db.destroy().finally(() => cluster.stop()));

/** @param {import('knex').Knex} db */
async function createAndFill(db) {
  await db.migrate.up();
  await db.transaction(async (tx) => {
    assert.deepEqual(await tx('customers').insert([{ email: 'a@example.com', city: 'Rome' }, { email: 'b@example.com', city: 'Bonn' }]), [2]);
    await tx('invoices').insert([
      { customer_id: 1, amount: 10.5, due: '2025-01-31', lines: '[{"sku": "x"}]' },
      { customer_id: 1, amount: 4, due: new Date(86_400_000) },
      { customer_id: 2, amount: 7, lines: '[]' },
    ]);
  });
}

/** @param {import('knex').Knex} db */
async function rebuild(db) {
  const before = await db('invoices').orderBy('id');
  assert.deepEqual(await db.migrate.latest(), [2, ['2_rebuild_child', '3_rebuild_parent']]);
  assert.deepEqual(await db('invoices').orderBy('id'), before.map(({ amount, ...rest }) => ({ ...rest, total: amount, payer_id: null })));
  assert.deepEqual((await db.migrate.latest())[1], []);
}

/** @param {import('knex').Knex} db */
async function checkQueries(db) {
  assert.deepEqual(await db('invoices').orderBy('due').pluck('due'), [null, 86_400_000, '2025-01-31']);
  assert.deepEqual(await db('invoices').whereJsonPath('lines', '$[0].sku', '=', 'x').pluck('lines'), ['[{"sku": "x"}]']);
  assert.deepEqual(await db('invoices').countDistinct({ tokens: 'token' }), [{ tokens: 3 }]);
  assert.match((await db('invoices').first()).created_at, /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d$/);
  const totals = await db('customers').join('invoices', 'customers.id', 'customer_id').select('city').sum({ total: 'total' }).groupBy('city').orderBy('city');
  assert.deepEqual(totals, [{ city: 'Bonn', total: 7 }, { city: 'Rome', total: 14.5 }]);
  assert.deepEqual(await db('customers').insert({ email: 'b@example.com', city: 'Graz' }).onConflict('email').merge().returning('id'), [{ id: 2 }]);
}

/** @param {import('knex').Knex} db */
async function checkConstraints(db) {
  await assert.rejects(db('customers').insert({ email: 'a@example.com' }), /UNIQUE constraint failed: customers.email/);
  await assert.rejects(db('invoices').update({ state: 'lost' }), /CHECK constraint failed/);
  await assert.rejects(db('invoices').update({ payer_id: 9 }), /FOREIGN KEY constraint failed/);
  assert.equal(await db('invoices').update({ payer_id: 1 }), 3);
  assert.equal(await db('customers').where({ id: 1 }).delete(), 1);
  assert.deepEqual(await db('invoices').select('id', 'payer_id'), [{ id: 3, payer_id: null }]);
}

test('migrations rebuild tables with rows', async () => {
  await createAndFill(db);
  await rebuild(db);
});

test('introspection shows the changed schema', async () => {
  assert.deepEqual([await db.schema.hasTable('invoices'), await db.schema.hasColumn('customers', 'fax')], [true, false]);
  assert.deepEqual(await db('customers').columnInfo(), {
    id: { type: 'integer', maxLength: null, nullable: false, defaultValue: null },
    email: { type: 'varchar', maxLength: '255', nullable: false, defaultValue: null },
    city: { type: 'varchar', maxLength: '80', nullable: false, defaultValue: "'Oslo'" },
  });
});

test('queries return what was stored', () => checkQueries(db));

test('constraints survive the rebuilds', () => checkConstraints(db));

test('an insert is refused if the driver sends too few values for its last row', async () => {
  const insert = (/** @type {object} */ last) => db('invoices').insert([{ customer_id: 2, total: 1 }, last]).returning('total');
  await assert.rejects(insert({ customer_id: 2 }), /4 parameters, but 3 values/);
  assert.deepEqual(await insert({ customer_id: 2, total: null }), [{ total: 1 }, { total: null }]);
});

test('migrations are reverted', async () => {
  await db.migrate.rollback({}, true);
  assert.deepEqual([await db.migrate.currentVersion(), await db.schema.hasTable('customers')], ['none', false]);
});

test('knex goes on after the import of its file', async (t) => {
  const [url] = await beginOnFile(t, (fileUrl) => {
    const file = connect(fileUrl);
    return createAndFill(file).finally(() => file.destroy());
  });
  const imported = connect(url);
  t.after(() => imported.destroy());
  await rebuild(imported);
  assert.deepEqual(await imported('customers').insert({ email: 'c@example.com', city: Buffer.from([255]) }), [3]);
  await checkQueries(imported);
  await checkConstraints(imported);
});
