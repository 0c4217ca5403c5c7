// The shop's tables after the CHANGES of shards.test.mjs and undo.mjs.

import { sql } from 'drizzle-orm';
import { check, index, integer, sqliteTable, text } from 'drizzle-orm/sqlite-core';

const after = (change) => process.env.CHANGES.split(',').includes(change);
const table = (name, columns, constraints) => sqliteTable(`shop_${name}`, { id: integer().primaryKey({ autoIncrement: true }), ...columns }, constraints);
const key = (parent) => integer().references(() => parent.id);

// drizzle-kit adds a check by copying the table, and NOT NULL with ALTER COLUMN.
export const author = table(after('renamed table') ? 'writer' : 'author', { name: text().unique() }, () => (after('rebuild') ? [check('named', sql`name <> ''`)] : []));
export const publisher = after('new foreign key') && table('publisher', { name: text().unique() });
export const tag = after('unlinked model') && table('tag', { name: text().unique() });
const title = (after('changed type') ? integer : text)(after('renamed column') ? 'heading' : 'title');
export const book = table('book', {
  ...(!after('dropped column') && { title: after('rebuild') ? title.notNull() : title }),
  ...(after('added column') && { stock: integer().notNull().default(0) }),
  author_id: key(author),
  ...(publisher && { publisher_id: key(publisher) }),
  ...(after('late link') && { tag_id: key(tag) }),
}, (columns) => (after('new index') ? [index('by_title').on(columns.title)] : []));
export const review = after('new model') && !after('drop') && table('review', { book_id: key(book) });
