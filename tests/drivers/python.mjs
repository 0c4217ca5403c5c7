// Virtual environments for the projects in tests/drivers/python, and a cluster for each test.

import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster } from './cluster.mjs';

export const ROOT = process.env.DRIVERS_ROOT ?? '';
export const SQLALCHEMY = ['SQLAlchemy==2.1.10', 'greenlet==3.5.6', 'alembic==1.20.1'];
export const DJANGO = 'Django==5.2.20';
export const PYTEST = 'pytest==9.2.0';

/**
 * Installs packages and ddb-backends. Returns the interpreter, or '' if pip cannot install the packages.
 * @param {string} name
 * @param {string[]} packages
 */
export function install(name, packages) {
  const venv = join(process.env.DRIVERS_WORK ?? '', name);
  const result = spawnSync(join(ROOT, 'contrib/bench/venv'), [venv, 'turso-serverless==0.1.0', 'flit_core==3.12.0', ...packages]);
  assert.ifError(result.error);
  if (result.status !== 0) {
    console.log(`not run: ${name} (${String(result.stderr).trim()})`);
    return '';
  }
  const python = join(venv, 'bin/python');
  const backends = spawnSync(python, ['-m', 'pip', 'install', '--no-index', '--no-build-isolation', join(ROOT, 'contrib/python')]);
  assert.equal(backends.status, 0, String(backends.stderr));
  return python;
}

/** The environment with SQLAlchemy, Alembic and Optuna. */
export function installSuites() {
  return install('python-suites', [...SQLALCHEMY, PYTEST, 'optuna==5.1.0']);
}

/** @param {string} url */
export function dialectUrl(url, driver = 'ddb') {
  return `sqlite+${driver}://${new URL(url).host}`;
}

/**
 * Starts a cluster. `run` runs Python in a copy of the project, and returns its output; it rejects if Python fails.
 * @param {import('node:test').TestContext} t
 * @param {string} python
 * @param {string} project
 */
export async function startProject(t, python, project) {
  const cluster = await Cluster.start();
  t.after(() => cluster.stop());
  const cwd = join(cluster.directory, project);
  cpSync(join(ROOT, 'tests/drivers/python', project), cwd, { recursive: true });
  /** @type {(args: string[], env?: Record<string, string>) => Promise<string>} */
  const run = (args, env = {}) =>
    new Promise((resolve, reject) => {
      const options = { cwd, env: { ...cluster.env, ...env }, maxBuffer: Infinity, timeout: 800_000 };
      execFile(python, args, options, (error, stdout) => (error ? reject(new Error(error.message + stdout)) : resolve(stdout)));
    });
  return { cluster, run };
}
