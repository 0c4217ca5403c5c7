/**
 * What keeps the nodes busy: slow requests with the indexes that would help, and open transactions.
 */

import { send } from './api.js';
import { both, ddbInDatabase } from './copy.js';
import { Confirm, Copy, CopyButton, count, counted, Failed, News, tell, useLoad, useSteady } from './parts.js';
import { html, useState } from './preact.js';
import { linkInDatabase, Title } from './route.js';
import { Local } from './values.js';

/**
 * @typedef {object} Slow
 * @property {number} node
 * @property {string} time
 * @property {string} method
 * @property {string} route
 * @property {string} [database] absent for `default`
 * @property {string | null} table
 * @property {string[]} columns
 * @property {string | null} access
 * @property {number | null} rows_examined
 * @property {number | null} rows_returned
 * @property {number | null} status
 * @property {number} took_ms
 * @property {number} body_ms
 * @property {number} quorum_ms
 * @property {number} write_ms
 */

/** An index helps if many rows were read to return few. */
const WASTE = 10;

/** The columns of an index that would have helped. @param {Slow} slow */
export function missing({ table, columns, access, rows_examined, rows_returned }) {
  if (!table || !columns.length || access !== 'scan') return null;
  return (rows_examined ?? 0) > WASTE * Math.max(1, rows_returned ?? 0) ? [...new Set(columns)] : null;
}

/** Where the time of a request went. @param {Slow} slow */
function parts({ took_ms, body_ms, quorum_ms, write_ms }) {
  const work = Math.max(0, took_ms - body_ms - quorum_ms - write_ms);
  /** @type {Array<[number, string]>} */
  const all = [[work, 'at work'], [write_ms, 'for the write'], [quorum_ms, 'for a quorum'], [body_ms, 'for its body']];
  return all.filter(([ms]) => ms > 0).map(([ms, what]) => `${count(ms)} ms ${what}`).join(', ');
}

export function SlowPage() {
  const { value, failure } = useLoad(async (signal) => {
    const told = await (await send('GET', '/v1/slow', { query: [['all', 'true']], signal })).json();
    return { ...told, requests: /** @type {Slow[]} */ (told.requests).sort((a, b) => b.took_ms - a.took_ms) };
  }, [], 5_000);
  const steady = useSteady(/** @type {Slow[] | undefined} */ (value?.requests), (slow) => [slow.node, slow.time, slow.route, slow.took_ms].join());
  const requests = steady.shown;
  const hasDatabases = requests.some((slow) => slow.database);
  return html`
    <header class="head"><${Title} of="Slow requests" />${value && html`<span class="soft">${value.slow_ms ? `longer than ${count(value.slow_ms)} ms, the slowest first` : 'none is kept: slow_ms is 0'}</span>`}
      <span class="tools"><${Copy} ...${both(['slow'], 'GET', '/v1/slow', { query: [['all', 'true']] })} /></span></header>
    <${Failed} of=${failure} />
    ${value && !requests.length && html`<div class="empty"><h2>Nothing took long</h2><p>Each node remembers its last 100 requests that did.</p></div>`}
    ${requests.length > 0 && html`<div class="scroll" tabindex="0" role="region" aria-label="Requests"><table class="data">
      <thead><tr><th scope="col" class="number">took</th><th scope="col">request</th>${hasDatabases && html`<th scope="col">database</th>`}<th scope="col">table</th><th scope="col">filtered by</th><th scope="col" class="number">read</th><th scope="col" class="number">shown</th><th scope="col">where the time went</th><th scope="col">node</th><th scope="col">when</th></tr></thead>
      <tbody>${requests.map((slow, at) => {
        const index = missing(slow);
        const database = slow.database ?? 'default';
        const command = index && ddbInDatabase(database, ['table', 'index', slow.table ?? '', 'add', index.join(',')]);
        return html`<tr key=${at}>
          <td class="number"><b>${count(slow.took_ms)} ms</b></td><td>${slow.method} ${slow.route}</td>
          ${hasDatabases && html`<td>${database}</td>`}
          <td>${slow.table && html`<a href=${linkInDatabase(database, ['tables', slow.table])}>${slow.table}</a>`}</td>
          <td>${slow.columns.join(', ')} ${slow.access && html`<span class="soft">${slow.access}</span>`}</td>
          <td class="number">${count(slow.rows_examined)}</td><td class="number">${count(slow.rows_returned)}</td>
          <td class="wrap">${parts(slow)}${command && html`<br /><span class="command"><code>${command}</code><${CopyButton} text=${command} label="Copy" /></span>`}</td>
          <td>${slow.node}</td><td>${slow.time}<${Local} time=${slow.time} /></td>
        </tr>`;
      })}</tbody>
    </table></div>
    <${News} ...${steady} />
    <p class="soft">${counted(requests.length, 'request')}. Values are never kept.</p>`}`;
}

/**
 * @typedef {{id: string, user: string | null, client: string, lock: string, age_ms: number, idle_ms: number, tables: string[], waiters: number}} Transaction
 */

const PATH = '/v1/sql/transactions';
const MAX_SHOWN = 200;

/** @param {number} ms */
const seconds = (ms) => `${count(Math.floor(ms / 1000))} s`;

/** @param {{transaction: Transaction, close: () => void, done: () => void}} props */
function Abort({ transaction: { id, user, client }, close, done }) {
  const path = `${PATH}/${encodeURIComponent(id)}/abort`;
  const commands = both(['txn', 'abort', id], 'POST', path);
  const act = async () => {
    await send('POST', path);
    tell({ text: `Rolled back transaction ${id}`, commands });
    done();
  };
  return html`<${Confirm} title=${`End transaction ${id}?`} action="Roll it back" commands=${commands} close=${close} act=${act}>
    <p>It belongs to ${user ?? 'a client'} at ${client}, who gets an error. None of its changes are written.</p>
  </${Confirm}>`;
}

export function TransactionsPage() {
  const { value, failure, again } = useLoad(async (signal) => /** @type {Transaction[]} */ ((await (await send('GET', PATH, { signal })).json()).transactions), [], 1_000);
  const [chosen, choose] = useState(/** @type {Transaction | null} */ (null));
  const numbers = ['age', 'idle', 'waiters'];
  return html`
    <header class="head"><${Title} of="Transactions" />
      ${value && html`<span class="soft">${counted(value.length, 'open transaction')}${value.length > MAX_SHOWN && `, the first ${MAX_SHOWN} shown`}</span>`}
      <span class="tools"><${Copy} ...${both(['txn', 'list'], 'GET', PATH)} /></span></header>
    <${Failed} of=${failure} />
    ${value?.[0] && html`<div class="scroll" tabindex="0" role="region" aria-label="Open transactions"><table class="data">
      <thead><tr>${['id', 'user', 'client', 'write lock', ...numbers, 'tables'].map((name) => html`<th key=${name} scope="col" class=${numbers.includes(name) ? 'number' : ''}>${name}</th>`)}
        <th><span class="hidden">End</span></th></tr></thead>
      <tbody>${value.slice(0, MAX_SHOWN).map((row) => html`<tr key=${row.id}>
        <td class="code">${row.id}</td><td>${row.user}</td><td>${row.client}</td><td>${row.lock === 'held' ? html`<b>held</b>` : row.lock}</td>
        <td class="number">${seconds(row.age_ms)}</td><td class="number">${seconds(row.idle_ms)}</td><td class="number">${count(row.waiters)}</td>
        <td class="wrap">${row.tables.join(', ')}</td>
        <td><button type="button" class="plain bad" aria-label=${`End transaction ${row.id}`} onClick=${() => choose(row)}>End</button></td>
      </tr>`)}</tbody>
    </table></div>`}
    ${chosen && html`<${Abort} transaction=${chosen} close=${() => choose(null)} done=${again} />`}`;
}
