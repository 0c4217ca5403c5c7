// The Rust crate libsql, as a remote client with TLS and a token. The program in rust/ has the checks.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { Cluster } from './cluster.mjs';
import { ROOT } from './python.mjs';

test('values, transactions and a migration', async (t) => {
  const target = resolve('../rust');
  execFileSync('cargo', ['build', '--quiet', '--locked', '--examples', '--target-dir', target], { cwd: join(ROOT, 'tests/drivers/rust') });
  const cluster = await Cluster.start({ scheme: 'https' });
  t.after(() => cluster.stop());
  await cluster.ddb('user', 'create', 'shop', cluster.right('schema'), '--no-password');
  const token = await cluster.ddb('token', 'create', 'web', cluster.right('schema'), '--user', 'shop');
  const env = { DATABASE_URL: cluster.urls[1], DDB_TOKEN: token, SSL_CERT_FILE: join(cluster.directory, 'cluster.crt') };
  assert.equal(await cluster.run(join(target, 'debug/examples/checks'), [], env), 'ok');
});
