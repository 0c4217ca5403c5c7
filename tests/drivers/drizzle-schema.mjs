// A library's schema for Drizzle. Version 2 adds a column, 3 redefines columns, and 4 needs a rebuild of `books`.

import { relations, sql } from 'drizzle-orm';
import { blob, index, integer, numeric, primaryKey, real, sqliteTable, text } from 'drizzle-orm/sqlite-core';

/** @param {number} version */
export function librarySchema(version) {
  const authors = sqliteTable('authors', {
    id: integer().primaryKey({ autoIncrement: true }),
    name: text().notNull().unique(),
    country: version < 3 ? text() : text().notNull().default('unknown'),
    born: version < 3 ? text() : integer(),
    ...(version >= 2 && { active: integer({ mode: 'boolean' }).notNull().default(true) }),
  });
  const books = sqliteTable('books', {
    id: integer().primaryKey({ autoIncrement: true }),
    authorId: integer('author_id').notNull().references(() => authors.id, { onDelete: version < 4 ? 'no action' : 'cascade' }),
    title: text().notNull(),
    price: numeric(),
    rating: real(),
    details: text({ mode: 'json' }),
    cover: blob({ mode: 'buffer' }),
    published: integer({ mode: 'timestamp_ms' }),
    added: integer({ mode: 'timestamp' }).notNull().default(sql`(unixepoch())`),
  });
  const loans = sqliteTable('loans', {
    bookId: integer('book_id').notNull().references(() => books.id, { onDelete: 'cascade' }),
    reader: text().notNull(),
    receipt: text().notNull().default(sql`(lower(hex(randomblob(8))))`),
  }, (table) => [primaryKey({ columns: [table.bookId, table.reader] }), index('loans_reader').on(table.reader)]);
  return {
    authors,
    books,
    loans,
    authorRelations: relations(authors, ({ many }) => ({ books: many(books) })),
    bookRelations: relations(books, ({ one, many }) => ({
      author: one(authors, { fields: [books.authorId], references: [authors.id] }),
      loans: many(loans),
    })),
    loanRelations: relations(loans, ({ one }) => ({ book: one(books, { fields: [loans.bookId], references: [books.id] }) })),
  };
}
