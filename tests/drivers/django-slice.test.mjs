// The part of Django's own test suite that CI runs: dates, time zones and SQL functions.

import { test } from 'node:test';
import { installDjango, runSuite } from './django.mjs';

const python = installDjango();
const modules = ['dates', 'datetimes', 'db_functions', 'ddb_expressions', 'expressions', 'expressions_window', 'lookup', 'timezones'];
const flags = ['--exclude-tag=clock'];

test("a slice of Django's test suite", { skip: !python }, (t) => runSuite(t, { python, modules, flags, atLeast: 786 }));
