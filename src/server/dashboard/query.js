/**
 * Runs SQL statements, and reads their answers as they arrive.
 */

import { cluster, Failure, failure, send, writeKey } from './api.js';
import { items } from './exact.js';
import { counted } from './parts.js';

/**
 * @typedef {import('./exact.js').Raw} Raw
 *
 * @typedef {object} Result What one statement answers.
 * @property {{name: string, type: string}[]} columns
 * @property {Raw[][]} rows
 * @property {number} [changed] the number of rows that it changed, if it writes
 *
 * @typedef {{action: string, name?: string, all_rows?: boolean}} Action What a statement does, as a dry run tells it.
 *
 * @typedef {object} Answer
 * @property {Result[]} results
 * @property {Action[]} actions only of a dry run of statements that write
 * @property {string[]} notes
 * @property {boolean} more whether there are more rows than are shown
 * @property {boolean} stale
 * @property {string} revision
 * @property {number} ms
 *
 * @typedef {{write?: boolean, dry?: boolean, key?: string}} How
 */

/** The most rows that are shown. */
export const MOST = 10_000;

/**
 * Runs statements and reads as many rows as are shown.
 * @param {string} query @param {AbortSignal} signal @param {How} [how] @returns {Promise<Answer>}
 */
export async function run(query, signal, { write = false, dry = false, key } = {}) {
  const since = performance.now();
  const stop = new AbortController();
  signal.addEventListener('abort', () => stop.abort());
  const stale = cluster.value?.quorum === false && !write;
  const words = /** @type {Array<[string, string | undefined]>} */ ([['format', 'jsonl'], ['timeout', write ? '5m' : '60s'], ['dry_run', dry ? 'true' : undefined], ['level', stale ? 'stale' : undefined]]);
  const body = JSON.stringify(write ? { query, write } : { query });
  const headers = write && !dry ? { 'idempotency-key': key ?? writeKey() } : undefined;
  const answer = await send('POST', '/v1/sql', { query: words, body, headers, signal: stop.signal, within: write ? 330_000 : 90_000 });
  const reader = /** @type {ReadableStream<Uint8Array>} */ (answer.body).getReader();
  const decoder = new TextDecoder();
  /** @type {Answer} */
  const all = { results: [], actions: [], notes: [], more: false, stale, revision: answer.headers.get('ddb-revision') ?? '0', ms: 0 };
  let count = 0;
  let ended = false;
  /** @param {string} line */
  const take = (line) => {
    const last = all.results[all.results.length - 1];
    if (line[0] === '[') {
      count++;
      return void last.rows.push(items(line));
    }
    const told = JSON.parse(line);
    if (told.error) throw failure(200, line);
    if (told.statements) all.actions = told.statements;
    else if (told.columns) all.results.push({ columns: told.columns, rows: [] });
    else last.changed = told.changed;
    ended = !told.columns;
    return void all.notes.push(...(told.warnings ?? []));
  };
  // Only a query alone has so many rows.
  const enough = () => count > MOST && all.results.length === 1;
  let rest = '';
  for (let piece = await reader.read(); !piece.done && !enough(); piece = await reader.read()) {
    const lines = (rest + decoder.decode(piece.value, { stream: true })).split('\n');
    rest = lines.pop() ?? '';
    lines.filter(Boolean).forEach(take);
  }
  all.ms = performance.now() - since;
  if (enough()) {
    stop.abort();
    all.results[0].rows.length = MOST;
    return { ...all, more: true };
  }
  if (rest) take(rest);
  if (!ended) throw new Failure({ code: 'internal', message: 'the answer broke off; these were not all rows' });
  return all;
}

/** How many rows the statements changed, or would change. @param {Answer} answer */
export function changedRows({ results }) {
  return results.reduce((sum, result) => sum + (result.changed ?? 0), 0);
}

/** What statements do to a schema, in words. @type {Record<string, string>} */
const SCHEMA = {
  create_table: 'Create the table', alter_table: 'Change the schema of', drop_table: 'Drop, with all its rows, the table', create_index: 'Create an index on', drop_index: 'Drop the index',
  create_view: 'Create the view', drop_view: 'Drop the view', set_user_version: 'Set',
};

/** Whether a statement changes a schema. @param {Action} action */
export const isSchema = ({ action }) => action in SCHEMA;

/** What a statement does, in words. @param {Action} action @param {Result} result */
export function sentence({ action, name, all_rows }, { changed = 0 }) {
  if (action in SCHEMA) return `${SCHEMA[action]} ${name ?? 'user_version'}`;
  const rows = all_rows && changed > 1 ? `all ${counted(changed, 'row')}` : counted(changed, 'row');
  if (action === 'insert') return `Add ${rows} to ${name}`;
  return `${action === 'delete' ? 'Delete' : 'Change'} ${rows} of ${name}`;
}

/** Whether to ask before it is done: many rows change, one changes with a warning (as of a cascade), or something is dropped that no undo brings back. @param {Answer} trial */
export function wantsWord(trial) {
  return changedRows(trial) > (trial.notes.length ? 0 : 1) || trial.actions.some(({ action }) => ['drop_table', 'alter_table', 'drop_index', 'drop_view'].includes(action));
}
