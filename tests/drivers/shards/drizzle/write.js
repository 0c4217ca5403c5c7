// The application's later writes in undo.mjs.

import { eq } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/libsql';
import { author, book } from './schema.js';

const db = drizzle(process.env.DATABASE_URL);
const [{ id }] = await db.insert(author).values({ name: 'Cy' }).returning();
await db.update(author).set({ name: 'Bob' }).where(eq(author.id, 2));
await db.insert(book).values({ author_id: id, ...(book.title && { title: '2666' }) });
await db.update(book).set({ author_id: id }).where(eq(book.id, 2));
await db.delete(book).where(eq(book.id, 3));
