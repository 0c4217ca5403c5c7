// A Payload application with transactions and 50 collections.

import { sqliteAdapter } from '@payloadcms/db-sqlite';
import { BasePayload, buildConfig } from 'payload';

function rejectBurnt({ doc }) {
  if (doc.code === 'burnt') throw new Error('rejected after the write');
}

/**
 * Pushes the schema and returns the application.
 * @param {{url: string, authToken?: string}} client
 * @param {import('payload').Field[]} addedFields further fields of recipes
 */
export function start(client, addedFields) {
  const collections = [
    { slug: 'cooks', auth: true, fields: [] },
    { slug: 'ingredients', fields: [{ name: 'name', type: 'text' }, { name: 'usedIn', type: 'join', collection: 'recipes', on: 'ingredients' }] },
    {
      slug: 'recipes',
      versions: { drafts: true },
      hooks: { afterChange: [rejectBurnt] },
      fields: [
        { name: 'code', type: 'text', unique: true },
        { name: 'name', type: 'text', localized: true },
        { name: 'hours', type: 'number', index: true },
        { name: 'nutrition', type: 'json' },
        { name: 'cook', type: 'relationship', relationTo: 'cooks' },
        { name: 'ingredients', type: 'relationship', relationTo: 'ingredients', hasMany: true },
        { name: 'steps', type: 'array', fields: [{ name: 'action', type: 'text' }] },
        ...addedFields,
      ],
    },
  ];
  while (collections.length < 50) collections.push({ slug: `shelf${collections.length}`, fields: [{ name: 'note', type: 'text' }] });
  const config = buildConfig({
    collections,
    db: sqliteAdapter({ client, transactionOptions: {} }),
    localization: { defaultLocale: 'en', locales: ['en', 'fr'] },
    logger: { options: { level: 'fatal' } },
    secret: 'test',
    telemetry: false,
    typescript: { autoGenerate: false },
  });
  return new BasePayload().init({ config });
}
