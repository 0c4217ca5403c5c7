// The npm package libsql, which has the synchronous API of better-sqlite3, and sends a script as one batch.
// Each job also runs on an SQLite file, which proves its expectations.

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import Database from 'libsql';
import { Cluster } from './cluster.mjs';

const cluster = await Cluster.start();
after(() => cluster.stop());

for (const [name, url] of [['SQLite', `${cluster.directory}/expected.db`], ['ddb', cluster.urls[1]]]) {
  const db = new Database(url);
  const column = (/** @type {string} */ sql) => db.prepare(sql).raw().all().flat();

  test(`${name}: statements bind values, and count their changes`, () => {
    db.exec('CREATE TABLE samples (id INTEGER PRIMARY KEY, r REAL, t TEXT)');
    const { changes, lastInsertRowid } = db.prepare('INSERT INTO samples (r, t) VALUES (?, ?)').run(0.5, 'é');
    assert.deepEqual([changes, lastInsertRowid], [1, 1]);
    assert.deepEqual(db.prepare('SELECT * FROM samples WHERE id = ?').all(1), [{ id: 1, r: 0.5, t: 'é' }]);
  });

  test(`${name}: a transaction function commits, or rolls back if it throws`, () => {
    db.exec('CREATE TABLE wrapped (id INTEGER PRIMARY KEY)');
    const insertAll = db.transaction((/** @type {number[]} */ ids) => {
      for (const id of ids) db.prepare('INSERT INTO wrapped VALUES (?)').run(id);
    });
    insertAll([1, 2]);
    assert.throws(() => insertAll([3, 1]), /UNIQUE constraint failed: wrapped.id/);
    assert.deepEqual(column('SELECT id FROM wrapped'), [1, 2]);
  });

  test(`${name}: a script rebuilds a parent, whose keys then hold again`, () => {
    db.exec(`CREATE TABLE users (id INTEGER PRIMARY KEY); CREATE TABLE posts (author INT REFERENCES users ON DELETE CASCADE);
      INSERT INTO users VALUES (1), (2); INSERT INTO posts VALUES (1), (2)`);
    db.exec(`PRAGMA foreign_keys = OFF;
      CREATE TABLE copy (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO copy (id) SELECT id FROM users;
      DROP TABLE users; ALTER TABLE copy RENAME TO users;
      PRAGMA foreign_keys = ON`);
    assert.throws(() => db.exec('INSERT INTO posts VALUES (3)'), /FOREIGN KEY constraint failed/);
    db.exec('DELETE FROM users WHERE id = 1');
    assert.deepEqual(column('SELECT author FROM posts'), [2]);
  });
}
