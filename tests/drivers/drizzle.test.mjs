// Drizzle and drizzle-kit change a schema with rows present, by migrations and by pushes.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { count, eq, gt, sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/libsql';
import { Cluster } from './cluster.mjs';
import { librarySchema } from './drizzle-schema.mjs';
import { Project } from './project.mjs';

const BOOK = { title: 'Émile', price: '12.5', rating: 4.25, details: { tags: ['a', 'b'] }, cover: Buffer.from([0, 255]), published: new Date('1762-05-01') };
const MIGRATE = 'drizzle-kit generate; cat drizzle/*.sql; drizzle-kit migrate';
const STATEMENTS = [/CREATE TABLE `books`/, /ADD `active`/, /ALTER COLUMN "country" TO/, /DROP TABLE `books`/];

/** @param {RegExp} pattern */
const causedBy = (pattern) => (/** @type {Error} */ error) => pattern.test(String(error.cause));

/** @param {string} url */
async function insertRows(url) {
  const { authors, books, loans } = librarySchema(1);
  await drizzle(url).transaction(async (tx) => {
    const [first, second] = await tx.insert(authors).values([{ name: 'Rousseau', country: 'CH', born: '1712' }, { name: 'Austen', country: 'GB' }]).returning();
    await tx.insert(books).values([{ ...BOOK, authorId: first.id }, { title: 'Emma', price: '9', authorId: second.id }]);
    await tx.insert(loans).values([{ bookId: 1, reader: 'kim' }, { bookId: 1, reader: 'lee' }, { bookId: 2, reader: 'kim' }]);
    await assert.rejects(tx.transaction(async (savepoint) => {
      await savepoint.delete(loans);
      savepoint.rollback();
    }), /Rollback/);
  });
}

/** @param {string} url */
async function checkQueries(url) {
  const schema = librarySchema(4);
  const { authors, books, loans } = schema;
  const db = drizzle(url, { schema });
  const [{ added, ...book }] = await db.select().from(books).where(gt(books.price, '10'));
  assert.deepEqual(book, { id: 1, authorId: 1, ...BOOK });
  assert.ok(Math.abs(Date.now() - added.getTime()) < 3_600_000);
  assert.equal((await db.selectDistinct({ receipt: loans.receipt }).from(loans)).length, 3);
  assert.deepEqual(await db.query.authors.findFirst({
    where: eq(authors.name, 'Rousseau'),
    with: { books: { columns: { details: true }, with: { loans: { columns: { reader: true }, orderBy: loans.reader } } } },
  }), { id: 1, name: 'Rousseau', country: 'CH', born: 1712, active: true, books: [{ details: BOOK.details, loans: [{ reader: 'kim' }, { reader: 'lee' }] }] });

  await assert.rejects(db.insert(authors).values({ name: 'Austen' }), causedBy(/UNIQUE constraint failed: authors.name/));
  await assert.rejects(db.update(authors).set({ country: null }), causedBy(/NOT NULL constraint failed: authors.country/));
  await assert.rejects(db.insert(loans).values({ bookId: 9, reader: 'kim' }), causedBy(/FOREIGN KEY constraint failed/));
  assert.deepEqual(await db.all(sql`INSERT INTO authors (name) VALUES ('Homer') RETURNING country`), [{ country: 'unknown' }]);

  const [upserted, , remaining] = await db.batch([
    db.insert(authors).values({ name: 'Austen' }).onConflictDoUpdate({ target: authors.name, set: { born: 1775 } }).returning({ id: authors.id }),
    db.delete(authors).where(eq(authors.id, 1)),
    db.select({ title: books.title, loans: count() }).from(loans).leftJoin(books, eq(books.id, loans.bookId)).groupBy(books.title),
  ]);
  assert.deepEqual([upserted, remaining], [[{ id: 2 }], [{ title: 'Emma', loans: 1 }]]);
}

/**
 * Applies each version of the schema to a new cluster, and checks the result.
 * @param {import('node:test').TestContext} t
 * @param {string} script Applies the schema, and prints the SQL.
 * @param {{ fromFile?: boolean }} options With `fromFile`, the first version and its rows go to an SQLite file, which is imported.
 */
async function applyVersions(t, script, { fromFile = false } = {}) {
  const cluster = await Cluster.start();
  t.after(() => cluster.stop());
  const project = new Project(cluster);
  project.write('library.js', readFileSync('drizzle-schema.mjs', 'utf8'));
  project.write('drizzle.config.js', "export default { dialect: 'turso', schema: 'schema.js', dbCredentials: { url: process.env.DATABASE_URL } };");
  for (const [index, statement] of STATEMENTS.entries()) {
    project.write('schema.js', `import { librarySchema } from './library.js'; export const { authors, books, loans } = librarySchema(${index + 1});`);
    const file = fromFile && index === 0 && project.path('app.db');
    project.env.DATABASE_URL = file ? `file:${file}` : cluster.urls[1];
    const output = await project.sh(script);
    assert.match(output, statement);
    assert.match(output, /migrations applied successfully|Changes applied/);
    if (index === 0) await insertRows(file ? `file:${file}` : cluster.urls[0]);
    if (file) await cluster.importFile(file);
  }
  assert.match(await project.sh('drizzle-kit push --verbose'), /No changes detected/);
  await checkQueries(cluster.urls[2]);
  return project;
}

test('drizzle-kit migrates, and pulls the same schema as from SQLite', async (t) => {
  const project = await applyVersions(t, MIGRATE);
  await project.sh(`
    drizzle-kit migrate
    drizzle-kit pull --dialect turso --url "$DATABASE_URL" --out actual
    DATABASE_URL=file:expected.db drizzle-kit migrate
    drizzle-kit pull --dialect turso --url file:expected.db --out expected`);
  const tables = (/** @type {string} */ directory) => JSON.parse(project.read(`${directory}/meta/0000_snapshot.json`)).tables;
  assert.deepEqual(Object.keys(tables('actual')).sort(), ['authors', 'books', 'loans']);
  assert.deepEqual(tables('actual'), tables('expected'));
});

test('drizzle-kit pushes under a lock, and Drizzle reads what commands wrote', async (t) => {
  const project = await applyVersions(t, 'ddb lock deploy -- drizzle-kit push --verbose');
  const url = await project.sh(`
    ddb update authors 2 active=false -q
    ddb update books 2 'details:={"tags":["c"]}' -q
    ddb insert loans book_id=2 reader=noor -q
    ddb delete loans 2,kim -q
    echo "$DATABASE_URL"`);
  const book = await drizzle(url.trim(), { schema: librarySchema(4) }).query.books.findFirst({
    columns: { details: true },
    with: { author: { columns: { active: true } }, loans: { columns: { reader: true } } },
  });
  assert.deepEqual(book, { details: { tags: ['c'] }, author: { active: false }, loans: [{ reader: 'noor' }] });
});

test('Drizzle goes on after the import of its file, and the ids of its history stay null', async (t) => {
  const project = await applyVersions(t, MIGRATE, { fromFile: true });
  const history = await drizzle(project.env.DATABASE_URL).all(sql`SELECT id FROM __drizzle_migrations`);
  assert.deepEqual(history, STATEMENTS.map(() => ({ id: null })));
});
