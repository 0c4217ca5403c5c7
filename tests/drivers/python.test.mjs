// Runs test_dbapi.py for each Python driver. With haproxy, their requests alternate between nodes.

import { test } from 'node:test';
import { Cluster, HAPROXY, PYTHON } from './cluster.mjs';

for (const driver of ['libsql', 'turso_serverless']) {
  test(`${driver} behaves like sqlite3`, { skip: !PYTHON }, async (t) => {
    const cluster = await Cluster.start();
    t.after(() => cluster.stop());
    const url = HAPROXY ? await cluster.startLoadBalancer() : cluster.urls[1];
    await cluster.run(PYTHON, ['-m', 'unittest', 'test_dbapi'], { DRIVER: driver, DATABASE_URL: url });
  });
}
