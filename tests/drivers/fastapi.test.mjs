// A FastAPI site with async SQLAlchemy, while requests are cancelled and the leader is killed.

import { test } from 'node:test';
import { PROXY } from './cluster.mjs';
import { dialectUrl, install, SQLALCHEMY, startProject } from './python.mjs';

const python = install('python-fastapi', [...SQLALCHEMY, 'fastapi==0.170.9', 'anyio==4.17.0', 'httpx==0.29.0']);

test('no order is lost or doubled, and no transaction stays open', { skip: !python }, async (t) => {
  const { cluster, run } = await startProject(t, python, 'fastapi_site');
  const leader = await cluster.leader();
  const hosts = cluster.urls.map((url) => `host=${new URL(url).host}`);
  const url = `${dialectUrl(cluster.urls[cluster.processes.indexOf(leader)])}?${hosts.join('&')}`;
  // Signal 0 only marks the node as killed, so that the cluster expects its exit.
  leader.kill(0);
  const env = { DATABASE_URL: url, DDB_BINARY: String(process.env.DDB_BINARY), DRIVERS_PROXY: PROXY ? '1' : '' };
  t.diagnostic(await run(['visit.py', String(leader.pid)], env));
});
