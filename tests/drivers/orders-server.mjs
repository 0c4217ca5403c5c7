// A Drizzle server without retries. POST /single/MARK stores one order, and POST /batch/MARK two. It answers their ids.

import { createServer } from 'node:http';
import { drizzle } from 'drizzle-orm/libsql';
import { integer, sqliteTable, text } from 'drizzle-orm/sqlite-core';

const orders = sqliteTable('orders', { id: integer().primaryKey(), mark: text().notNull() });
const db = drizzle({ connection: { url: String(process.env.DATABASE_URL), authToken: process.env.DDB_TOKEN } });

/** @param {string} path */
async function store(path) {
  const [, kind, mark] = path.split('/');
  const insert = () => db.insert(orders).values({ mark }).returning({ id: orders.id });
  if (kind === 'single') return insert();
  return (await db.batch([insert(), insert()])).flat();
}

createServer((request, response) => {
  if (request.method !== 'POST') return response.end();
  store(String(request.url)).then(
    (rows) => response.end(JSON.stringify(rows.map(({ id }) => id))),
    (error) => response.writeHead(500).end(String(error.cause ?? error)),
  );
}).listen(Number(process.env.PORT), '127.0.0.1');
