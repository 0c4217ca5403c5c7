// Virtual environments for the projects in tests/drivers/python, and a cluster for each test.

import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Cluster, HAPROXY } from './cluster.mjs';

export const ROOT = process.env.DRIVERS_ROOT ?? '';
export const SQLALCHEMY = ['SQLAlchemy==2.1.10', 'greenlet==3.5.6', 'aiosqlite==0.22.1', 'alembic==1.20.1'];
export const DJANGO = 'Django==5.2.20';
export const PYTEST = 'pytest==9.2.0';
const DEPENDENCIES = ['httptools==0.9.0', 'turso-serverless==0.1.0', 'urllib3==2.8.1', 'flit_core==3.12.0'];

/**
 * @param {string} program
 * @param {...string} args
 */
export function runSync(program, ...args) {
  const result = spawnSync(program, args);
  assert.equal(result.status, 0, String(result.error ?? result.stderr));
}

/** A python3 of version 3.12 or later: the system's, or else one from conda-forge. Returns '' if there is none. */
export function recentPython() {
  const system = spawnSync('python3', ['-c', 'import sys; assert sys.version_info >= (3, 12); print(sys.executable)']);
  if (system.status === 0) return String(system.stdout).trim();
  const prefix = join(process.env.DRIVERS_WORK ?? '', 'cpython');
  const python = join(prefix, 'bin/python3');
  if (!existsSync(python)) spawnSync('micromamba', ['create', '-qy', '-p', prefix, '-c', 'conda-forge', 'python=3.13.16']);
  if (existsSync(python)) return python;
  console.log('not run: the current Django release (it needs Python 3.12, or micromamba)');
  return '';
}

/**
 * Installs packages and a wheel of ddb-backends. Returns the interpreter, or '' if pip cannot install the packages.
 * @param {string} name
 * @param {string[]} packages
 * @param {string} [base] The interpreter that creates the environment, in place of python3.
 */
export function install(name, packages, base) {
  const venv = join(process.env.DRIVERS_WORK ?? '', name);
  const env = base ? { ...process.env, PATH: `${dirname(base)}:${process.env.PATH}` } : process.env;
  const result = spawnSync(join(ROOT, 'contrib/bench/venv'), [venv, ...DEPENDENCIES, ...packages], { env });
  assert.ifError(result.error);
  if (result.status !== 0) {
    console.log(`not run: ${name} (${String(result.stderr).trim()})`);
    return '';
  }
  const python = join(venv, 'bin/python');
  const wheels = mkdtempSync(join(tmpdir(), 'ddb-wheel-'));
  try {
    runSync(python, '-m', 'pip', 'wheel', '--no-index', '--no-deps', '--no-build-isolation', '-w', wheels, join(ROOT, 'contrib/python'));
    runSync(python, '-m', 'pip', 'install', '--no-index', '--no-deps', '--force-reinstall', join(wheels, readdirSync(wheels)[0]));
  } finally {
    rmSync(wheels, { recursive: true });
  }
  return python;
}

/** The environment with SQLAlchemy, Alembic and Optuna. */
export function installSuites() {
  return install('python-suites', [...SQLALCHEMY, PYTEST, 'optuna==5.1.0']);
}

/** @param {string} url */
export function dialectUrl(url, driver = 'ddb') {
  return url.replace(/^\w+/, `sqlite+${driver}`);
}

/**
 * Starts a cluster. `run` runs Python in a copy of the project, and returns its output; it rejects if Python fails.
 * @param {import('node:test').TestContext} t
 * @param {string} python
 * @param {string} project
 * @param {'http' | 'https'} scheme
 */
export async function startProject(t, python, project, scheme = 'http', size = 3) {
  // The projects with TLS test how the package itself trusts and chooses nodes.
  const cluster = await Cluster.start({ scheme, size, ...(scheme === 'https' && { proxy: false }) });
  t.after(() => cluster.stop());
  const cwd = join(cluster.directory, project);
  cpSync(join(ROOT, 'tests/drivers/python', project), cwd, { recursive: true });
  /** @type {(args: string[], env?: Record<string, string>) => Promise<string>} */
  const run = (args, env = {}) =>
    new Promise((resolve, reject) => {
      const options = { cwd, env: { ...cluster.env, ...env }, maxBuffer: Infinity, timeout: 1_700_000 };
      execFile(python, args, options, (error, stdout) => (error ? reject(new Error(error.message + stdout)) : resolve(stdout)));
    });
  return { cluster, cwd, run };
}

/**
 * Creates a token on a cluster with TLS, and returns the variables that a project needs to connect.
 * @param {Cluster} cluster
 */
export async function login(cluster) {
  await cluster.ddb('user', 'create', 'shop', cluster.right('schema'), '--no-password');
  const token = await cluster.ddb('token', 'create', 'web', cluster.right('schema'), '--user', 'shop');
  return { DATABASE_URL: cluster.urls.join(), DDB_TOKEN: token, CA_FILE: join(cluster.directory, 'cluster.crt') };
}

/**
 * @param {import('node:test').TestContext} t
 * @param {string} python
 */
export async function testTransport(t, python) {
  const { cluster, run } = await startProject(t, python, 'transport', 'https');
  await cluster.ddb('database', 'create', 'blog');
  await cluster.ddb('user', 'create', 'writer', 'blog/schema', 'missing/schema', '--no-password');
  const BLOG_TOKEN = await cluster.ddb('token', 'create', 'blog', 'blog/schema', 'missing/schema', '--user', 'writer');
  const output = await run(['-m', 'pytest', '-q', '--tb=short'], { ...(await login(cluster)), BLOG_TOKEN, HAPROXY });
  t.diagnostic(String(output.trim().split('\n').at(-1)));
}
