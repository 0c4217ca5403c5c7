// Files that `sqlite-utils enable-fts` indexed, imported into ddb and dumped back into SQLite.

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Cluster } from './cluster.mjs';
import { install } from './python.mjs';

const python = install('sqlite-utils', ['sqlite-utils==4.4']);
const skip = !python || (spawnSync('sqlite3', ['--version']).error && 'sqlite3 is not installed');

/** Not in the order of either key, so that an import must keep the rowids. */
const NOTES = [
  { number: 7, slug: 'gone', title: 'Gone', body: 'Deleted to leave a gap in the rowids' },
  { number: 30, slug: 'fox', title: 'Fox', body: 'The quick brown fox jumps over the lazy dog' },
  { number: 2, slug: 'den', title: 'Den', body: "A fox sleeps\nin another fox's den" },
  { number: 11, slug: 'tea', title: 'Café', body: 'Quick tea in Zürich' },
  { number: 5, slug: 'bread', title: 'Bread', body: null },
  { number: 9, slug: 'soup', title: 'Soup', body: 'Water and leeks' },
];
const KEYS = { 'an integer key': ['--pk', 'number'], 'a text key': ['--pk', 'slug'], 'no key': [] };
const QUERIES = ['fox', 'qui*', '"brown fox"', 'title:cafe OR water OR bread'];
const SNIPPETS = `SELECT rowid AS position, printf('%.9g', rank) AS score, snippet(notes_fts, -1, '[', ']', '…', 4) AS excerpt
  FROM notes_fts WHERE notes_fts MATCH :query ORDER BY rank, rowid`;
const WRITES = `INSERT INTO notes VALUES (40, 'cub', 'Cub', 'A small brown fox');
  UPDATE notes SET body = 'Quick rolls' WHERE slug = 'bread';
  DELETE FROM notes WHERE slug = 'den';`;
const REBUILD = "INSERT INTO notes_fts (notes_fts) VALUES ('rebuild');";

/** @type {(path: string, input: string) => string} */
const sqlite = (path, input) => execFileSync('sqlite3', ['-bail', '-json', path], { input, encoding: 'utf8' });

/**
 * Creates an indexed file. Returns the statements that search it, among them that of `sqlite-utils search`.
 * @param {string} path
 * @param {{ keyFlags: string[], triggers: boolean, gap: boolean }} options
 */
function createFile(path, { keyFlags, triggers, gap }) {
  /** @type {(command: string, args: string[], input?: string) => string} */
  const utils = (command, args, input) =>
    execFileSync(python, ['-m', 'sqlite_utils', command, path, 'notes', ...args], { input, encoding: 'utf8' });
  utils('insert', ['-', ...keyFlags], JSON.stringify(NOTES));
  if (gap) sqlite(path, "DELETE FROM notes WHERE slug = 'gone'");
  utils('enable-fts', ['title', 'body', ...(triggers ? ['--create-triggers'] : [])]);
  const statements = [utils('search', ['fox', '--sql']), SNIPPETS];
  return statements.flatMap((sql) => QUERIES.map((query) => sql.replace(':query', `'${query}'`)));
}

/**
 * Checks that the cluster, and its dump in SQLite, find what the file finds.
 * @param {Cluster} cluster
 * @param {string} path
 * @param {string[]} searches
 */
async function assertSameResults(cluster, path, searches) {
  const dump = await cluster.ddb('dump');
  for (const sql of searches) {
    const expected = JSON.parse(sqlite(path, sql));
    const lines = (await cluster.ddb('sql', sql, '-o', 'jsonl')).split('\n');
    assert.deepEqual(JSON.parse(`[${lines.join()}]`), expected);
    assert.deepEqual(JSON.parse(sqlite(':memory:', `${dump}\n${sql}`)), expected);
  }
}

for (const [key, keyFlags] of Object.entries(KEYS)) {
  for (const triggers of [true, false]) {
    for (const form of ['file', 'dump']) {
      test(`a ${form} with ${key}, ${triggers ? 'with' : 'without'} triggers, is searched as on SQLite`, { skip }, async (t) => {
        const cluster = await Cluster.start({ size: 1 });
        t.after(() => cluster.stop());
        const [path, dump] = ['notes.db', 'notes.sql'].map((name) => join(cluster.directory, name));
        // .dump closes gaps in hidden rowids, after which the index is wrong in SQLite too.
        const searches = createFile(path, { keyFlags, triggers, gap: form === 'file' });
        writeFileSync(dump, sqlite(path, '.dump'));
        await cluster.importFile(form === 'file' ? path : dump);
        await assertSameResults(cluster, path, searches);

        const writes = triggers ? WRITES : WRITES + REBUILD;
        sqlite(path, writes);
        await cluster.ddb('sql', '--write', writes);
        await assertSameResults(cluster, path, searches);
      });
    }
  }
}
