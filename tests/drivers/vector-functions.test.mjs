// Runs test_vectors.py, which compares ddb's vectors with libSQL's. SEED chooses other inputs.

import { test } from 'node:test';
import { Cluster, PYTHON } from './cluster.mjs';

test('vectors behave like those of libSQL', { skip: !PYTHON }, async (t) => {
  const cluster = await Cluster.start({ size: 1 });
  t.after(() => cluster.stop());
  await cluster.run(PYTHON, ['-m', 'unittest', 'test_vectors'], { DATABASE_URL: cluster.urls[0], SEED: process.env.SEED || '1' });
});
