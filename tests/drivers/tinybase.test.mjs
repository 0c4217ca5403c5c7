// TinyBase, whose persister polls for the changes of other clients.

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { createClient } from '@libsql/client';
import { createStore } from 'tinybase';
import { createLibSqlPersister } from 'tinybase/persisters/persister-libsql';
import { Cluster, waitFor } from './cluster.mjs';

const cluster = await Cluster.start();
after(() => cluster.stop());

test('a store loads what another client has saved', async (t) => {
  /** @type {unknown[]} */
  const errors = [];
  let polls = 0;
  const countPoll = (/** @type {string} */ sql) => void (polls += Number(sql.includes('data_version')));
  const [writer, reader] = cluster.urls.slice(1).map((url) => {
    const config = /** @type {const} */ ({ mode: 'json', autoLoadIntervalSeconds: 0.05 });
    const persister = createLibSqlPersister(createStore(), createClient({ url }), config, countPoll, (error) => errors.push(error));
    t.after(() => persister.destroy());
    return persister;
  });
  await writer.save();
  await reader.startAutoLoad();
  // The first poll only learns the versions.
  await waitFor('a second poll', () => polls > 1 || errors.length > 0);
  for (const price of [4, 5]) {
    writer.getStore().setCell('pets', 'fido', 'price', price);
    await writer.save();
    await waitFor('the change', () => reader.getStore().getCell('pets', 'fido', 'price') === price || errors.length > 0);
    assert.deepEqual(errors, []);
  }
});
