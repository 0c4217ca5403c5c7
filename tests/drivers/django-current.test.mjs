// The current release of Django, on a recent Python.

import { test } from 'node:test';
import { installDjango, MODULES, runSuite } from './django.mjs';
import { recentPython, testTransport } from './python.mjs';

const requirement = 'Django==6.1.4';
const base = recentPython();
const python = base && installDjango(requirement, base);
const options = { skip: !python };

test('the transport on a recent Python', options, (t) => testTransport(t, python));
test(`the test suite of ${requirement}`, options, (t) => runSuite(t, { python, requirement, modules: MODULES, atLeast: 3400 }));
