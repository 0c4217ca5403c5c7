// @libsql/client on a follower, compared with the same driver on an SQLite file.

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { createClient, LibsqlError } from '@libsql/client';
import { Cluster } from './cluster.mjs';

/** @import { Client, InStatement, ResultSet, Transaction } from '@libsql/client' */

const cluster = await Cluster.start();
after(() => cluster.stop());
const ddb = createClient({ url: cluster.urls[1], intMode: 'bigint' });
const otherNode = createClient({ url: cluster.urls[2] });
const sqlite = createClient({ url: `file:${cluster.directory}/expected.db`, intMode: 'bigint' });

/**
 * The comparable part of a result or an error. On a file, the driver counts no changes for statements with columns.
 * @param {Promise<ResultSet | ResultSet[] | void>} call
 */
async function outcome(call) {
  try {
    return [(await call) ?? []].flat().map(({ columns, rows, rowsAffected }) =>
      (columns.length ? { columns, rows: rows.map((row) => Array.from(row)) } : { rowsAffected }));
  } catch (error) {
    if (!(error instanceof LibsqlError)) throw error;
    return { code: error.code, message: error.message.replace(/^(SQLITE_\w+: )+/, '') };
  }
}

/** @param {(client: Client) => Promise<ResultSet | ResultSet[] | void>} call */
async function compare(call) {
  assert.deepEqual(await outcome(call(ddb)), await outcome(call(sqlite)));
}

/**
 * @param {InStatement[]} statements
 * @param {(Client | Transaction)[]} targets ddb, then SQLite.
 */
async function compareEach(statements, targets = [ddb, sqlite]) {
  for (const statement of statements) {
    const [actual, expected] = await Promise.all(targets.map((target) => outcome(target.execute(statement))));
    assert.deepEqual({ statement, outcome: actual }, { statement, outcome: expected });
  }
}

/**
 * @param {string} script
 * @param {(Client | Transaction)[]} targets
 */
function runOnBoth(script, targets = [ddb, sqlite]) {
  return Promise.all(targets.map((target) => target.executeMultiple(script)));
}

/** @param {string} table */
async function createCounter(table) {
  await ddb.executeMultiple(`CREATE TABLE ${table} (id INTEGER PRIMARY KEY, n INTEGER); INSERT INTO ${table} VALUES (1, 0)`);
  const read = async (/** @type {Client | Transaction} */ target) => Number((await target.execute(`SELECT n FROM ${table}`)).rows[0].n);
  return { read, increment: `UPDATE ${table} SET n = n + 1` };
}

test('values round-trip', async () => {
  await runOnBoth('CREATE TABLE samples (id INTEGER PRIMARY KEY, i INTEGER, r REAL, t TEXT, b BLOB)');
  const rows = [
    [null, null, null, null],
    [0, 0, '', new Uint8Array()],
    [2n ** 63n - 1n, Number.MAX_VALUE, 'quotes \'" \\ and\nlines\u0085\u2028\u2029', Uint8Array.of(0)],
    [-(2n ** 63n), Number.MIN_VALUE, 'Zürich 東京 🙂', Uint8Array.of(255, 254)],
    [true, 0.1 + 0.2, '{"a": 1}', Uint8Array.from({ length: 256 }, (_, byte) => byte)],
    [new Date(1e12), 3n, 'x'.repeat(100_000), Uint8Array.of(1, 2, 3)],
  ];
  await compareEach(rows.map((args) => ({ sql: 'INSERT INTO samples (i, r, t, b) VALUES (?, ?, ?, ?) RETURNING *', args })));
  await compareEach(['SELECT *, typeof(i), typeof(r) FROM samples ORDER BY id', 'SELECT i, i, 1 + 1 FROM samples WHERE 0']);
  assert.deepEqual((await ddb.execute('SELECT i, r, t, b, 1 FROM samples')).columnTypes, ['INTEGER', 'REAL', 'TEXT', 'BLOB', '']);
});

test('parameters bind by position and by name', () => compareEach([
  { sql: 'SELECT ?, ? + 1, typeof(?)', args: ['a', 2n, 3] },
  { sql: "SELECT :a, @b, $c, :a || '?:b'", args: { a: 'x', b: 1.5, c: null } },
  { sql: 'SELECT :a', args: { ':a': Uint8Array.of(7) } },
  { sql: 'SELECT value FROM json_each(?) LIMIT ? OFFSET ?', args: ['[1, 2, 3, 4]', 2, 1] },
]));

test('writes report their row count and row id', async () => {
  await runOnBoth('CREATE TABLE tags (id INTEGER PRIMARY KEY, name TEXT UNIQUE, uses INTEGER DEFAULT 0)');
  await compareEach([
    "INSERT INTO tags (name) VALUES ('a'), ('b'), ('c')",
    "INSERT OR IGNORE INTO tags (name) VALUES ('a')",
    "INSERT INTO tags (name) VALUES ('b') ON CONFLICT (name) DO UPDATE SET uses = uses + 1",
    { sql: 'UPDATE tags SET uses = uses + ? WHERE id > ?', args: [1, 1] },
    { sql: 'DELETE FROM tags WHERE id = ?', args: [1] },
    'SELECT * FROM tags ORDER BY id',
  ]);
  assert.equal((await ddb.execute("INSERT INTO tags (id, name) VALUES (40, 'd')")).lastInsertRowid, 40n);
});

test('errors have the code and message of SQLite', async (t) => {
  await runOnBoth(`CREATE TABLE staff (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, age INTEGER CHECK (age > 0), boss INTEGER REFERENCES staff (id));
    CREATE INDEX by_age ON staff (age); INSERT INTO staff VALUES (1, 'ann', 30, NULL), (2, 'bob', 30, 1)`);
  for (const sql of [
    "INSERT INTO staff (id, name) VALUES (1, 'cy')", "INSERT INTO staff (name) VALUES ('ann')",
    'UPDATE staff SET name = NULL', 'UPDATE staff SET age = 0', 'UPDATE staff SET boss = 9', 'DELETE FROM staff WHERE id = 1',
    'SELECT * FROM missing', 'DELETE FROM missing', 'DROP TABLE missing', 'DROP INDEX missing', 'SELECT missing(1)',
    'SELECT missing FROM staff', 'UPDATE staff SET missing = 1', 'INSERT INTO staff (missing) VALUES (1)',
    'CREATE TABLE staff (a TEXT)', 'CREATE INDEX by_age ON staff (name)', 'ALTER TABLE staff ADD age INTEGER',
    'CREATE UNIQUE INDEX unique_age ON staff (age)', 'COMMIT', 'RELEASE missing',
  ]) await t.test(sql, () => compareEach([sql]));
  await assert.rejects(ddb.execute('SELEC 1'), { code: 'SQLITE_ERROR' });
});

test('a batch is atomic', async () => {
  await runOnBoth('CREATE TABLE batched (id INTEGER PRIMARY KEY, name TEXT UNIQUE)');
  const insert = (/** @type {string} */ name) => ({ sql: 'INSERT INTO batched (name) VALUES (?)', args: [name] });
  for (const mode of /** @type {const} */ (['write', 'deferred'])) {
    await compare((client) => client.batch([insert(mode), insert(`${mode} 2`), 'SELECT last_insert_rowid(), changes()'], mode));
    await compare((client) => client.batch([insert('undone'), insert(mode), insert('skipped')], mode));
  }
  await assert.rejects(ddb.batch(['SELECT 1', insert('refused')], 'read'), { code: 'SQLITE_READONLY', statementIndex: 1 });
  await compare((client) => client.batch(['SELECT * FROM batched ORDER BY id'], 'read'));
});

test('a script stops at its first error, and its open transaction is rolled back', async () => {
  await runOnBoth("CREATE TABLE lines (t TEXT); -- a; comment\nBEGIN; INSERT INTO lines VALUES ('a;b'); COMMIT; /* end */");
  await compare((client) => client.executeMultiple("INSERT INTO lines VALUES ('kept'); DELETE FROM missing; DELETE FROM lines"));
  await runOnBoth('BEGIN; DELETE FROM lines');
  await compareEach(['SELECT * FROM lines']);
});

test('savepoints and failed statements undo only their part', async () => {
  const both = [await ddb.transaction('write'), await sqlite.transaction('write')];
  const select = 'SELECT * FROM saved ORDER BY id';
  await runOnBoth('CREATE TABLE saved (id INTEGER PRIMARY KEY); INSERT INTO saved VALUES (1); SAVEPOINT a', both);
  await compareEach(['INSERT INTO saved VALUES (2)', 'INSERT INTO saved VALUES (3), (1)', 'BEGIN', select], both);
  await runOnBoth('SAVEPOINT b; ALTER TABLE saved ADD note TEXT; DELETE FROM saved WHERE id = 1', both);
  await compareEach([select], both);
  await runOnBoth('ROLLBACK TO a', both);
  await compareEach([select, 'RELEASE b', 'INSERT INTO saved VALUES (4)'], both);
  await Promise.all(both.map((transaction) => transaction.commit()));
  await compareEach([select]);
});

test('other clients see a transaction only after its commit', async () => {
  const { read, increment } = await createCounter('isolated');
  for (const end of /** @type {const} */ (['rollback', 'close', 'commit'])) {
    const transaction = await ddb.transaction('write');
    await transaction.execute(increment);
    assert.deepEqual([await read(transaction), await read(otherNode)], [1, 0]);
    await transaction[end]();
  }
  assert.equal(await read(otherNode), 1);
});

test('a deferred transaction keeps its snapshot, and cannot write after a stale read', async () => {
  const { read, increment } = await createCounter('stale');
  const transaction = await ddb.transaction('deferred');
  await read(transaction);
  await otherNode.execute(increment);
  assert.equal(await read(transaction), 0);
  await assert.rejects(transaction.execute(increment), { code: 'SQLITE_BUSY' });
  await transaction.rollback();
});

test('an idle transaction is lost when a waiting write changes its rows', async () => {
  const { read, increment } = await createCounter('idle');
  const transaction = await ddb.transaction('write');
  await transaction.execute(increment);
  await otherNode.execute('UPDATE idle SET n = 10');
  await assert.rejects(read(transaction), { code: 'TRANSACTION_LOST' });
  await assert.rejects(transaction.execute(increment), { code: 'TRANSACTION_LOST' });
  await assert.rejects(transaction.commit(), { code: 'TRANSACTION_LOST' });
  assert.equal(await read(ddb), 10);
});

test('triggers are created by a statement, a batch and a script', async () => {
  const trigger = (/** @type {string} */ name) => `CREATE TRIGGER ${name} AFTER INSERT ON posts BEGIN
    INSERT INTO post_log (entry) VALUES ('${name}; END;');
    UPDATE posts SET n = CASE WHEN n IS NULL THEN 1 ELSE n + 1 END WHERE id = NEW.id;
  END`;
  const insert = 'INSERT INTO posts DEFAULT VALUES';
  await runOnBoth('CREATE TABLE posts (id INTEGER PRIMARY KEY, n INTEGER); CREATE TABLE post_log (id INTEGER PRIMARY KEY, entry TEXT)');
  for (const client of [ddb, sqlite]) {
    await client.execute(`${trigger('by_statement')};`);
    await client.batch([trigger('by_batch'), insert], 'write');
    await client.executeMultiple(`${trigger('by_script')}; BEGIN; ${trigger('by_transaction')}; ${insert}; END; DROP TRIGGER by_batch; ${insert}`);
  }
  await compareEach([
    'SELECT * FROM posts ORDER BY id', 'SELECT * FROM post_log ORDER BY id', trigger('by_script'), 'DROP TRIGGER by_batch',
    "SELECT * FROM sqlite_master WHERE type = 'trigger' AND tbl_name = 'posts' ORDER BY name",
  ]);
});

test('the row count and row id leave out the writes of triggers', async () => {
  await runOnBoth(`CREATE TABLE votes (id INTEGER PRIMARY KEY); CREATE TABLE vote_log (id INTEGER PRIMARY KEY, seen INTEGER);
    CREATE TRIGGER skip_vote BEFORE INSERT ON votes WHEN NEW.id = 13 BEGIN SELECT RAISE(IGNORE); END;
    CREATE TRIGGER log_vote AFTER INSERT ON votes BEGIN INSERT INTO vote_log (seen) VALUES (last_insert_rowid()); END;
    CREATE TRIGGER clear_log AFTER DELETE ON votes BEGIN DELETE FROM vote_log; END`);
  for (const sql of ['INSERT INTO votes VALUES (11), (12), (13)', 'INSERT INTO votes VALUES (20); DELETE FROM votes WHERE id = 11']) {
    await compare((client) => client.batch([...sql.split(';'), 'SELECT last_insert_rowid(), changes()', 'SELECT seen FROM vote_log ORDER BY id'], 'write'));
  }
  const { rowsAffected, lastInsertRowid } = await ddb.execute('INSERT INTO votes VALUES (40)');
  assert.deepEqual([rowsAffected, lastInsertRowid], [1, 40n]);
});

test('RAISE(ABORT) undoes its statement, and RAISE(ROLLBACK) loses the transaction', async () => {
  const { read, increment } = await createCounter('guarded');
  await ddb.execute(`CREATE TRIGGER guard AFTER UPDATE ON guarded BEGIN
    SELECT CASE WHEN NEW.n < 0 THEN RAISE(ABORT, 'too low') WHEN NEW.n > 9 THEN RAISE(ROLLBACK, 'too high') END; END`);
  const transaction = await ddb.transaction('write');
  await transaction.execute(increment);
  await assert.rejects(transaction.execute('UPDATE guarded SET n = -1'), { code: 'SQLITE_CONSTRAINT', message: /^(SQLITE_\w+: )+too low$/ });
  assert.equal(await read(transaction), 1);
  await assert.rejects(transaction.execute('UPDATE guarded SET n = 10'), { code: 'SQLITE_CONSTRAINT', message: /^(SQLITE_\w+: )+too high$/ });
  await assert.rejects(transaction.execute(increment), { code: 'TRANSACTION_LOST' });
  await assert.rejects(transaction.commit(), { code: 'TRANSACTION_LOST' });
  assert.equal(await read(ddb), 0);
});

test('exact tables', async (t) => {
  await runOnBoth('CREATE TABLE words (id TEXT PRIMARY KEY, n INTEGER)');
  const values = async (/** @type {string} */ sql) => (await otherNode.execute(sql)).rows.flatMap((row) => Array.from(row));

  await t.test('a row with a text key has a rowid', async () => {
    for (const client of [ddb, sqlite]) {
      assert.equal((await client.execute("INSERT INTO words VALUES ('z', 1), ('a', 1.5)")).lastInsertRowid, 2n);
    }
    await compareEach(['SELECT rowid, * FROM words']);
  });

  await t.test('an unknown name in double quotes is a text', async () => {
    assert.deepEqual(await values('SELECT "id", "unknown" FROM words'), ['a', 'unknown', 'z', 'unknown']);
    await ddb.execute('INSERT INTO words SELECT "copy", "n" FROM words WHERE id = "a"');
    assert.deepEqual(await values('SELECT * FROM words WHERE rowid = 3'), ['copy', 1.5]);
  });

  await t.test('a conflict under OR ROLLBACK ends the transaction', async () => {
    const transaction = await ddb.transaction('write');
    await transaction.execute("INSERT INTO words VALUES ('undone', 0)");
    await assert.rejects(transaction.execute("INSERT OR ROLLBACK INTO words VALUES ('z', 0)"), /UNIQUE constraint failed: words.id/);
    await assert.rejects(transaction.commit(), { code: 'TRANSACTION_LOST' });
    assert.deepEqual(await values('SELECT id FROM words WHERE n = 0'), []);
  });

  await t.test("PRAGMA sqlite_types = OFF makes one of ddb's own tables", async () => {
    await ddb.executeMultiple('PRAGMA sqlite_types = OFF; CREATE TABLE old_words (id TEXT PRIMARY KEY, n INTEGER)');
    await ddb.execute("INSERT INTO old_words VALUES ('z', 1), ('a', 2)");
    assert.deepEqual(await values('SELECT * FROM old_words'), ['a', 2, 'z', 1]);
    await assert.rejects(ddb.execute('UPDATE old_words SET n = 1.5'), { code: 'SQLITE_CONSTRAINT' });
  });
});

test('a large transaction has savepoints, and commits at one revision', async () => {
  const both = [await ddb.transaction('write'), await sqlite.transaction('write')];
  const summary = 'SELECT count(*), sum(n) FROM large';
  await runOnBoth(`CREATE TABLE large (id INTEGER PRIMARY KEY, n INTEGER CHECK (n <= 10100)); INSERT INTO large VALUES (0, 0); SAVEPOINT small;
    WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 10100) INSERT INTO large SELECT n, n FROM s; SAVEPOINT filled`, both);
  await compareEach(['DELETE FROM large WHERE id % 10 = 0', summary], both);
  await runOnBoth('ROLLBACK TO filled; RELEASE small', both);
  await compareEach(['UPDATE large SET n = n + 1 WHERE id > 10000', 'DELETE FROM large WHERE id = 5', summary], both);
  await assert.rejects(otherNode.execute(summary), /no such table: large/);
  await Promise.all(both.map((transaction) => transaction.commit()));
  await compareEach([summary]);
  assert.equal((await otherNode.execute('SELECT DISTINCT _revision FROM large')).rows.length, 1);
});

test('a transaction goes on after a cut emoji and an oversized request', async () => {
  const results = [];
  for (const client of [ddb, sqlite]) {
    await client.execute('CREATE TABLE skipped (id INTEGER PRIMARY KEY, v TEXT CHECK (length(v) < 9))');
    const transaction = await client.transaction('write');
    for (const value of ['x'.repeat(9 << 20), 'a', 'hi 😀'.slice(0, 4), 'x'.repeat(9 << 20), 'c']) {
      await outcome(transaction.execute({ sql: 'INSERT INTO skipped (v) VALUES (?)', args: [value] }));
    }
    await transaction.commit();
    results.push((await client.execute('SELECT v FROM skipped ORDER BY id')).rows.map((row) => row.v));
  }
  assert.deepEqual(results, Array(2).fill(['a', 'hi \ufffd', 'c']));
});
