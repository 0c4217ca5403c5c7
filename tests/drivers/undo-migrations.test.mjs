// Migrations of Django, Alembic and drizzle-kit are undone after later writes, and then run again.
// The models are in shards/. A migration is written by hand only if the tool cannot generate it unattended.

import assert from 'node:assert/strict';
import { cpSync, readdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { test } from 'node:test';
import { Cluster } from './cluster.mjs';
import { DJANGO, install, SQLALCHEMY } from './python.mjs';
import { DATA_SQL, Shop, undoEachChange } from './undo.mjs';

const python = install('python-edits', [...SQLALCHEMY, DJANGO]);

/**
 * @param {Shop} shop
 * @param {string} tool
 */
function copyProject(shop, tool) {
  cpSync(`shards/${tool}`, shop.directory, { recursive: true });
  Object.assign(shop.env, { PATH: `${dirname(python)}:${shop.env.PATH}`, PYTHONPATH: '.', DJANGO_SETTINGS_MODULE: 'settings' });
}

/** @type {Record<string, string>} */
const DJANGO_OPERATIONS = {
  'data': 'migrations.RunPython(lambda apps, _: apps.get_model("shop.Book").objects.update(title=Concat("title", models.Value("!"), output_field=models.TextField())))',
  'data and schema': `migrations.AddField("Book", "old_title", models.TextField(null=True)), migrations.RunSQL("${DATA_SQL['data and schema'][1]}")`,
};

test('Django', { skip: !python }, (t) => undoEachChange(t, {
  prepare: (shop) => copyProject(shop, 'django'),
  async generate(shop, change) {
    if (!DJANGO_OPERATIONS[change]) return shop.sh('django-admin makemigrations shop --noinput');
    shop.write('shop/migrations/0002_data.py', `
from django.db import migrations, models
from django.db.models.functions import Concat

class Migration(migrations.Migration):
    dependencies = [("shop", "0001_initial")]
    operations = [${DJANGO_OPERATIONS[change]}]`);
  },
  migrate: 'django-admin migrate shop',
  write: 'python write.py',
  isPending: async (shop) => (await shop.sh('django-admin showmigrations shop')).includes('[ ] 0002'),
  // Django keeps a field's default out of the schema, so the later row has a value of its own.
  refusals: { 'added column': { message: /"stock".*--discard-new/s, options: '--discard-new' } },
}));

/** @type {Record<string, string>} */
const ALEMBIC_OPERATIONS = {
  'renamed column': 'op.alter_column("shop_book", "title", new_column_name="heading")',
  'copied column': 'with op.batch_alter_table("shop_book") as batch: batch.alter_column("title", new_column_name="heading")',
  'renamed table': 'op.rename_table("shop_author", "shop_writer")',
  'data': `op.execute("${DATA_SQL.data[0]}")`,
  'data and schema': `op.add_column("shop_book", sa.Column("old_title", sa.Text)); op.execute("${DATA_SQL['data and schema'][1]}")`,
};

test('Alembic', { skip: !python }, (t) => undoEachChange(t, {
  prepare(shop) {
    copyProject(shop, 'alembic');
    return shop.sh('alembic init migrations; mv env.py migrations');
  },
  async generate(shop, change) {
    const [id, operation] = [change === 'initial' ? 'first' : 'second', ALEMBIC_OPERATIONS[change]];
    await shop.sh(`alembic revision --rev-id ${id} -m shop ${operation ? '' : '--autogenerate'}`);
    const path = `migrations/versions/${id}_shop.py`;
    if (operation) shop.write(path, shop.read(path).replace('    pass', `    ${operation}`));
  },
  migrate: 'alembic upgrade head',
  write: 'python write.py',
  isPending: async (shop) => !(await shop.sh('alembic current')).includes('(head)'),
  // Batch mode renames a column by copying the table. That drops one column and adds another.
  refusals: { 'copied column': { message: /"heading".*--discard-new/s, options: '--discard-new' } },
}));

/** @type {Record<string, string[]>} drizzle-kit asks about each rename on a terminal. */
const DRIZZLE_SQL = {
  ...DATA_SQL,
  'renamed column': ['ALTER TABLE `shop_book` RENAME COLUMN "title" TO "heading"'],
  'renamed table': ['ALTER TABLE `shop_author` RENAME TO `shop_writer`'],
};

test('drizzle-kit', (t) => undoEachChange(t, {
  prepare(shop) {
    copyProject(shop, 'drizzle');
    shop.write('drizzle.config.json', JSON.stringify({ dialect: 'turso', schema: 'schema.js', dbCredentials: { url: shop.env.DATABASE_URL } }));
  },
  async generate(shop, change) {
    await shop.sh(`drizzle-kit generate --name shop ${DRIZZLE_SQL[change] ? '--custom' : ''}`);
    if (DRIZZLE_SQL[change]) shop.write('drizzle/0001_shop.sql', DRIZZLE_SQL[change].join(';--> statement-breakpoint\n'));
  },
  migrate: 'drizzle-kit migrate',
  write: 'node write.js',
  // drizzle-kit has no command that tells.
  async isPending(shop) {
    const files = readdirSync(shop.path('drizzle')).filter((name) => name.endsWith('.sql'));
    return (await shop.query('SELECT hash FROM __drizzle_migrations')).length < files.length;
  },
}));

const CONTRIB_SETTINGS = `
from settings import *
INSTALLED_APPS = [f"django.contrib.{name}" for name in ("admin", "auth", "contenttypes", "sessions")]
SILENCED_SYSTEM_CHECKS = [f"admin.E{number}" for number in range(400, 411)]`;

// Unlike the command, this adds no content types and permissions, which a real run adds only after its last migration.
const MIGRATE_ONE = `
import sys, django
django.setup()
from django.db import connection
from django.db.migrations.executor import MigrationExecutor
executor = MigrationExecutor(connection)
executor.recorder.ensure_schema()
executor.migrate([tuple(name.split(".")) for name in sys.argv[1:]])`;

const SIGN_UP = `
from django.contrib.admin.models import ADDITION, LogEntry
from django.contrib.auth.models import Group, User
from django.contrib.sessions.backends.db import SessionStore
user = User.objects.create_user("ada", first_name="Ada")
user.groups.add(Group.objects.create(name="staff"))
LogEntry.objects.log_actions(user.id, [user], ADDITION)
SessionStore().create()`;

const DISCARD = { message: /--discard-new/, remedy: 'ddb undo $at --yes --discard-new' };

/** @type {Record<string, { message: RegExp, remedy: string }>} The migrations that later rows stand in the way of. */
const CONTRIB_REFUSALS = {
  'sessions.0001_initial': DISCARD,
  'auth.0005_alter_user_last_login_null': {
    message: /last_login/,
    remedy: 'ddb sql --write --yes -q "UPDATE auth_user SET last_login = date_joined"; ddb undo $at --yes',
  },
  // The dropped column is NOT NULL, and has no default. Django adds its content types and permissions again.
  'contenttypes.0002_remove_content_type_name': {
    message: /"name".*"django_content_type"|"django_content_type".*"name"/,
    remedy: `ddb sql --write --yes -q "UPDATE django_admin_log SET content_type_id = NULL; DELETE FROM auth_permission;
      DELETE FROM django_content_type"; ddb undo $at --yes`,
  },
  'admin.0001_initial': DISCARD,
  'auth.0001_initial': DISCARD,
};

test("Django's own migrations are undone one by one, newest first", { skip: !python }, async (t) => {
  const cluster = await Cluster.start({ database: '' });
  t.after(() => cluster.stop());
  const shop = await Shop.create(cluster, 'app');
  copyProject(shop, 'django');
  shop.write('contrib.py', CONTRIB_SETTINGS);
  shop.write('migrate_one.py', MIGRATE_ONE);
  shop.write('sign_up.py', SIGN_UP);
  Object.assign(shop.env, { DJANGO_SETTINGS_MODULE: 'contrib' });
  const pending = async () => [...(await shop.sh('django-admin showmigrations --plan')).matchAll(/^\[ \] +(\S+)/gm)].map((match) => match[1]);
  const names = await pending();
  assert.equal(names.length, 18);

  // Without a name, it creates only the table of records.
  await shop.sh('python migrate_one.py');
  const steps = [];
  for (const name of names) steps.push({ name, schema: await shop.schema(), revisions: await shop.revisionsOf(`python migrate_one.py ${name}`) });
  const migrated = await shop.schema();
  await shop.sh('django-admin migrate; django-admin shell -c "import sign_up"');
  const users = () => shop.query(`SELECT username, first_name, name FROM auth_user
    JOIN auth_user_groups ON user_id = auth_user.id JOIN auth_group ON auth_group.id = group_id`);
  const written = await users();
  assert.equal(written.length, 1);

  for (const { name, schema, revisions } of steps.reverse()) {
    if (name === 'auth.0001_initial') assert.deepEqual(await users(), written);
    // Django records a migration that creates an index after its commit.
    const [at, record] = revisions;
    if (record) await shop.sh(`ddb undo ${record} --yes`);
    const refusal = CONTRIB_REFUSALS[name];
    if (refusal) assert.match(await shop.sh(`ddb undo ${at} --yes && exit 1; test $? = 5`), refusal.message);
    t.diagnostic(`${name}: ${await shop.sh(`at=${at}; ${refusal?.remedy ?? 'ddb undo $at --yes'}`)}`);
    assert.deepEqual(await shop.schema(), schema, name);
  }
  assert.deepEqual(await pending(), names);
  await shop.sh('django-admin migrate');
  assert.deepEqual(await pending(), []);
  assert.deepEqual(await shop.schema(), migrated);
  await cluster.ddb('verify');
});
