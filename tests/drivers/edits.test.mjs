// The filters of Django, SQLAlchemy and Drizzle find what commands wrote. Prisma's test is in its own folder.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { between, eq, inArray } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/libsql';
import { integer, numeric, sqliteTable, text } from 'drizzle-orm/sqlite-core';
import { Cluster } from './cluster.mjs';
import { editAccounts, EXPECTED, IDS } from './edits.mjs';
import { Project } from './project.mjs';
import { dialectUrl, DJANGO, install, SQLALCHEMY, startProject } from './python.mjs';

const python = install('python-edits', [...SQLALCHEMY, DJANGO]);

for (const orm of ['Django', 'SQLAlchemy']) {
  test(`${orm} finds what commands wrote`, { skip: !python }, async (t) => {
    const { cluster, run } = await startProject(t, python, 'edits', 'http', 1);
    const args = [`with_${orm.toLowerCase()}.py`, orm === 'Django' ? cluster.urls[0] : dialectUrl(cluster.urls[0])];
    await run([...args, 'create', ...IDS]);
    await editAccounts(new Project(cluster), 'seen=+1h');
    assert.deepEqual(JSON.parse(await run([...args, 'find', ...IDS])), { ...EXPECTED, seen: ['edited'] });
  });
}

for (const [unit, time] of Object.entries({ seconds: integer({ mode: 'timestamp' }), milliseconds: integer({ mode: 'timestamp_ms' }) })) {
  test(`Drizzle finds what commands wrote, with times as ${unit}`, async (t) => {
    const cluster = await Cluster.start({ size: 1 });
    t.after(() => cluster.stop());
    const account = sqliteTable('account', {
      id: text().primaryKey(), name: text(), created: time.notNull(), paid: integer({ mode: 'boolean' }), balance: numeric(),
    });
    const db = drizzle(cluster.urls[0]);
    await db.run('CREATE TABLE account (id text PRIMARY KEY NOT NULL, name text, created integer NOT NULL, paid integer, balance numeric)');
    await db.insert(account).values(IDS.slice(0, 2).map((id) => ({ id, name: 'old', created: new Date('2020-05-06T07:08:09Z'), paid: false, balance: '0.1' })));
    await editAccounts(new Project(cluster), '', unit === 'seconds' ? 1000 : 1);

    /** @param {import('drizzle-orm').SQL} filter */
    const find = async (filter) => (await db.select().from(account).where(filter)).map(({ name }) => name).sort();
    const times = (await db.select().from(account)).map(({ created }) => created);
    assert.deepEqual({
      ids: await find(inArray(account.id, IDS)),
      sameTime: await find(inArray(account.created, times)),
      lastHour: await find(between(account.created, new Date(Date.now() - 3_600_000), new Date())),
      importedDate: await find(eq(account.created, new Date('2021-01-31'))),
      paid: await find(eq(account.paid, true)),
      balance: await find(eq(account.balance, '0.3')),
    }, EXPECTED);
  });
}
