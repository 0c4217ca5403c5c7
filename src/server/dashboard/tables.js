/**
 * All tables, with their sizes, and the sidebar that lists them.
 */

import { database, databases, read, useSignal } from './api.js';
import { both, identifier } from './copy.js';
import { Import } from './import.js';
import { Copy, count, counted, Failed, News, size, useKeys, useLoad, useSteady } from './parts.js';
import { html, useEffect, useRef, useState } from './preact.js';
import { go, link, linkInDatabase, Title } from './route.js';
import { DropTable, NewTable } from './schema.js';
import { useDrop } from './table.js';

/** @typedef {import('./values.js').Table} Table */

/** The bytes of a table with its indexes. @param {Table} table */
function total(table) {
  const indexes = /** @type {{bytes?: number}[]} */ (table.indexes ?? []);
  return indexes.reduce((sum, index) => sum + (index.bytes ?? 0), table.bytes ?? 0);
}

/** The orders of the list. @type {Record<string, (a: Table, b: Table) => number>} */
const ORDERS = { name: () => 0, rows: (a, b) => b.rows - a.rows, size: (a, b) => total(b) - total(a) };

/** Links to the other databases, for someone who finds no table in this one. */
function OtherDatabases() {
  const others = useSignal(databases).filter((name) => name !== database && name !== 'default');
  if (!others.length) return null;
  const links = others.map((name, at) => html`${at > 0 && ', '}<a key=${name} href=${linkInDatabase(name, ['tables'])}>${name}</a>`);
  return html`<p>This is the database ${database}. You can also open ${links}.</p>`;
}

export function Tables() {
  const [word, find] = useState('');
  const [order, sort] = useState({ by: 'name', names: /** @type {string[]} */ ([]) });
  const [open, show] = useState('');
  const [doomed, doom] = useState(/** @type {Table | null} */ (null));
  const { value, failure } = useLoad(async (signal) => {
    const answer = await read('/v1/tables', { query: [['sizes', '1']], signal });
    /** @type {{tables: Table[], views?: {name: string, sql: string}[]}} */
    const { tables, views = [] } = JSON.parse(answer.text);
    return { ...answer, tables, views };
  }, [], 5_000);
  useKeys((event) => {
    if (event.key === 'n') show('new');
    else if (event.key === '/') document.getElementById('find')?.focus();
    else return;
    event.preventDefault();
  });
  useDrop(false, () => show('import'));
  const steady = useSteady(value?.tables, (table) => table.name);
  const all = steady.shown;
  // The order is that of the click: lines do not move while they are read.
  const tables = all.filter((table) => table.name.includes(word)).sort((a, b) => order.names.indexOf(a.name) - order.names.indexOf(b.name));
  const views = (value?.views ?? []).filter((view) => view.name.includes(word));
  /** @param {string} by */
  const head = (by) => html`<th scope="col" class=${by === 'name' ? '' : 'number'} aria-sort=${order.by !== by ? undefined : by === 'name' ? 'ascending' : 'descending'}>
    <button type="button" class="plain" onClick=${() => sort({ by, names: [...all].sort(ORDERS[by]).map((table) => table.name) })}>${by}</button></th>`;
  return html`
    <header class="head">
      <${Title} of="Tables" />
      ${value && html`<span class="soft">${counted(all.length, 'table')}</span>`}
      ${all.length > 10 && html`<input id="find" aria-label="Find a table" placeholder="Find a table" value=${word} onInput=${(/** @type {any} */ e) => find(e.target.value)}
        onKeyDown=${(/** @type {KeyboardEvent} */ e) => e.key === 'Enter' && tables[0] && go(['tables', tables[0].name])} />`}
      <span class="tools">
        <${Copy} ...${both(['table', 'list', '--sizes'], 'GET', '/v1/tables', { query: [['sizes', '1']] })} />
        <button type="button" onClick=${() => show('import')}>Import a file</button>
        <button type="button" class="primary" onClick=${() => show('new')}>New table</button>
      </span>
    </header>
    ${value?.stale && html`<p class="stale"><b>May be stale.</b> There is no leader: these are the tables as this node has them.</p>`}
    <${Failed} of=${failure} />
    ${tables.length > 0 && html`<div class="scroll"><table class="data">
      <thead><tr>${Object.keys(ORDERS).map(head)}${all[0].shards && html`<th scope="col">shard</th>`}<th scope="col">columns</th><th><span class="hidden">drop</span></th></tr></thead>
      <tbody>${tables.map((table) => html`<tr key=${table.name}>
        <th scope="row"><a href=${link(['tables', table.name])}>${table.name}</a></th>
        <td class="number">${count(table.rows)}</td>
        <td class="number">${size(table.rows === null ? null : total(table))}</td>
        ${all[0].shards && html`<td>${table.shards?.join(', ')}</td>`}
        <td class="soft rest">${table.columns.map((column) => column.name).join(', ')}</td>
        <td class="act"><button type="button" class="plain" aria-label=${`Drop ${table.name}`} onClick=${() => doom(table)}>✕</button></td>
      </tr>`)}</tbody>
    </table></div>`}
    <${News} ...${steady} />
    ${value && !all.length && html`<div class="empty">
      <h2>No tables yet</h2><p>Drop a CSV or JSON file here and it becomes a table, or declare one.</p>
      <${OtherDatabases} />
    </div>`}
    ${views.length > 0 && html`<section><h2>Views</h2><div class="scroll"><table class="data">
      <thead><tr><th scope="col">name</th><th scope="col">query</th></tr></thead>
      <tbody>${views.map(({ name, sql }) => html`<tr key=${name}>
        <th scope="row"><a href=${link(['sql'], [['q', `SELECT * FROM ${identifier(name)} LIMIT 100`]])}>${name}</a></th><td class="wrap code">${sql}</td>
      </tr>`)}</tbody>
    </table></div></section>`}
    ${open === 'new' && html`<${NewTable} close=${() => show('')} />`}
    ${open === 'import' && html`<${Import} close=${() => show('')} />`}
    ${doomed && html`<${DropTable} table=${doomed} close=${() => doom(null)} />`}`;
}

/** The list of tables beside a table's pages. Tab reaches one link, and the arrow keys the others. @param {{current: string}} props */
export function Sidebar({ current }) {
  const [word, find] = useState('');
  const nav = useRef(/** @type {HTMLElement | null} */ (null));
  const tables = useLoad(async (signal) => /** @type {Table[]} */ (JSON.parse((await read('/v1/tables', { signal })).text).tables), [current], 5_000).value ?? [];
  const names = tables.map(({ name }) => name).filter((name) => name.toLowerCase().includes(word.toLowerCase()));
  const tabStop = names.includes(current) ? current : names[0];
  useEffect(() => {
    // Runs at once, and again when a message shortens the list or a wider window shows it.
    const observer = new ResizeObserver(() => nav.current?.querySelector('[aria-current]')?.scrollIntoView({ block: 'nearest' }));
    if (nav.current) observer.observe(nav.current);
    return () => observer.disconnect();
  }, [tabStop]);
  /** @param {KeyboardEvent} event */
  const press = (event) => {
    const stops = /** @type {HTMLElement[]} */ ([...nav.current?.querySelectorAll('input, a') ?? []]);
    const at = stops.indexOf(/** @type {HTMLElement} */ (event.target));
    const to = { ArrowDown: at + 1, ArrowUp: at - 1 }[event.key];
    if (to === undefined) return;
    stops[to]?.focus();
    event.preventDefault();
  };
  return html`<nav class="sidebar" aria-label="All tables" ref=${nav} onKeyDown=${press}>
    ${(tables.length > 10 || word) && html`<input aria-label="Go to a table" placeholder="Go to a table" value=${word} autocomplete="off" spellcheck=${false} onInput=${(/** @type {any} */ e) => find(e.target.value)}
      onKeyDown=${(/** @type {KeyboardEvent} */ e) => e.key === 'Enter' && names[0] && go(['tables', names.includes(word) ? word : names[0]])} />`}
    <ul>${names.map((name) => html`<li key=${name}>
      <a href=${link(['tables', name])} tabindex=${name === tabStop ? 0 : -1} aria-current=${name === current ? 'page' : undefined}>${name}</a></li>`)}
      ${word && !names.length && html`<li class="empty">No table matches.</li>`}</ul>
  </nav>`;
}
