// A blog that stores each POST in a transaction, and answers every request with its number of entries and the last one.

import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { desc } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/libsql';
import { entries } from './schema.js';

const db = drizzle({ connection: { url: process.env.DATABASE_URL, authToken: process.env.DDB_TOKEN } });

async function answer(request) {
  const body = await text(request);
  if (request.method === 'POST') await db.transaction((tx) => tx.insert(entries).values({ body }));
  const last = await db.select().from(entries).orderBy(desc(entries.id)).get();
  return JSON.stringify({ count: await db.$count(entries), last: last?.body });
}

createServer((request, response) => {
  answer(request).then((json) => response.end(json), (error) => response.writeHead(500).end(String(error.cause ?? error)));
}).listen(process.env.PORT, '127.0.0.1');
