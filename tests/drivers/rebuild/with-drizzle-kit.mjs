// Rebuilds the table of items.sql with drizzle-kit, to add a check. Prints the seconds that `drizzle-kit migrate` takes.
// Usage: node with-drizzle-kit.mjs http://HOST:PORT

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const packages = join(import.meta.dirname, '../node_modules');
const cwd = mkdtempSync(join(tmpdir(), 'ddb-rebuild-'));

/** @param {...string} args */
function drizzleKit(...args) {
  execFileSync(join(packages, '.bin/drizzle-kit'), args, { cwd, encoding: 'utf8' });
}

/**
 * @param {string} name
 * @param {string} constraints
 */
function generateMigration(name, constraints) {
  writeFileSync(join(cwd, 'schema.js'), `
    import { sql } from 'drizzle-orm';
    import { check, index, integer, sqliteTable, text, uniqueIndex } from 'drizzle-orm/sqlite-core';
    export const items = sqliteTable('items',
      { id: integer().primaryKey(), owner: integer().notNull(), name: text().notNull(), body: text() },
      (table) => [index('items_owner').on(table.owner), uniqueIndex('items_name').on(table.name), ${constraints}]);`);
  drizzleKit('generate', '--name', name);
}

try {
  symlinkSync(packages, join(cwd, 'node_modules'));
  writeFileSync(join(cwd, 'drizzle.config.json'), JSON.stringify({ dialect: 'turso', schema: 'schema.js', dbCredentials: { url: process.argv[2] } }));
  generateMigration('baseline', '');
  // The table already exists.
  writeFileSync(join(cwd, 'drizzle/0000_baseline.sql'), 'SELECT 1;');
  generateMigration('rebuild', "check('owner_not_negative', sql`owner >= 0`)");
  const start = performance.now();
  drizzleKit('migrate');
  console.log(((performance.now() - start) / 1000).toFixed(2));
} finally {
  rmSync(cwd, { recursive: true });
}
