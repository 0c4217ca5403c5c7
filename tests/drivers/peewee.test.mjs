// Peewee's FTS5 models and migrations, through the DB-API module in contrib/python.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { install, startProject } from './python.mjs';

const python = install('peewee', ['peewee==4.5.5']);

test('Peewee migrates, and searches its FTS5 models as on SQLite', { skip: !python }, async (t) => {
  const { cluster, run } = await startProject(t, python, 'peewee_project', 'http', 1);
  const expected = await run(['scenario.py']);
  assert.equal(await run(['scenario.py'], { DATABASE_URL: cluster.urls[0] }), expected);
});
