// Payload CMS with transactions and 50 collections: it pushes its schema, edits content, and changes the schema.

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { Cluster } from '../cluster.mjs';
import { start } from './app.mjs';

const cluster = await Cluster.start();
after(() => cluster.stop());

let payload;
const recipes = async (options) => (await payload.find({ collection: 'recipes', sort: 'code', ...options })).docs;
const codes = async (where) => (await recipes({ where })).map(({ code }) => code);

test('Payload creates its schema', async () => {
  payload = await start({ url: cluster.urls[1] }, []);
  assert.equal((await payload.create({ collection: 'shelf49', data: { note: 'last' } })).id, 1);
});

test('concurrent transactions write related documents', async () => {
  const account = { email: 'cook@example.com', password: 'parsley' };
  await payload.create({ collection: 'cooks', data: { ...account } });
  const { user } = await payload.login({ collection: 'cooks', data: account });
  for (const name of ['salt', 'flour', 'leek']) await payload.create({ collection: 'ingredients', data: { name } });
  await Promise.all(['bread', 'broth', 'pie', 'soup'].map((code, n) => payload.create({
    collection: 'recipes',
    data: {
      code, name: code, hours: n * 4.5, nutrition: { group: `meal${n}` }, cook: user.id, ingredients: [1, 2 + (n % 2)],
      steps: [{ action: 'mix' }, { action: `serve ${code}` }], _status: 'published',
    },
  })));
  assert.deepEqual(await codes({ hours: { greater_than: 5 } }), ['pie', 'soup']);
  assert.deepEqual(await codes({ 'ingredients.name': { equals: 'leek' } }), ['broth', 'soup']);
  assert.deepEqual(await codes({ 'nutrition.group': { equals: 'meal1' } }), ['broth']);
  assert.deepEqual(await codes({ 'steps.action': { contains: 'pie' }, 'cook.email': { equals: account.email } }), ['pie']);
  assert.equal((await payload.findByID({ collection: 'ingredients', id: 1 })).usedIn.docs.length, 4);
});

test('a failed hook rolls back', async () => {
  await assert.rejects(payload.create({ collection: 'recipes', data: { code: 'burnt', steps: [{ action: 'wait' }] } }), /rejected after the write/);
  assert.deepEqual(await codes({}), ['bread', 'broth', 'pie', 'soup']);
  assert.equal((await payload.countVersions({ collection: 'recipes' })).totalDocs, 4);
});

test('translations and drafts', async () => {
  const [{ id }] = await recipes();
  await payload.update({ collection: 'recipes', id, locale: 'fr', data: { name: 'pain doré' } });
  await payload.update({ collection: 'recipes', id, draft: true, data: { name: 'toast' } });
  assert.deepEqual((await recipes({ locale: 'all' }))[0].name, { en: 'bread', fr: 'pain doré' });
  assert.equal((await recipes({ draft: true }))[0].name, 'toast');
});

test('a changed schema keeps documents and foreign keys', async () => {
  const before = await recipes({ depth: 0 });
  await payload.destroy();
  payload = await start({ url: cluster.urls[2] }, [{ name: 'servings', type: 'number', defaultValue: 4 }]);
  assert.deepEqual(await recipes({ depth: 0 }), before.map((recipe) => ({ ...recipe, servings: 4 })));
  await payload.delete({ collection: 'cooks', id: 1 });
  await payload.delete({ collection: 'ingredients', id: 1 });
  const [{ cook, ingredients }] = await recipes({ depth: 0 });
  assert.deepEqual({ cook, ingredients }, { cook: null, ingredients: [2] });
});
