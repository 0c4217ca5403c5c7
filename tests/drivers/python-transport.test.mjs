// Connection reuse, failover, TLS and autocommit of ddb-backends. No test depends on how fast the machine is.

import { test } from 'node:test';
import { installDjango } from './django.mjs';
import { testTransport } from './python.mjs';

const python = installDjango();

test('the transport of ddb-backends', { skip: !python }, (t) => testTransport(t, python));
