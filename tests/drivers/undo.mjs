// The course of every test that undoes a tool's migration: migrate, write, undo, compare, and migrate again.

import assert from 'node:assert/strict';
import { createClient } from '@libsql/client';
import { Cluster } from './cluster.mjs';
import { Project } from './project.mjs';

/**
 * @typedef {object} Tool
 * @property {string} [packages] The parent of its `node_modules`.
 * @property {(shop: Shop) => unknown} prepare Writes the project's files.
 * @property {(shop: Shop, change: string) => Promise<unknown>} generate Adds the migration for a change of the models.
 * @property {string} migrate The command that applies the pending migrations.
 * @property {string} write The command that makes the later writes.
 * @property {(shop: Shop) => Promise<boolean>} isPending
 * @property {Record<string, Refusal>} [refusals] The changes that need an option with this tool, or that only it has.
 */

/** @typedef {{ message: RegExp, options: string }} Refusal What a plain undo says, and the options that get past it. */

/**
 * The changes of the models. `after` is an earlier change, and `fill` adds its rows. `writes` follow the application's.
 * @type {Record<string, { after?: string, fill?: string, writes?: string, refusal?: Refusal }>}
 */
const CHANGES = {
  'dropped column': {},
  'added column': {},
  'renamed column': {},
  'renamed table': {},
  'rebuild': {},
  'changed type': {},
  'new index': {},
  'new model': {},
  'new foreign key': {
    writes: "INSERT INTO shop_publisher (name) VALUES ('Dar'); UPDATE shop_book SET publisher_id = 1 WHERE id = 1",
    refusal: { message: /--discard-new/, options: '--discard-new' },
  },
  'drop': { after: 'new model', fill: 'INSERT INTO shop_review (book_id) VALUES (1), (2)' },
  'data and schema': {},
  // Without a change of the schema, it is an undo of rows, and two of those have changed since.
  'data': { refusal: { message: /--on-conflict/, options: '--on-conflict update,skip' } },
};

/** What the two migrations of data do. */
export const DATA_SQL = {
  'data': ["UPDATE shop_book SET title = title || '!'"],
  'data and schema': ['ALTER TABLE shop_book ADD COLUMN old_title TEXT', "UPDATE shop_book SET old_title = title, title = title || '!'"],
};

const FILL = `INSERT INTO shop_author (name) VALUES ('Ada'), ('Bo');
  INSERT INTO shop_book (title, author_id) VALUES ('1984', 1), ('007', 2), ('2001', 2), ('451', 1)`;

/**
 * The rows of FILL after the later writes.
 * @param {string} change
 */
function expectedRows(change) {
  return {
    shop_author: [{ id: 1, name: 'Ada' }, { id: 2, name: 'Bob' }, { id: 3, name: 'Cy' }],
    shop_book: [
      { id: 1, title: '1984', author_id: 1 },
      { id: 2, title: '007', author_id: 3 },
      { id: 4, title: '451', author_id: 1 },
      { id: 5, title: ['dropped column', 'copied column'].includes(change) ? null : '2666', author_id: 3 },
    ],
  };
}

/** A project with a database of its own. */
export class Shop extends Project {
  /** @type {string[]} */
  changes = [];

  /**
   * @param {Cluster} cluster
   * @param {string} database
   * @param {string} [packages]
   */
  static async create(cluster, database, packages) {
    await cluster.ddb('database', 'create', database);
    const shop = new this(cluster, packages);
    const urls = cluster.urls.map((url) => `${url}/db/${database}/`);
    Object.assign(shop.env, { DATABASE_URL: urls[1], DDB_ENDPOINTS: urls.join(), DDB_TIMEOUT: '60s', CHANGES: '' });
    return shop;
  }

  /** @param {string} change */
  addChange(change) {
    this.changes.push(change);
    Object.assign(this.env, { CHANGES: this.changes.join() });
  }

  /** @param {string} script */
  async execute(script) {
    const db = createClient({ url: this.env.DATABASE_URL });
    await db.executeMultiple(script).finally(() => db.close());
  }

  /** @param {string} sql */
  async query(sql) {
    const db = createClient({ url: this.env.DATABASE_URL });
    return (await db.execute(sql).finally(() => db.close())).rows.map((row) => ({ ...row }));
  }

  /** The catalog, without the quotes that an undo may change. */
  schema() {
    return this.query(`SELECT type, name, tbl_name, replace(replace(sql, '"', ''), '\`', '') AS sql FROM sqlite_master
      WHERE name <> 'sqlite_sequence' ORDER BY name`);
  }

  /** The schema, and the rows of all tables, including the tool's records. */
  async contents() {
    const schema = await this.schema();
    /** @type {Record<string, object[]>} */
    const rows = {};
    for (const { name } of schema.filter(({ type }) => type === 'table')) rows[String(name)] = await this.query(`SELECT * FROM "${name}" ORDER BY rowid`);
    return { schema, rows };
  }

  /** @returns {Promise<number[]>} The revisions that `ddb history` lists, oldest first. */
  async revisions(since = 0) {
    const lines = await this.sh(`ddb history --all -q -o jsonl --limit 1000 ${since ? `--since ${since}` : ''}`);
    return lines.split('\n').filter(Boolean).map((line) => JSON.parse(line).revision).reverse();
  }

  /**
   * Runs a command, and returns the revisions that it wrote.
   * @param {string} command
   */
  async revisionsOf(command) {
    const latest = (await this.revisions()).at(-1);
    await this.sh(command);
    return this.revisions(latest);
  }
}

/**
 * Runs one subtest for each change, in a database of its own.
 * @param {import('node:test').TestContext} t
 * @param {Tool} tool
 */
export async function undoEachChange(t, tool) {
  const cluster = await Cluster.start({ database: '' });
  t.after(() => cluster.stop());
  for (const change of Object.keys({ ...CHANGES, ...tool.refusals })) {
    await t.test(change, async (t) => {
      const shop = await Shop.create(cluster, change.replaceAll(' ', '_'), tool.packages);
      t.diagnostic(await undoChange(shop, tool, change));
    });
  }
  await cluster.ddb('verify');
}

/**
 * @param {Shop} shop
 * @param {Tool} tool
 * @param {string} change
 * @returns {Promise<string>} The command, and what it printed.
 */
async function undoChange(shop, tool, change) {
  const { after, fill = '', writes, refusal = tool.refusals?.[change] } = CHANGES[change] ?? {};
  await tool.prepare(shop);
  if (after) shop.addChange(after);
  await tool.generate(shop, 'initial');
  await shop.sh(tool.migrate);
  await shop.execute(`${FILL}; ${fill}`);
  const before = await shop.contents();

  shop.addChange(change);
  await tool.generate(shop, change);
  const revisions = await shop.revisionsOf(tool.migrate);
  const migrated = await shop.contents();
  assert.equal(await tool.isPending(shop), false);
  if (change === 'data') assert.notDeepEqual(migrated.rows.shop_book, before.rows.shop_book);
  else assert.notDeepEqual(migrated.schema, before.schema);
  await shop.sh(tool.write);
  if (writes) await shop.execute(writes);

  let undo = `ddb undo ${revisions.length === 1 ? revisions[0] : `${revisions[0]}..${revisions.at(-1)} --migration`} --yes`;
  if (refusal) {
    const written = await shop.contents();
    assert.match(await shop.sh(`${undo} && exit 1; test $? = 5`), refusal.message);
    assert.deepEqual(await shop.contents(), written);
    undo += ` ${refusal.options}`;
  }
  const output = await shop.sh(undo);
  assert.deepEqual(await shop.contents(), { schema: before.schema, rows: { ...before.rows, ...expectedRows(change) } });
  await assert.rejects(shop.execute('UPDATE shop_book SET author_id = 99'), /FOREIGN KEY constraint failed/);

  assert.equal(await tool.isPending(shop), true);
  await shop.sh(tool.migrate);
  assert.equal(await tool.isPending(shop), false);
  assert.deepEqual(await shop.schema(), migrated.schema);
  const books = await shop.query('SELECT id, author_id FROM shop_book ORDER BY id');
  assert.deepEqual(books, expectedRows(change).shop_book.map(({ id, author_id }) => ({ id, author_id })));
  if (change.startsWith('data')) assert.deepEqual(await shop.query('SELECT title FROM shop_book WHERE id = 5'), [{ title: '2666!' }]);
  return `${undo}: ${output}`;
}
