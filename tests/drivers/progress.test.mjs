// Transfers behind haproxy while the leader fails.

import { test } from 'node:test';
import { HAPROXY } from './cluster.mjs';
import { transferThrough } from './transfers.mjs';

test('transfers get no error, and only documented ones when the leader is killed', { skip: !HAPROXY }, (t) =>
  transferThrough(t, (cluster) => cluster.killLeader(), true));
