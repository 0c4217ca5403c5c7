// Runs the examples of docs/drivers.md on a cluster with TLS and logins, also with wrong tokens and certificates,
// and through its load balancer.

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { Cluster, HAPROXY, manualBlocks, PROXY, PYTHON } from './cluster.mjs';

const cluster = await Cluster.start({ scheme: 'https', database: 'shop' });
after(() => cluster.stop());
await cluster.ddb('user', 'create', 'shop', 'shop/write:accounts', '--no-password');
const writer = await cluster.ddb('token', 'create', 'web', 'shop/write:accounts', '--user', 'shop');
const reader = await cluster.ddb('token', 'create', 'report', 'shop/read:accounts', '--user', 'shop');
const revoked = await cluster.ddb('token', 'create', 'old', 'shop/write:accounts', '--user', 'shop');
await cluster.ddb('token', 'revoke', 'old', '--user', 'shop');
const loadBalancer = HAPROXY && (await cluster.startLoadBalancer());
const resetAccounts = () => cluster.ddb('sql', '--write', '--yes', `DROP TABLE IF EXISTS accounts; ${manualBlocks('sql')[0]}`);

const examples = [
  ...manualBlocks('js').map((code) => ({ code, program: process.execPath, flags: ['--input-type=module', '-e'], caVariable: 'NODE_EXTRA_CA_CERTS' })),
  ...manualBlocks('python').map((code) => ({ code, program: PYTHON, flags: ['-c'], caVariable: 'SSL_CERT_FILE' })),
];
assert.equal(examples.length, 4);

for (const { code, program, flags, caVariable } of examples) {
  const driver = code.match(/[@\w/]*(libsql|turso)[\w/]*/)?.[0];
  const output = code.match(/(?:\/\/|#) prints (.*)/)?.[1];

  test(`example with ${driver}`, { skip: !program }, async () => {
    await resetAccounts();
    const certificate = { [caVariable]: join(cluster.directory, 'cluster.crt') };
    const run = (/** @type {string} */ token, trust = certificate) =>
      cluster.run(program, [...flags, code], { DATABASE_URL: cluster.urls[1], DDB_TOKEN: token, ...trust });

    if (!PROXY) await assert.rejects(run(writer, {}), { stderr: /certificate/i });
    await assert.rejects(run(''), { stderr: /\b401\b|SQLITE_AUTH/ });
    await assert.rejects(run(revoked), { stderr: /\b401\b|SQLITE_AUTH/ });
    await assert.rejects(run(reader), { stderr: /SQLITE_AUTH|OperationalError: .*write/ });
    assert.equal(await run(writer), output);
  });

  test(`example with ${driver} through the load balancer`, { skip: !program || !loadBalancer }, async () => {
    await resetAccounts();
    assert.equal(await cluster.run(program, [...flags, code], { DATABASE_URL: loadBalancer, DDB_TOKEN: writer }), output);
  });
}
