// Transfers behind haproxy while each node restarts.

import { test } from 'node:test';
import { HAPROXY } from './cluster.mjs';
import { transferThrough } from './transfers.mjs';

test('a rolling restart loses no transaction', { skip: !HAPROXY }, (t) =>
  transferThrough(t, async (cluster) => {
    for (const id of [1, 2, 3]) await cluster.restart(id);
  }, false));
