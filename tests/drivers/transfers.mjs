// Sixteen clients without retries move money between ten accounts behind haproxy, beside plain inserts.

import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { createClient } from '@libsql/client';
import { connect } from '@tursodatabase/serverless';
import { Cluster, waitFor } from './cluster.mjs';

/** @typedef {(sql: string, args: number[]) => Promise<Record<string, unknown>[]>} Query */
/** @typedef {{ code: string, message: string, cause?: DriverError }} DriverError */
/** @typedef {(id: number) => Promise<unknown>} Operation Inserts a row with this id. */

const ACCOUNTS = 10;
const OPENING_BALANCE = 1000;
const NOT_APPLIED = ['TRANSACTION_LOST', 'SQLITE_BUSY'];
/** If the node of a request dies, haproxy answers 502 or closes the connection. */
const IN_DOUBT = ['OUTCOME_UNKNOWN', 'HTTP 502', 'DISCONNECTED'];

/**
 * The client computes the new balances, so a lost update changes their sum.
 * @param {Query} query
 * @param {number} id
 */
async function transfer(query, id) {
  const [source, amount] = [randomInt(ACCOUNTS), randomInt(1, 50)];
  const target = (source + randomInt(1, ACCOUNTS)) % ACCOUNTS;
  for (const [account, change] of [[source, -amount], [target, amount]]) {
    const [{ balance }] = await query('SELECT balance FROM accounts WHERE id = ?', [account]);
    await query('UPDATE accounts SET balance = ? WHERE id = ?', [Number(balance) + change, account]);
  }
  await query('INSERT INTO ledger VALUES (?, ?, ?, ?)', [id, source, target, amount]);
}

/** @type {(url: string) => Operation} */
function libsqlTransfers(url) {
  const client = createClient({ url });
  return async (id) => {
    const transaction = await client.transaction('write');
    try {
      await transfer(async (sql, args) => (await transaction.execute({ sql, args })).rows, id);
      await transaction.commit();
    } finally {
      transaction.close();
    }
  };
}

/** @type {(url: string) => Operation} */
function serverlessTransfers(url) {
  return connect({ url }).transactionAsync((transaction, id) => transfer((sql, args) => transaction.all(sql, args), id)).immediate;
}

/** @type {(url: string, table: string) => Operation} */
function plainInserts(url, table) {
  const client = createClient({ url });
  // The pause leaves CPU time for the transfers on a small machine.
  return (id) => sleep(50).then(() => client.execute(`INSERT INTO ${table} (id) VALUES (?)`, [id]));
}

/** @type {(error: DriverError) => string} The innermost code of an error. */
function errorCode({ code, message, cause }) {
  if (['UND_ERR_SOCKET', 'ECONNRESET', 'EPIPE'].includes(code)) return 'DISCONNECTED';
  if (/status:? 502/.test(message)) return 'HTTP 502';
  return (cause && errorCode(cause)) || code;
}

class Workload {
  /** @type {{ code: string, message?: string }[]} By the id of the operation. */
  outcomes = [];
  isStopping = false;

  /** @param {string} url */
  constructor(url) {
    const transfers = Array.from({ length: 16 }, (_, index) => (index % 2 ? libsqlTransfers : serverlessTransfers)(url));
    const operations = [...transfers, plainInserts(url, 'ledger'), plainInserts(url, 'visits')];
    this.successes = operations.map(() => 0);
    this.clients = operations.map((operation, client) => this.repeat(operation, client));
  }

  /**
   * @param {Operation} operation
   * @param {number} client
   */
  async repeat(operation, client) {
    while (!this.isStopping) {
      const id = this.outcomes.push({ code: 'RUNNING' }) - 1;
      this.outcomes[id] = await operation(id).then(
        () => ({ code: 'OK' }),
        (error) => ({ code: errorCode(error), message: error.message }),
      );
      if (this.outcomes[id].code === 'OK') this.successes[client] += 1;
    }
  }

  /**
   * Waits until every client has succeeded `count` more times.
   * @param {number} count
   * @param {string[]} allowedErrors
   */
  async advance(count, allowedErrors) {
    const targets = this.successes.map((successes) => successes + count);
    await waitFor('every client to make progress', () => {
      this.checkErrors(allowedErrors);
      return targets.every((target, client) => this.successes[client] >= target);
    });
  }

  /** @param {string[]} allowed */
  checkErrors(allowed) {
    assert.deepEqual(this.outcomes.filter(({ code }) => !['OK', 'RUNNING', ...allowed].includes(code)), []);
  }

  async stop() {
    this.isStopping = true;
    await Promise.all(this.clients);
  }
}

/**
 * Checks that the balances match the ledger, and that the rows match what the clients were told.
 * @param {import('@libsql/client').Client} client
 * @param {Workload} workload
 */
async function audit(client, { outcomes }) {
  const [sum, mismatches, stored] = await client.batch([
    'SELECT sum(balance) FROM accounts',
    `SELECT * FROM accounts a
      WHERE balance <> ${OPENING_BALANCE} + (SELECT total(amount * ((target = a.id) - (source = a.id))) FROM ledger)`,
    'SELECT id FROM ledger UNION ALL SELECT id FROM visits',
  ], 'read');
  assert.equal(sum.rows[0][0], ACCOUNTS * OPENING_BALANCE);
  assert.deepEqual(mismatches.rows, []);
  const ids = new Set(stored.rows.map((row) => row.id));
  assert.deepEqual(outcomes.filter(({ code }, id) => !IN_DOUBT.includes(code) && ids.has(id) !== (code === 'OK')), []);
}

/**
 * Runs the clients through a fault, which may cause the documented errors only if it `isFailure`.
 * @param {import('node:test').TestContext} t
 * @param {(cluster: Cluster) => Promise<void>} fault
 * @param {boolean} isFailure
 */
export async function transferThrough(t, fault, isFailure) {
  const cluster = await Cluster.start({ drain_ms: 2000 });
  t.after(() => cluster.stop());
  const url = await cluster.startLoadBalancer();
  const client = createClient({ url });
  await client.batch([
    'CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER NOT NULL)',
    'CREATE TABLE ledger (id INTEGER PRIMARY KEY, source INTEGER, target INTEGER, amount INTEGER)',
    'CREATE TABLE visits (id INTEGER PRIMARY KEY)',
    ...Array.from({ length: ACCOUNTS }, (_, id) => `INSERT INTO accounts VALUES (${id}, ${OPENING_BALANCE})`),
  ], 'write');

  const [workload, failoverErrors] = [new Workload(url), isFailure ? [...NOT_APPLIED, ...IN_DOUBT] : []];
  try {
    await workload.advance(5, []);
    await fault(cluster);
    await workload.advance(3, failoverErrors);
  } finally {
    await workload.stop();
  }
  workload.checkErrors(failoverErrors);
  await audit(client, workload);
  const count = (/** @type {string} */ code) => workload.outcomes.filter((outcome) => outcome.code === code).length;
  t.diagnostic(['OK', ...failoverErrors].map((code) => `${code}: ${count(code)}`).join(', '));
  t.diagnostic(`successes by client: ${workload.successes.join(' ')}`);
}
