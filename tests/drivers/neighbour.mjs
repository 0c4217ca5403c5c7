// Keeps the database `default` busy beside the one under test, in tables that have the same names but other columns.

import { once } from 'node:events';
import { request } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

const ANY_TABLE = "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite%' ORDER BY random() LIMIT 1";
/** The errors of a cluster whose nodes a test kills or freezes. */
const FAILOVER_ERRORS = ['SQLITE_BUSY', 'TRANSACTION_LOST', 'OUTCOME_UNKNOWN'];

export class Neighbour {
  writes = 0;
  #isStopped = false;

  /**
   * @param {string[]} sockets Those of the nodes, which need neither a login nor a certificate.
   * @param {string} database The one under test.
   */
  constructor(sockets, database) {
    this.sockets = sockets;
    this.database = database;
  }

  /** Writes until it is stopped. Rejects at an error that no failure of a node explains. */
  async run() {
    for (let round = 0; !this.#isStopped; round++) {
      await this.#write(this.sockets[round % this.sockets.length], round);
      await sleep(50, undefined, { ref: false });
    }
  }

  stop() {
    this.#isStopped = true;
  }

  /**
   * @param {string} socket
   * @param {number} round
   */
  async #write(socket, round) {
    const listed = await send(socket, `/db/${this.database}`, { type: 'execute', stmt: { sql: ANY_TABLE } });
    const table = `"${(listed?.result.rows[0]?.[0].value ?? 'neighbour').replaceAll('"', '""')}"`;
    const sql = `BEGIN IMMEDIATE;
      CREATE TABLE IF NOT EXISTS ${table} (id INTEGER PRIMARY KEY, neighbour INTEGER NOT NULL);
      REPLACE INTO ${table} (id, neighbour) VALUES (${round % 10}, ${round});
      COMMIT`;
    if (await send(socket, '', { type: 'sequence', sql })) this.writes++;
  }
}

/**
 * Sends one request of Hrana. Returns its response, or nothing if the node has failed.
 * @param {string} socketPath
 * @param {string} prefix
 * @param {object} message
 */
async function send(socketPath, prefix, message) {
  const headers = { 'content-type': 'application/json' };
  const sent = request({ socketPath, path: `${prefix}/v2/pipeline`, method: 'POST', headers, agent: false, signal: AbortSignal.timeout(10_000) });
  // An error after the head of the answer also ends the body.
  sent.on('error', () => {}).end(JSON.stringify({ requests: [message, { type: 'close' }] }));
  /** @type {any} */
  const body = await once(sent, 'response').then(([response]) => json(response)).catch(() => undefined);
  const { response, error } = body?.results?.[0] ?? {};
  if (error && !FAILOVER_ERRORS.includes(error.code)) throw new Error(`the busy database beside the test: ${error.message}`);
  return response;
}
