// SQLAlchemy, Alembic, pandas and Django, compared with SQLite; and the examples of docs/python.md.

import assert from 'node:assert/strict';
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Cluster } from './cluster.mjs';
import { dialectUrl, DJANGO, install, login, PYTEST, ROOT, SQLALCHEMY, startProject } from './python.mjs';

const libsql = ['sqlalchemy-libsql==0.2.0', 'libsql-experimental==0.0.55'];
const python = install('python-orms', [...SQLALCHEMY, ...libsql, DJANGO, PYTEST, 'pandas==3.1.2']);
const options = { skip: !python };

for (const script of ['alembic_shop.py', 'pandas_sales.py']) {
  for (const driver of ['ddb', 'libsql']) {
    test(`${script} prints the same through sqlite+${driver} as on SQLite`, options, async (t) => {
      const { cluster, run } = await startProject(t, python, 'orms');
      const expected = await run([script, 'sqlite:///expected.db', 'begin', 'resume']);
      assert.equal(await run([script, dialectUrl(cluster.urls[1], driver), 'begin', 'resume']), expected);
    });
  }

  test(`${script} goes on after the import of its file`, options, async (t) => {
    const { cluster, run } = await startProject(t, python, 'orms');
    const file = join(cluster.directory, 'app.db');
    await run([script, `sqlite:///${file}`, 'begin']);
    await cluster.importFile(file);
    assert.equal(await run([script, dialectUrl(cluster.urls[1]), 'resume']), await run([script, `sqlite:///${file}`, 'resume']));
  });
}

test('Django migrates and queries as on SQLite', options, async (t) => {
  const { cluster, run } = await startProject(t, python, 'django_project');
  const env = { DJANGO_SETTINGS_MODULE: 'settings' };
  await run(['-m', 'django', 'makemigrations', 'library'], env);
  const expected = await run(['scenario.py', 'begin', 'resume'], env);
  assert.equal(await run(['scenario.py', 'begin', 'resume'], { ...env, DATABASE_URL: cluster.urls[1] }), expected);
});

test('Django goes on after the import of its file', options, async (t) => {
  const { cluster, run } = await startProject(t, python, 'django_project');
  const env = { DJANGO_SETTINGS_MODULE: 'settings', SQLITE_FILE: join(cluster.directory, 'app.db') };
  await run(['-m', 'django', 'makemigrations', 'library'], env);
  await run(['scenario.py', 'begin'], env);
  await cluster.importFile(env.SQLITE_FILE);
  const expected = await run(['scenario.py', 'resume'], env);
  assert.equal(await run(['scenario.py', 'resume'], { ...env, DATABASE_URL: cluster.urls[1] }), expected);
});

test('Django finds and migrates imported tables with long names', options, async (t) => {
  const { cluster, run } = await startProject(t, python, 'django_project');
  const env = { DJANGO_SETTINGS_MODULE: 'settings', SQLITE_FILE: join(cluster.directory, 'app.db') };
  await run(['long_names.py', 'begin'], env);
  await cluster.importFile(env.SQLITE_FILE);
  const expected = await run(['long_names.py', 'resume'], env);
  assert.equal(await run(['long_names.py', 'resume'], { ...env, DATABASE_URL: cluster.urls[1] }), expected);
});

test('Django gives long names as on SQLite, and migrate renames the shortened ones', options, async (t) => {
  const { cluster, run } = await startProject(t, python, 'django_project');
  const env = { DJANGO_SETTINGS_MODULE: 'settings', SQLITE_FILE: join(cluster.directory, 'app.db') };
  const onDdb = { ...env, DATABASE_URL: cluster.urls[1] };
  await run(['-m', 'django', 'makemigrations', 'library'], env);
  await run(['long_names.py', 'begin'], env);
  await run(['-m', 'django', 'migrate', 'library', 'zero'], env);
  await run(['long_names.py', 'begin'], onDdb);
  await run(['long_names.py', 'shorten'], onDdb);
  assert.equal(await run(['long_names.py', 'resume'], onDdb), await run(['long_names.py', 'resume'], env));
});

test("dbshell opens ddb shell in Django's database, with the token and the certificate", options, async (t) => {
  const { cluster, cwd, run } = await startProject(t, python, 'django_project', 'https');
  const { DATABASE_URL, DDB_TOKEN, CA_FILE } = await login(cluster);
  const database = { ENGINE: 'ddb_backends.django', NAME: DATABASE_URL, PASSWORD: DDB_TOKEN, OPTIONS: { ca_file: CA_FILE } };
  writeFileSync(join(cwd, 'secure.py'), `DATABASES = ${JSON.stringify({ default: database })}`);
  symlinkSync(String(process.env.DDB_BINARY), join(cwd, 'ddb'));
  const script = 'CREATE TABLE t (n INTEGER); INSERT INTO t VALUES (1.5); SELECT n FROM t;';
  const command = ['-m', 'django', 'dbshell', '--settings=secure', '--', '-o', 'raw', '-c', script];
  assert.match(await run(command, { PATH: cwd, DDB_CONFIG: '', DDB_DATABASE: 'another' }), /^1\.5$/m);
});

test('Django stores a fraction in an IntegerField as on SQLite', options, async (t) => {
  const { cluster, run } = await startProject(t, python, 'django_project');
  for (const url of ['', cluster.urls[1]]) {
    assert.equal(await run(['raise_by_a_tenth.py'], { DJANGO_SETTINGS_MODULE: 'settings', DATABASE_URL: url }), '[5.5, 11]\n');
  }
});

test('Django reads what commands wrote, and what an undo brought back after a migration', options, async (t) => {
  const { cluster, run } = await startProject(t, python, 'django_project');
  const env = { DJANGO_SETTINGS_MODULE: 'settings', DATABASE_URL: cluster.urls[1], DDB_ENDPOINTS: cluster.urls[0] };
  await run(['commands.py', String(process.env.DDB_BINARY)], env);
});

test("Django's test runner uses only an empty database, and leaves it empty", options, async (t) => {
  const { cluster, run } = await startProject(t, python, 'django_project');
  const env = { DJANGO_SETTINGS_MODULE: 'settings', DATABASE_URL: cluster.urls[0] };
  const runTests = (url = '') => run(['-m', 'django', 'test', '--noinput', 'library.tests'], { ...env, TEST_URL: url });
  await run(['-m', 'django', 'makemigrations', 'library'], env);
  await assert.rejects(runTests(), /must be the URL of an empty database/);
  await runTests(cluster.urls[1]);
  await cluster.ddb('sql', '--write', 'CREATE TABLE kept (id INTEGER PRIMARY KEY)');
  await assert.rejects(runTests(cluster.urls[1]), /is not empty/);
  assert.equal(await cluster.ddb('sql', "SELECT name FROM sqlite_master WHERE name NOT LIKE 'sqlite%'", '-o', 'raw'), 'kept');
});

test('URLs, errors and lost connections of ddb-backends', options, async (t) => {
  const { cluster, run } = await startProject(t, python, 'orms');
  await run(['-m', 'pytest', '-q', '--tb=short'], { DATABASE_URL: dialectUrl(cluster.urls[1]) });
});

test('the examples of docs/python.md, with TLS and a token', options, async (t) => {
  const cluster = await Cluster.start({ scheme: 'https', database: 'shop', proxy: false });
  t.after(() => cluster.stop());
  const { DDB_TOKEN, CA_FILE } = await login(cluster);
  const env = { DDB_TOKEN, SSL_CERT_FILE: CA_FILE };
  const manual = readFileSync(join(ROOT, 'docs/python.md'), 'utf8').replace(/db(\d):8080/g, (_, id) => new URL(cluster.urls[id - 1]).host);
  const blocks = [...manual.matchAll(/^```python\n(.*?)^```$/gms)].map((block) => block[1]);
  assert.equal(blocks.length, 7);
  const [engine, asyncEngine, pandas, alembic, settings, dbapi, libsqlEngine] = blocks;
  const migrate = `
import django.conf, django.core.management
django.conf.settings.configure(DATABASES=DATABASES, INSTALLED_APPS=["django.contrib.contenttypes"])
django.core.management.execute_from_command_line(["manage.py", "migrate", "--verbosity=0"])
from django.contrib.contenttypes.models import ContentType
print(ContentType.objects.get().model)  # prints contenttype`;

  for (const code of [engine + pandas + alembic, asyncEngine, dbapi, libsqlEngine, settings + migrate]) {
    const run = (changes = {}) => cluster.run(python, ['-c', code], { ...env, ...changes });
    await assert.rejects(run({ SSL_CERT_FILE: undefined }), { stderr: /certificate/i });
    await assert.rejects(run({ DDB_TOKEN: '' }), { stderr: /\b401\b|SQLITE_AUTH/ });
    assert.equal(await run(), [...code.matchAll(/# prints (.*)/g)].map((match) => match[1]).join('\n'));
  }
});
