// Django's own test suite, of the release with long-term support.

import { test } from 'node:test';
import { installDjango, MODULES, runSuite } from './django.mjs';

const python = installDjango();

test("Django's test suite", { skip: !python }, (t) => runSuite(t, { python, modules: MODULES, atLeast: 3160 }));
