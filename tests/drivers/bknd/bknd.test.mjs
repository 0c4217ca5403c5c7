// The bknd backend through its REST API. It keeps its configuration in the database, and derives migrations from the catalog.

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { createClient } from '@libsql/client';
import { boolean, createApp, datetime, em, entity, json, libsql, number, text } from 'bknd';
import { Cluster } from '../cluster.mjs';

const cluster = await Cluster.start();
after(() => cluster.stop());

const schema = em({
  venues: entity('venues', { name: text().required() }),
  bands: entity('bands', { name: text() }),
  concerts: entity('concerts', { title: text(), seats: number(), starts: datetime(), outdoor: boolean(), rider: json() }),
}, ({ relation, index }, { venues, bands, concerts }) => {
  relation(concerts).manyToOne(venues).manyToMany(bands);
  index(venues).on(['name'], true);
});
const account = { email: 'fan@example.com', password: 'front row seat' };
const concert = { title: 'Opening', seats: 120, starts: '2025-06-01T18:30:00.000Z', outdoor: true, rider: { drinks: ['tea'] }, venues_id: 1 };
let app;

async function start(url, config) {
  app = createApp({ connection: libsql(createClient({ url })), config });
  await app.build();
}

async function request(method, path, body) {
  const headers = { 'content-type': 'application/json', accept: 'application/json' };
  const response = await app.server.request(`/api/${path}`, { method, headers, body: JSON.stringify(body) });
  const answer = await response.text();
  assert.ok(response.ok, `${response.status} ${answer}`);
  return JSON.parse(answer);
}

const query = async (name, options) => (await request('POST', `data/entity/${name}/query`, options)).data;

test('bknd creates its schema, and registers a user', async () => {
  await start(cluster.urls[1], { data: schema.toJSON(), auth: { enabled: true, jwt: { secret: 'test' }, roles: { fan: {} }, default_role_register: 'fan' } });
  assert.deepEqual(await app.em.schema().getDiff(), []);
  assert.equal((await request('POST', 'auth/password/register', account)).user.id, 1);
});

test('related records are written and queried', async () => {
  await request('POST', 'data/entity/venues', { name: 'Park' });
  await request('POST', 'data/entity/bands', [{ name: 'Brass' }, { name: 'Strings' }]);
  assert.deepEqual((await request('POST', 'data/entity/concerts', concert)).data, { id: 1, ...concert });
  await request('POST', 'data/entity/concerts', { ...concert, title: 'Finale', seats: 90, starts: '2025-09-01T20:00:00.000Z' });
  await request('POST', 'data/entity/concerts_bands', { concerts_id: 2, bands_id: 2 });
  const found = await query('concerts', { where: { starts: { $like: '2025-09*' }, seats: { $lt: 100 } }, with: ['venues', 'bands'] });
  assert.deepEqual(found.map(({ title, venues, bands }) => [title, venues.name, bands.map(({ name }) => name)]), [['Finale', 'Park', ['Strings']]]);
});

test('schema changes keep the records, also after a restart', async () => {
  await request('POST', 'system/config/add/data/entities.concerts.fields.notes', { type: 'text' });
  await request('DELETE', 'system/config/remove/data/entities.bands.fields.name');
  await app.em.schema().sync({ force: true, drop: true });
  await request('PATCH', 'data/entity/concerts/1', { notes: 'sold out' });
  await start(cluster.urls[2]);
  assert.deepEqual(await app.em.schema().getDiff(), []);
  assert.deepEqual(await query('concerts', { limit: 1 }), [{ id: 1, ...concert, notes: 'sold out' }]);
  assert.deepEqual(await query('bands', {}), [{ id: 1 }, { id: 2 }]);
  assert.equal((await request('POST', 'auth/password/login', account)).user.email, account.email);
});
