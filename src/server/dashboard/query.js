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
 * @typedef {object} Action What a statement does, as a dry run tells it.
 * @property {string} action
 * @property {string} [name]
 * @property {boolean} [all_rows]
 * @property {string} [schema_change] the node's words for it
 * @property {string} [dropped_column]
 *
 * @typedef {object} Answer
 * @property {Result[]} results
 * @property {Action[]} actions only of a dry run of statements that write
 * @property {boolean} changesNothing whether a dry run has found that nothing would be written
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
  const all = { results: [], actions: [], changesNothing: false, notes: [], more: false, stale, revision: answer.headers.get('ddb-revision') ?? '0', ms: 0 };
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
    if (told.statements) Object.assign(all, { actions: told.statements, changesNothing: Boolean(told.changes_nothing) });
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

/** Whether a statement changes a schema, as all do that are not about rows. @param {Action} action */
export const isSchema = ({ action }) => !['select', 'insert', 'update', 'delete'].includes(action);

/** What a statement does, in words. @param {Action} statement @param {Result} result */
export function sentence(statement, { changed = 0 }) {
  const { action, name = '', all_rows, schema_change } = statement;
  // During an upgrade, a node of the last release may answer, which has no words for it.
  if (isSchema(statement)) return (schema_change ?? `${action.replaceAll('_', ' ')}: ${name}`).replace(/^./, (first) => first.toUpperCase());
  const rows = all_rows && changed > 1 ? `all ${counted(changed, 'row')}` : counted(changed, 'row');
  if (action === 'insert') return `Add ${rows} to ${name}`;
  return `${action === 'delete' ? 'Delete' : 'Change'} ${rows} of ${name}`;
}

/**
 * Whether to ask before it is done: many rows change, one changes with a warning (as of a cascade), or the schema changes
 * other than by something new.
 * @param {Answer} trial
 */
export function wantsWord(trial) {
  return changedRows(trial) > (trial.notes.length ? 0 : 1) || trial.actions.some((statement) => isSchema(statement) && !statement.action.startsWith('create_'));
}
