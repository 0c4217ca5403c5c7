/**
 * The open transactions of all nodes: who holds the write lock, who waits for it, and a way to end them.
 */

import { send } from './api.js';
import { both } from './copy.js';
import { Confirm, Copy, count, counted, Failed, tell, useLoad } from './parts.js';
import { html, useState } from './preact.js';
import { Title } from './route.js';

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
