// A new Wagtail site and its FTS5 search, through the back end in contrib/python.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DJANGO, install, startProject } from './python.mjs';

const python = install('wagtail', [DJANGO, 'wagtail==8.1.1', 'modelsearch==1.3.2', 'django-tasks==0.12.0', 'django-treebeard==5.3.1']);

test('a new Wagtail site migrates, and finds its pages with FTS5 as on SQLite', { skip: !python }, async (t) => {
  const { cluster, run } = await startProject(t, python, 'wagtail_project', 'http', 1);
  await run(['-m', 'wagtail.bin.wagtail', 'start', 'website', '.']);
  const env = { DJANGO_SETTINGS_MODULE: 'settings' };
  const actual = await run(['scenario.py'], { ...env, DATABASE_URL: cluster.urls[0] });
  const expected = await run(['scenario.py'], env);
  assert.deepEqual(actual.split('\n'), expected.split('\n'));
  assert.equal(await cluster.ddb('sql', "SELECT title FROM wagtailsearch_indexentry_fts('badger')", '-o', 'raw'), 'The slow badger');
});
