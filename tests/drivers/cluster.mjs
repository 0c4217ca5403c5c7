// Real nodes on loopback, three by default, with an optional load balancer in front of them.

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Neighbour } from './neighbour.mjs';

export const BINARY = process.env.DDB_BINARY ?? 'ddb';
export const PYTHON = process.env.DRIVERS_PYTHON ?? '';
export const HAPROXY = process.env.DRIVERS_HAPROXY ?? '';
/** If set, the tests run in this database, beside a busy one. */
export const DATABASE = process.env.DRIVERS_DATABASE ?? '';
/** Whether the tests reach the nodes through `ddb proxy`. */
export const PROXY = Boolean(process.env.DRIVERS_PROXY);

// The test runner sends SIGTERM at its timeout, which would skip the exit handlers.
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => process.exit(1));

/**
 * The code blocks of docs/drivers.md in one language.
 * @param {string} language
 */
export function manualBlocks(language) {
  const blocks = readFileSync('drivers.md', 'utf8').matchAll(/^```(\w+)\n(.*?)^```$/gms);
  return [...blocks].filter((block) => block[1] === language).map((block) => block[2]);
}

/**
 * @param {string} description
 * @param {() => boolean | Promise<boolean>} condition
 */
export async function waitFor(description, condition) {
  const deadline = Date.now() + 120_000;
  while (!(await condition())) {
    if (Date.now() > deadline) throw new Error(`timed out waiting for ${description}`);
    await sleep(20);
  }
}

/** @param {number} count */
export async function freeAddresses(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => /** @type {import('node:net').AddressInfo} */ (server.address()).port);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return ports.map((port) => `127.0.0.1:${port}`);
}

export class Cluster {
  directory = mkdtempSync(join(tmpdir(), 'ddb-drivers-'));
  /** @type {{ DDB_CONFIG: string } & NodeJS.ProcessEnv} The caller's logins, proxies and certificates must not apply. */
  env = { PATH: process.env.PATH, HOME: this.directory, DDB_CONFIG: join(this.directory, 'config.json') };
  /** @type {string[]} The addresses of the database under test. */
  urls = [];
  /** Its name, unless it is `default`. */
  database = '';
  /** @type {Neighbour | undefined} */
  #neighbour;
  #hasProxies = false;
  /** @type {import('node:child_process').ChildProcess[]} The nodes in the order of `urls`, then the other servers. */
  processes = [];
  #onExit = () => this.stop();

  /** @param {{ scheme?: 'http' | 'https', drain_ms?: number, size?: number, shard?: number, name?: string, master?: boolean, database?: string, proxy?: boolean }} options */
  static async start({ scheme = 'http', drain_ms = 0, size = 3, shard = 0, name, master, database = DATABASE, proxy = PROXY && !shard } = {}) {
    const cluster = new this();
    process.on('exit', cluster.#onExit);
    cluster.urls = (await freeAddresses(size)).map((address) => `${scheme}://${address}`);
    const nodes = cluster.urls.map((address, index) => ({ id: 100 * shard + index + 1, address, ...(master && { role: index ? 'slave' : 'master' }) }));
    const config = { cluster: name, data_dir: join(cluster.directory, 'data'), nodes, drain_ms, ...(shard && { shard }) };
    writeFileSync(cluster.env.DDB_CONFIG, JSON.stringify(config));
    if (scheme === 'https') await cluster.run(BINARY, ['cert', 'create']);
    for (const { id } of nodes) cluster.serve(id);
    await cluster.ready();
    if (database) await cluster.#createDatabase(database);
    if (database && DATABASE) await cluster.#startNeighbour();
    if (proxy) await cluster.#startProxies();
    return cluster;
  }

  /** Puts a proxy in the place of each node's address. */
  async #startProxies() {
    /** @type {Record<string, string>} */
    const env = {};
    if (this.urls[0].startsWith('https:')) {
      await this.ddb('user', 'create', 'proxy', '--no-password');
      env.DDB_TOKEN = await this.ddb('token', 'create', 'proxy', 'as:proxy', '--user', 'proxy');
    }
    const addresses = await freeAddresses(this.urls.length);
    this.urls = await Promise.all(addresses.map((address, index) => {
      this.spawn(BINARY, ['proxy', '-e', this.urls[index], '--port', address.split(':')[1], '--timeout', '60s'], undefined, env);
      return this.#awaitProxy(address);
    }));
    this.#hasProxies = true;
  }

  /**
   * Waits for a proxy or a load balancer, and returns its URL for the database under test.
   * @param {string} address
   */
  async #awaitProxy(address) {
    await waitFor('a proxy', () => fetch(`http://${address}/livez`).then((response) => response.ok, () => false));
    return this.urls[0].replace(/^\w+:\/\/[^/]+/, `http://${address}`);
  }

  /** @param {string} name */
  async #createDatabase(name) {
    await this.ddb('database', 'create', name);
    this.database = this.env.DDB_DATABASE = name;
    this.urls = this.urls.map((url) => `${url}/db/${name}/`);
  }

  async #startNeighbour() {
    const sockets = this.urls.map((_, index) => join(this.directory, `data/node-${index + 1}/ddb.sock`));
    const neighbour = (this.#neighbour = new Neighbour(sockets, this.database));
    // A rejection fails the test.
    void neighbour.run();
    await waitFor('a write beside the test', () => neighbour.writes > 0);
  }

  /**
   * A right in the database under test.
   * @param {string} right
   */
  right(right) {
    return this.database ? `${this.database}/${right}` : right;
  }

  async ready() {
    await this.ddb('wait', '--for', 'leader', '--for', `nodes=${this.urls.length}`);
  }

  /** @param {number} id */
  serve(id) {
    this.spawn(BINARY, ['serve', '--id', String(id), '--until-stdin-closes']);
    // A node that starts again takes its former place.
    this.processes.splice(id % 100 - 1, 1, ...this.processes.splice(-1));
  }

  /** @param {number} id */
  async restart(id) {
    await new Promise((resolve) => this.processes[id - 1].once('close', resolve).kill('SIGTERM'));
    this.serve(id);
    await this.run(BINARY, ['wait', '--for', 'nodes=all', '--timeout', '60s']);
  }

  /**
   * Starts a server, and prints its log if it fails.
   * @param {string} program
   * @param {string[]} args
   * @param {string} [cwd]
   * @param {Record<string, string>} [env]
   */
  spawn(program, args, cwd, env) {
    const child = spawn(program, args, { cwd, env: { ...this.env, ...env }, stdio: ['pipe', 'ignore', 'pipe'] });
    let log = '';
    child.stderr.on('data', (chunk) => (log += chunk));
    child.on('close', () => {
      if (!child.killed || log.includes('panicked')) throw new Error(`${program} failed:\n${log}`);
    });
    // Without a process id, kill() would signal the whole process group.
    if (child.pid) this.processes.push(child);
    return child;
  }

  /**
   * Runs a program, and returns its output. Rejects if it fails.
   * @param {string} program
   * @param {string[]} args
   * @param {Record<string, string>} env
   */
  async run(program, args, env = {}) {
    return (await promisify(execFile)(program, args, { env: { ...this.env, ...env }, timeout: 120_000, maxBuffer: Infinity })).stdout.trim();
  }

  /**
   * Runs a command as the administrator.
   * @param {...string} args
   */
  ddb(...args) {
    return this.run(BINARY, ['--local', '--timeout', '60s', ...args]);
  }

  /**
   * Imports an application's SQLite file as exact tables.
   * @param {string} path
   */
  async importFile(path) {
    await this.ddb('import', '--all', path);
  }

  /** Starts haproxy with the configuration from the manual, and returns its URL. A proxy takes its place. */
  async startLoadBalancer() {
    if (this.#hasProxies) return this.urls[0];
    const [address] = await freeAddresses(1);
    const path = join(this.directory, 'haproxy.cfg');
    let config = manualBlocks('haproxy')[0].replace(/bind \S+/, `bind ${address}`);
    if (this.urls[0].startsWith('http:')) config = config.replace(' ssl ca-file cluster.crt', '');
    writeFileSync(path, config.replace(/db(\d):8080/g, (_, id) => new URL(this.urls[id - 1]).host));
    this.spawn(HAPROXY, ['-db', '-f', path], this.directory);
    return this.#awaitProxy(address);
  }

  /** The process of the leader. */
  async leader() {
    let id = 0;
    await waitFor('a leader', async () => Boolean((id = JSON.parse(await this.ddb('status', '-o', 'json')).leader?.id)));
    return this.processes[id - 1];
  }

  async killLeader() {
    const node = await this.leader();
    node.kill('SIGKILL');
    await once(node, 'exit');
  }

  stop() {
    process.off('exit', this.#onExit);
    this.#neighbour?.stop();
    for (const child of this.processes) child.kill('SIGKILL');
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 10 });
  }
}

/**
 * Lets an application begin on an SQLite file, and imports that into a new cluster.
 * @param {import('node:test').TestContext} t
 * @param {(url: string) => Promise<unknown>} begin
 * @returns {Promise<string[]>} The URLs of ddb and of the file.
 */
export async function beginOnFile(t, begin) {
  const cluster = await Cluster.start();
  t.after(() => cluster.stop());
  const path = join(cluster.directory, 'app.db');
  await begin(`file:${path}`);
  await cluster.importFile(path);
  return [cluster.urls[1], `file:${path}`];
}
