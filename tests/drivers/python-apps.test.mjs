// django CMS with its text and versioning plugins, through the back end in contrib/python.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DJANGO, install, startProject } from './python.mjs';

const python = install('python-apps', [DJANGO, 'django-cms==5.1.3', 'django-treebeard==5.3.1', 'djangocms-text==1.0.2', 'djangocms-versioning==2.8.0']);

test('django CMS migrates, and edits and serves pages as on SQLite', { skip: !python }, async (t) => {
  const { cluster, run } = await startProject(t, python, 'cms_project');
  const env = { DJANGO_SETTINGS_MODULE: 'settings' };
  const expected = await run(['scenario.py'], env);
  assert.equal(await run(['scenario.py'], { ...env, DATABASE_URL: cluster.urls[1] }), expected);
});
