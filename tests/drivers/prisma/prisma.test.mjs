// Prisma Client, with migration files in the style of Prisma Migrate, compared with an SQLite file.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { createClient } from '@libsql/client';
import { PrismaLibSql } from '@prisma/adapter-libsql';
import { beginOnFile, Cluster } from '../cluster.mjs';
import { editAccounts, EXPECTED, IDS } from '../edits.mjs';
import { Project } from '../project.mjs';
import { undoEachChange } from '../undo.mjs';
import { PRISMA } from './undo.mjs';

const cluster = await Cluster.start();
after(() => cluster.stop());
const project = new Project(cluster, 'prisma');
project.write('schema.prisma', readFileSync('prisma/schema.prisma', 'utf8'));
await project.sh('prisma generate');
const { PrismaClient } = await import(project.path('generated/index.js'));
const urls = [cluster.urls[1], `file:${project.path('expected.db')}`];
const connect = (url) => new PrismaClient({ adapter: new PrismaLibSql({ url }) });
const [ddb, sqlite] = urls.map(connect);

async function migrate(name, targets = urls) {
  for (const url of targets) await createClient({ url }).executeMultiple(readFileSync(`prisma/migrations/${name}/migration.sql`, 'utf8'));
}

/** Asserts that ddb answers like SQLite, and returns the answer. */
async function compare(call, targets = [ddb, sqlite]) {
  const actual = await call(targets[0]);
  assert.deepEqual(actual, await call(targets[1]));
  return actual;
}

const allTickets = (db) => db.ticket.findMany({ include: { team: true, labels: { orderBy: { name: 'asc' } } }, orderBy: { id: 'asc' } });

function createTeam(db) {
  const create = [1, 2, 3, 4].map((n) => ({
    id: `t${n}`, title: `Ticket ${n}`, done: n === 2, createdAt: new Date(Date.UTC(1950 + 15 * n, 0, 1, 2, 3, 4, 500)), cost: `${n * 4}.25`,
    serial: 2n ** 50n + BigInt(n), fields: { size: n, owner: { name: `dev${n % 2}` } }, image: new Uint8Array([0, n, 255]),
    labels: { connectOrCreate: ['bug', `area${n % 2}`].map((name) => ({ where: { name }, create: { name } })) },
  }));
  return db.team.create({ data: { name: 'core', tickets: { create } } });
}

test('a migration rebuilds related tables with rows', async () => {
  await migrate('1_init');
  await compare(createTeam);
  await compare((db) => db.$executeRaw`INSERT INTO "Team" ("name") VALUES (${'web'})`);
  await assert.rejects(ddb.team.delete({ where: { name: 'core' } }), { code: 'P2039', message: /FOREIGN KEY constraint failed/ });
  const before = await compare(allTickets);
  await migrate('2_redefine');
  assert.deepEqual(await compare(allTickets), before);
  assert.equal((await ddb.team.findUnique({ where: { name: 'web' } })).plan, 'free');
  await compare((db) => db.$queryRaw`SELECT name, sql FROM sqlite_master ORDER BY name`);
});

test('filters, pages and aggregates', async () => {
  const filters = [
    { createdAt: { lt: new Date('1990-01-01') } },
    { cost: { gt: '9' } },
    { serial: { gt: 2n ** 50n + 2n } },
    { fields: { path: '$.owner.name', equals: 'dev1' } },
    { labels: { some: { name: 'area0' } }, team: { name: { startsWith: 'co' } } },
  ];
  for (const where of filters) assert.equal((await compare((db) => db.ticket.findMany({ where, orderBy: { cost: 'desc' } }))).length, 2);
  await compare((db) => db.ticket.findMany({ cursor: { id: 't2' }, skip: 1, take: 2, orderBy: { createdAt: 'asc' } }));
  await compare((db) => db.ticket.groupBy({ by: 'done', _sum: { cost: true }, _max: { createdAt: true }, _count: true, orderBy: { done: 'asc' } }));
  await compare((db) => db.team.findMany({ include: { _count: true }, orderBy: { tickets: { _count: 'desc' } } }));
  await compare((db) => db.$queryRaw`SELECT * FROM "Ticket" ORDER BY id`);
});

// Over HTTP, @libsql/client drops the extended error code from which Prisma derives P2002 and P2003.
test('transactions and constraints', async () => {
  await assert.rejects(ddb.$transaction([ddb.ticket.deleteMany(), ddb.team.create({ data: { name: 'web' } })]), { code: 'P2039', message: /UNIQUE constraint failed: Team.name/ });
  await assert.rejects(ddb.ticket.create({ data: { title: 'orphan', teamId: 9 } }), { code: 'P2039', message: /FOREIGN KEY constraint failed/ });
  await compare((db) => db.$transaction(async (tx) => {
    const team = await tx.team.upsert({ where: { name: 'web' }, create: { name: 'web' }, update: { plan: 'paid' } });
    await tx.ticket.update({ where: { id: 't1' }, data: { id: 'moved', teamId: team.id, cost: { increment: '0.5' } } });
    return tx.team.delete({ where: { name: 'core' } });
  }, { timeout: 60_000 }));
  assert.deepEqual((await compare(allTickets)).map(({ id, labels }) => [id, labels.length]), [['moved', 2]]);
});

test('Prisma reads what commands wrote', async () => {
  project.write('tickets.csv', 'id;title;createdAt;cost;teamId\nfile;b;31.01.2090;1.200,5;2\n');
  await project.sh(`
    ddb insert Ticket typed title=a createdAt=+1h done=true 'fields:={"size":1}' teamId=2
    ddb import Ticket tickets.csv --decimal , --dates %d.%m.%Y
    ddb delete Ticket --where createdAt.lt=-30d --yes`);
  const [typed, file] = await ddb.ticket.findMany({ where: { createdAt: { gt: new Date() } }, orderBy: { createdAt: 'asc' } });
  assert.deepEqual([typed.done, typed.fields, file.createdAt, String(file.cost)], [true, { size: 1 }, new Date('2090-01-31'), '1200.5']);
  assert.equal(await ddb.ticket.count({ where: { createdAt: { in: [typed.createdAt, file.createdAt] } } }), 2);
  assert.equal(await ddb.ticket.count(), 2);
});

for (const timestampFormat of ['iso8601', 'unixepoch-ms']) {
  test(`Prisma finds what commands wrote, with times as ${timestampFormat}`, async (t) => {
    const db = new PrismaClient({ adapter: new PrismaLibSql({ url: urls[0] }, { timestampFormat }) });
    await db.$executeRaw`CREATE TABLE account (id TEXT NOT NULL PRIMARY KEY, name TEXT NOT NULL,
      created DATETIME NOT NULL, seen DATETIME, paid BOOLEAN NOT NULL, balance DECIMAL NOT NULL)`;
    t.after(async () => await db.$executeRaw`DROP TABLE account`);
    const data = IDS.slice(0, 2).map((id) => ({ id, name: 'old', created: new Date('2020-05-06T07:08:09Z'), paid: false, balance: '0.1' }));
    await db.account.createMany({ data });
    const hasNumbers = timestampFormat === 'unixepoch-ms';
    await editAccounts(project, `seen=${hasNumbers ? Date.now() + 3_600_000 : '+1h'}`, Number(hasNumbers));

    const find = async (where) => (await db.account.findMany({ where })).map(({ name }) => name).sort();
    const accounts = await db.account.findMany({ orderBy: { id: 'asc' } });
    assert.deepEqual({
      ids: await find({ id: { in: IDS } }),
      sameTime: await find({ created: { in: accounts.map(({ created }) => created) } }),
      lastHour: await find({ created: { gt: new Date(Date.now() - 3_600_000), lte: new Date() } }),
      importedDate: await find({ created: new Date('2021-01-31') }),
      paid: await find({ paid: true }),
      balance: await find({ balance: '0.3' }),
      seen: await find({ seen: { gt: new Date(), equals: accounts[0].seen } }),
    }, { ...EXPECTED, seen: ['edited'] });
  });
}

test('Prisma goes on after the import of its file', async (t) => {
  const targets = await beginOnFile(t, async (url) => {
    await migrate('1_init', [url]);
    await createTeam(connect(url));
  });
  const clients = targets.map(connect);
  const data = { id: 'later', title: 'Later', createdAt: new Date(0), team: { create: { name: 'web' } }, labels: { connect: { name: 'bug' } } };
  await compare((db) => db.ticket.create({ data }), clients);
  await migrate('2_redefine', targets);
  await compare(allTickets, clients);
  assert.deepEqual((await compare((db) => db.ticket.findMany(), clients)).map(({ id }) => id), ['t1', 't2', 't3', 't4', 'later']);
});

test('migrations are undone after later writes, and run again', (t) => undoEachChange(t, PRISMA));

test('the example in the manual', async (t) => {
  const own = await Cluster.start({ database: 'shop' });
  t.after(() => own.stop());
  await new Project(own, 'prisma').runManualSection('Prisma');
});
