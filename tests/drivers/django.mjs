// Runs modules of Django's own test suite, which pip fetches with Django's source package.

import assert from 'node:assert/strict';
import { cpSync, existsSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster } from './cluster.mjs';
import { DJANGO, install, PYTEST, runSync, startProject } from './python.mjs';

/** ddb_expressions is ours, in python/django_suite. */
export const MODULES = `admin_changelist admin_filters aggregation aggregation_regress annotations basic bulk_create composite_pk
  constraints custom_pk dates datetimes db_functions ddb_expressions delete expressions expressions_case expressions_window
  field_defaults get_or_create indexes introspection lookup model_fields or_lookups ordering queries schema timezones
  transactions update`.split(/\s+/);

const PACKAGES = [PYTEST, 'asgiref==3.14.0', 'sqlparse==0.6.1', 'tzdata==2026.6', 'pillow==13.0.0', 'setuptools==84.2.1', 'gunicorn==27.0.1'];

/**
 * @param {string} requirement
 * @param {string} [base]
 */
export function installDjango(requirement = DJANGO, base = undefined) {
  return install(directoryName(requirement), [requirement, ...PACKAGES], base);
}

/** @param {string} requirement */
function directoryName(requirement) {
  return requirement.replace('Django==', 'django-');
}

/**
 * Returns the directory of Django's tests, which is kept in the virtual environment.
 * @param {string} python
 * @param {string} requirement
 */
function fetchTests(python, requirement) {
  const tests = join(python, '../../tests');
  if (existsSync(tests)) return tests;
  const [download, name] = [mkdtempSync(tests), directoryName(requirement)];
  runSync(python, '-m', 'pip', 'download', '--no-deps', '--no-build-isolation', '--no-binary', 'Django', '-d', download, requirement);
  runSync('tar', '-C', download, '-xf', join(download, `${name}.tar.gz`), `${name}/tests`);
  renameSync(join(download, name, 'tests'), tests);
  rmSync(download, { recursive: true });
  return tests;
}

/**
 * Runs the modules on two clusters, of which few tests use the second, and checks how many tests pass.
 * @param {import('node:test').TestContext} t
 * @param {{ python: string, modules: string[], atLeast: number, requirement?: string, flags?: string[] }} options
 */
export async function runSuite(t, { python, modules, atLeast, requirement = DJANGO, flags = [] }) {
  const tests = fetchTests(python, requirement);
  const { cluster, cwd, run } = await startProject(t, python, 'django_suite');
  const other = await Cluster.start();
  t.after(() => other.stop());
  // runtests.py installs only the applications in its own directory.
  cpSync(join(cwd, 'ddb_expressions'), join(tests, 'ddb_expressions'), { recursive: true });
  rmSync(join(cwd, 'ddb_expressions'), { recursive: true });
  const env = { PYTHONPATH: cwd, DATABASE_URL: cluster.urls.join(), OTHER_URL: other.urls.join() };
  const output = await run([join(tests, 'runtests.py'), '--settings=ddb_settings', '--parallel=1', '--noinput', ...flags, ...modules], env);
  const [summary, passed] = output.match(/^(\d+) passed.*/m) ?? assert.fail(output);
  t.diagnostic(summary);
  assert.ok(Number(passed) >= atLeast, summary);
}
