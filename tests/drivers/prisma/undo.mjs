// Prisma as a tool of ../undo.mjs, in the way of the manual: Prisma writes the migrations, and `ddb migrate` applies them.
// `prisma migrate` downloads its schema engine, so this calls the engine's WebAssembly build, which npm has.

import { readFileSync } from 'node:fs';
import { PrismaLibSql } from '@prisma/adapter-libsql';
import { bindMigrationAwareSqlAdapterFactory } from '@prisma/driver-adapter-utils';
import * as bindings from '@prisma/schema-engine-wasm/schema_engine_bg';
import { DATA_SQL } from '../undo.mjs';

const wasm = readFileSync('prisma/node_modules/@prisma/schema-engine-wasm/schema_engine_bg.wasm');
const { instance } = await WebAssembly.instantiate(wasm, { './schema_engine_bg.js': bindings });
bindings.__wbg_set_wasm(instance.exports);
instance.exports.__wbindgen_start();

/** Prisma takes a rename for a drop, so its users edit those migrations. */
const EDITED_SQL = {
  ...DATA_SQL,
  'renamed column': ['ALTER TABLE "shop_book" RENAME COLUMN "title" TO "heading"'],
  'renamed table': ['ALTER TABLE "shop_author" RENAME TO "shop_writer"'],
};

/** The shop's models after some changes. */
function models(changes) {
  const after = (change, text, otherwise = '') => (changes.includes(change) ? text : otherwise);
  const withReviews = (text) => after('drop', '', after('new model', text));
  const title = `title ${after('changed type', 'Int', 'String')}${after('rebuild', '', '?')} ${after('renamed column', '@map("heading")')}`;
  const model = (name, table, fields) => `model ${name} {\n id Int @id @default(autoincrement())\n${fields.join('\n')}\n @@map("shop_${table}")\n}`;
  return [
    'generator client {\n provider = "prisma-client-js"\n output = "generated"\n}',
    'datasource db {\n provider = "sqlite"\n}',
    model('Author', after('renamed table', 'writer', 'author'), [`name String${after('rebuild', '', '?')} @unique`, 'books Book[]']),
    model('Book', 'book', [
      after('dropped column', '', title),
      after('added column', 'stock Int @default(0)'),
      'author_id Int\n author Author @relation(fields: [author_id], references: [id])',
      after('new foreign key', 'publisher_id Int?\n publisher Publisher? @relation(fields: [publisher_id], references: [id])'),
      withReviews('reviews Review[]'),
      after('new index', '@@index([title])'),
    ]),
    withReviews(model('Review', 'review', ['book_id Int\n book Book @relation(fields: [book_id], references: [id])'])),
    after('new foreign key', model('Publisher', 'publisher', ['name String @unique', 'books Book[]'])),
  ].join('\n');
}

/** What `prisma migrate diff --script` prints. Without `from`, it starts with an empty database. */
async function diff(from, to) {
  const target = (content) => (content ? { tag: 'schemaDatamodel', files: [{ path: 'schema.prisma', content }] } : { tag: 'empty' });
  const adapter = bindMigrationAwareSqlAdapterFactory(new PrismaLibSql({ url: ':memory:' }));
  const engine = await bindings.SchemaEngine.new({ datamodels: [['schema.prisma', to]] }, () => {}, adapter);
  const filters = { externalTables: [], externalEnums: [] };
  return (await engine.diff({ from: target(from), to: target(to), script: true, exitCode: null, filters })).stdout;
}

const WRITE = `
  import { PrismaLibSql } from '@prisma/adapter-libsql';
  import { PrismaClient } from './generated/index.js';

  const db = new PrismaClient({ adapter: new PrismaLibSql({ url: process.env.DATABASE_URL }) });
  const { id } = await db.author.create({ data: { name: 'Cy' } });
  await db.author.update({ where: { id: 2 }, data: { name: 'Bob' } });
  const title = { Int: 2666, String: '2666' }[db.book.fields.title?.typeName];
  await db.book.create({ data: { author_id: id, title } });
  await db.book.update({ where: { id: 2 }, data: { author_id: id } });
  await db.book.delete({ where: { id: 3 } });`;

/** @type {import('../undo.mjs').Tool} */
export const PRISMA = {
  packages: 'prisma',
  prepare: (shop) => shop.write('write.js', WRITE),
  async generate(shop, change) {
    const [name, from] = change === 'initial' ? ['1_init'] : ['2_change', shop.read('schema.prisma')];
    shop.write('schema.prisma', models(shop.changes));
    shop.write(`migrations/${name}/migration.sql`, EDITED_SQL[change]?.join(';\n') ?? (await diff(from, shop.read('schema.prisma'))));
  },
  migrate: 'ddb migrate migrations/',
  write: 'prisma generate; node write.js',
  isPending: async (shop) => (await shop.sh('ddb migrate migrations/ --dry-run')).includes('2_change'),
};
