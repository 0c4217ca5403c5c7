// A Django site with three gunicorn workers, TLS and no load balancer, while a node fails.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { installDjango } from './django.mjs';
import { login, startProject } from './python.mjs';

const python = installDjango();
const CASES = [['leader', 'leader'], ['follower', 'follower'], ['follower', 'leader'], ['leader', 'follower']];

for (const signal of ['SIGKILL', 'SIGSTOP']) {
  for (const [used, failing] of CASES) {
    test(`a site that uses the ${used} goes on after ${signal} to the ${failing}`, { skip: !python }, async (t) => {
      const { cluster, run } = await startProject(t, python, 'django_site', 'https');
      const env = await login(cluster);
      const leader = cluster.processes.indexOf(await cluster.leader());
      const [first, victim] = [used, failing].map((role) => (role === 'leader' ? leader : (leader + 1) % 3));
      env.DATABASE_URL = [...cluster.urls.slice(first), ...cluster.urls.slice(0, first)].join();
      // Signal 0 only marks the node as killed, so that the cluster expects its exit.
      cluster.processes[victim].kill(0);
      const workers = JSON.parse(await run(['visit.py', signal, String(cluster.processes[victim].pid)], env));
      assert.equal(workers.length, 3);
      for (const { pause, errors } of workers) {
        const summary = `paused ${pause.toFixed(1)} s, errors: ${errors.join('; ')}`;
        t.diagnostic(summary);
        assert.ok(errors.length <= 1 && pause <= 15, summary);
      }
    });
  }
}
