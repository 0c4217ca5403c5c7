// Alembic and drizzle-kit rebuild a table that needs a large transaction.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { createClient } from '@libsql/client';
import { Cluster } from './cluster.mjs';
import { installSuites } from './python.mjs';

const FILL = `WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 12000)
  INSERT INTO items SELECT n, n % 100, 'item ' || n, printf('%0170d', n) FROM s`;

for (const [tool, program, script] of [['Alembic', installSuites(), 'with_alembic.py'], ['drizzle-kit', process.execPath, 'with-drizzle-kit.mjs']]) {
  test(`${tool} rebuilds 12,000 rows with two indexes`, { skip: !program }, async (t) => {
    const cluster = await Cluster.start();
    t.after(() => cluster.stop());
    const db = createClient({ url: cluster.urls[2] });
    const values = async (/** @type {string} */ sql) => (await db.execute(sql)).rows.flatMap((row) => Array.from(row));
    await db.executeMultiple(readFileSync('rebuild/items.sql', 'utf8') + FILL);

    assert.match(await cluster.run(program, [`rebuild/${script}`, cluster.urls[1]]), /^\d+\.\d\d$/);

    assert.deepEqual(await values("SELECT name FROM sqlite_master WHERE tbl_name LIKE '%items' ORDER BY name"), ['items', 'items_name', 'items_owner']);
    assert.deepEqual(await values(`SELECT count(*), count(DISTINCT _revision), sum(owner = id % 100 AND name = 'item ' || id AND body = printf('%0170d', id))
      FROM items`), [12_000, 1, 12_000]);
    const byOwner = 'SELECT count(*) FROM items WHERE owner = 7';
    assert.match(String(await values(`EXPLAIN QUERY PLAN ${byOwner}`)), /items_owner/);
    assert.deepEqual(await values(byOwner), [120]);
    await assert.rejects(db.execute("UPDATE items SET name = 'item 12000' WHERE id = 1"), /UNIQUE constraint failed: items.name/);
    await assert.rejects(db.execute('UPDATE items SET owner = -1 WHERE id = 1'), /CHECK constraint failed: owner_not_negative/);
    await cluster.ddb('verify');
  });
}
