/**
 * The rows of a table: pages, order, and editing of cells in place.
 */

import { Failure, read, useSignal, writeKey } from './api.js';
import { link } from './route.js';
import { confirmValues, latest, refuseBlobs, remove, rowNow, typedColumns, update } from './change.js';
import { tablePath } from './copy.js';
import { attempt, changes, complain, count, counted, Failed, useLoad } from './parts.js';
import { html, useEffect, useLayoutEffect, useRef, useState } from './preact.js';
import { Conflict, isConflict } from './row.js';
import { idName, inField, isNumber, isReadOnly, isSearched, keyNames, keyText, orderedColumns, pageOf, parentLinks, plain, quoteName, splitNames, typed, typeText, Value, withEnds } from './values.js';

/**
 * @typedef {import('./values.js').Row} Row
 * @typedef {import('./values.js').Column} Column
 * @typedef {import('./values.js').Table} Table
 * @typedef {import('./values.js').Cell} Cell
 * @typedef {{filters: string[], match: string, shard: string, order: string, columns: string, limit: number, page: number}} Search
 * @typedef {{rows: Row[], cursor: string | null, hasMore: boolean, stale: boolean, number: number, of: string, after: number}} Page `after` counts the changes of this page that it reflects.
 */

/** The number of rows per page. */
export const PAGE = 100;

/** Whether the best matches come first. They have no cursor, so their one page grows. @param {{match: string, order: string}} search */
export const isRanked = ({ match, order }) => Boolean(match) && !order;

/** The parameters that select the rows of a search. @param {Search} search @returns {[string, string][]} */
export function selectionOf({ filters, match, shard }) {
  return [...filters.map((filter) => /** @type {[string, string]} */ (['filter', filter])), ['match', match], ['shard', match && shard]];
}

/** What stands in the place of no rows. @param {Search} search */
function emptyText({ filters, match, shard, page }) {
  if (page > 1) return 'The rows end before this page.';
  if (match) return `No row ${shard && `in shard ${shard} `}has these words${filters.length ? ' and passes the filters' : ''}.`;
  return filters.length ? 'No row passes.' : 'There are no rows yet.';
}

/** A search for words that has no answer yet. @param {{failure: unknown}} props */
function Searching({ failure }) {
  const isBuilding = failure instanceof Failure && failure.code === 'index_building';
  if (failure && !isBuilding) return html`<${Failed} of=${failure} />`;
  return html`<p class="empty" role="status">${isBuilding ? 'The search index is being built. The rows appear when it is ready.' : 'Searching …'}</p>`;
}

/** What a click on a column makes of an order: up, down, none. @param {string} order @param {string} name */
export function nextOrder(order, name) {
  if (order === name) return `-${name}`;
  return order === `-${name}` ? '' : name;
}

/**
 * The editor of a cell. Enter saves, Escape cancels.
 * @param {{column: Column, raw: string, busy: boolean, save: (word: string | null) => void, cancel: () => void}} props
 */
function Editor({ column, raw, busy, save, cancel }) {
  const before = raw === 'null' ? null : plain(raw, column.type);
  const [word, set] = useState(before);
  const field = useRef(/** @type {HTMLTextAreaElement | null} */ (null));
  useLayoutEffect(() => field.current?.select(), []);
  // Chromium reports a loss of focus when the editor is removed, which must not save a cancelled edit.
  const removed = useRef(false);
  useLayoutEffect(() => () => { removed.current = true; }, []);
  const done = () => (word === before ? cancel() : save(word));
  /** @param {KeyboardEvent} event */
  const press = (event) => {
    event.stopPropagation();
    if (event.key === 'Escape') cancel();
    else if (event.key === 'Enter' && !event.shiftKey && event.target === field.current) {
      event.preventDefault();
      done();
    }
  };
  /** @param {FocusEvent} event */
  const leave = (event) => {
    const inside = /** @type {Element} */ (event.currentTarget).contains(/** @type {Node | null} */ (event.relatedTarget));
    // Switching to another window does not end the edit, and a question about it does not save it again.
    if (!inside && document.hasFocus() && !busy && !removed.current) done();
  };
  return html`<div class="editor" onKeyDown=${press} onfocusout=${leave}>
    <textarea ref=${field} class=${column.type === 'bytes' ? 'bytes' : ''} rows=${Math.min(8, (word ?? '').split('\n').length)} aria-label=${column.name} readonly=${busy} spellcheck=${false}
      placeholder=${word === null ? 'null' : 'empty text'} value=${inField(word)} onInput=${(/** @type {any} */ e) => set(withEnds(e.target.value, before))}></textarea>
    ${!column.not_null && html`<button type="button" class="plain" aria-pressed=${word === null} onClick=${() => { set(word === null ? '' : null); field.current?.focus(); }}>null</button>`}
  </div>`;
}

/** Moves between cells as in a spreadsheet; Enter edits a cell, or presses what is in it. @param {KeyboardEvent} event */
function moves(event) {
  const cell = /** @type {HTMLTableCellElement} */ (event.target);
  if (!(cell instanceof HTMLTableCellElement) || event.ctrlKey || event.metaKey || event.altKey) return;
  const row = /** @type {HTMLTableRowElement} */ (cell.parentElement);
  const rows = /** @type {HTMLTableSectionElement} */ (row.parentElement).rows;
  const here = [row.sectionRowIndex, cell.cellIndex];
  /** @type {Record<string, number[]>} */
  const steps = {
    ArrowUp: [here[0] - 1, here[1]], ArrowDown: [here[0] + 1, here[1]], ArrowLeft: [here[0], here[1] - 1], ArrowRight: [here[0], here[1] + 1],
    Home: [here[0], 0], End: [here[0], row.cells.length - 1], PageUp: [Math.max(0, here[0] - 15), here[1]], PageDown: [Math.min(rows.length - 1, here[0] + 15), here[1]],
  };
  const to = steps[event.key];
  if (to) {
    const next = rows[to[0]]?.cells[to[1]];
    next?.focus();
    next?.scrollIntoView({ block: 'nearest', inline: 'nearest' });
  }
  else if (event.key === 'Enter' || event.key === 'F2') {
    const inner = /** @type {HTMLElement | null} */ (cell.querySelector('a, button'));
    if (inner && !(event.key === 'F2' && inner.matches('.parent, .key > a'))) inner.click();
    else cell.dispatchEvent(new MouseEvent('dblclick', { bubbles: true }));
  } else return;
  event.preventDefault();
}

/** Lets the Tab key reach the last cell that had the focus, and no other. @param {FocusEvent} event */
function remember(event) {
  const cell = /** @type {HTMLElement} */ (event.target);
  if (!(cell instanceof HTMLTableCellElement)) return;
  for (const other of /** @type {HTMLElement} */ (event.currentTarget).querySelectorAll('[tabindex="0"]')) /** @type {HTMLElement} */ (other).tabIndex = -1;
  cell.tabIndex = 0;
}

/** The columns to read: links need all columns of the primary and foreign keys, also hidden ones. @param {Table} table @param {string} columns */
function withKeys(table, columns) {
  const keys = [...keyNames(table), ...(table.foreign_keys ?? []).flatMap((key) => key.columns)].filter((name) => name !== idName(table));
  return columns && [...new Set([...splitNames(columns), ...keys])].map(quoteName).join();
}

/** The most rows that one request skips. */
const MAX_SKIPPED = 10_000;

/**
 * The cursor of a page that was not reached from the one before, as after a reload. Null if the rows end earlier.
 * @param {Table} table @param {Search} search @param {AbortSignal} signal
 * @returns {Promise<string | null>}
 */
async function skipToPage(table, search, signal) {
  let cursor = /** @type {string | null} */ ('');
  for (let left = (search.page - 1) * PAGE; left > 0 && cursor !== null; left -= MAX_SKIPPED) {
    /** @type {Array<[string, string]>} */
    const query = [...selectionOf(search), ['order', search.order], ['columns', quoteName(table.columns[0]?.name ?? '')], ['limit', String(Math.min(left, MAX_SKIPPED))], ['cursor', cursor]];
    cursor = JSON.parse((await read(`${tablePath(table.name)}/rows`, { query, signal })).text).cursor ?? null;
  }
  return cursor;
}

/**
 * @param {{table: Table, search: Search, set: (change: Partial<Search>) => void}} props
 */
export function Grid({ table, search, set }) {
  const { match, order, columns, limit, page: number } = search;
  const ranked = isRanked(search);
  // The address has the number of the page. These are the cursors of the pages that were seen, by order and number.
  const cursors = useRef(/** @type {Map<string, string>} */ (new Map())).current;
  const of = JSON.stringify(search);
  const fresh = useLoad(async (signal) => {
    const after = changes.value;
    const cursor = cursors.get(`${order} ${number}`) ?? await skipToPage(table, search, signal);
    if (cursor === null) return /** @type {Page} */ ({ rows: [], cursor, hasMore: false, stale: false, number, of, after });
    cursors.set(`${order} ${number}`, cursor);
    /** @type {Array<[string, string | undefined]>} */
    const query = [...selectionOf(search), ['order', order], ['columns', withKeys(table, columns)], ['limit', String(ranked ? limit + 1 : limit)], ['cursor', cursor]];
    const answer = await read(`${tablePath(table.name)}/rows`, { query, signal }).catch((error) => {
      // The cursors of a table that was replaced are refused.
      if (error.isRefusal) cursors.clear();
      throw error;
    });
    const found = pageOf(answer.text);
    return /** @type {Page} */ ({ ...found, rows: found.rows.slice(0, limit), hasMore: found.rows.length > limit, stale: answer.stale, number, of, after });
  }, [table.name, table.revision, of], 5_000);
  const [page, show] = useState(/** @type {Page | null} */ (null));
  const [edit, begin] = useState(/** @type {{row: Row, column: Column} | null} */ (null));
  /** @param {Row} row */
  const replace = (row) => show((old) => old && { ...old, rows: old.rows.map((one) => (one.id === row.id ? row : one)) });
  const body = useRef(/** @type {HTMLTableSectionElement | null} */ (null));
  useEffect(() => {
    // The rows from before a refusal do not return.
    if (!fresh.value) {
      show(null);
      begin(null);
    }
    if (!fresh.value || fresh.value.of !== of || edit) return;
    // Changes by others are shown on request; changes on this page immediately.
    if (page?.of !== of || page.stale !== fresh.value.stale || page.after !== fresh.value.after) show(fresh.value);
  }, [fresh.value, of, edit]);
  const changed = useSignal(latest);
  useEffect(() => {
    if (changed?.table === table.name) replace(changed.row);
  }, [changed]);
  useEffect(() => {
    const first = body.current?.rows[0]?.cells[0];
    if (first && !body.current?.querySelector('[tabindex="0"]')) first.tabIndex = 0;
  });
  if (!page || !fresh.value) return match ? html`<${Searching} failure=${fresh.failure} />` : html`<${Failed} of=${fresh.failure} />`;
  const wanted = [...keyNames(table), ...splitNames(columns)];
  const all = orderedColumns(table).filter((column) => !columns || wanted.includes(column.name));
  const known = new Map(page.rows.map((row) => [row.id, row.revision]));
  const now = fresh.value.of === of ? fresh.value.rows : page.rows;
  const fresher = now.filter((row) => Number(row.revision) > Number(known.get(row.id) ?? 0)).length;
  // A new row may also push another one off the page.
  const gone = page.rows.filter((row) => !now.some((one) => one.id === row.id)).length;
  /** @param {Column} column */
  const head = (column) => {
    const { name, type } = column;
    const word = quoteName(name);
    const down = order === `-${word}`;
    const sorted = down || order === word;
    return html`<th key=${name} scope="col" class=${isNumber(type) ? 'number' : ''} aria-sort=${sorted ? (down ? 'descending' : 'ascending') : undefined}>
      <button type="button" class="plain" title=${`${typeText(column)}; sort by ${name}`} onClick=${() => set({ order: nextOrder(order, word) })}>${name}<span class="arrow" aria-hidden="true">${sorted ? (down ? '↓' : '↑') : ''}</span></button>
      <small class="type">${column.declared_type ?? type}</small></th>`;
  };
  return html`<div class="grid" aria-busy=${fresh.busy && page.of !== of}>
    ${page.stale && html`<p class="stale"><b>May be stale.</b> There is no leader: these are the rows as this node has them, and nothing can be written.</p>`}
    <div class="scroll">
      <table class="data rows" role="grid" aria-label=${`Rows of ${table.name}`} aria-rowcount=${-1} onKeyDown=${moves} onfocusin=${remember}>
        <thead><tr>${all.map(head)}<th><span class="hidden">delete</span></th></tr></thead>
        <tbody ref=${body}>${page.rows.map((row) => html`<${Line} key=${row.id} table=${table} columns=${all} row=${row} match=${match}
          edited=${edit?.row.id === row.id ? edit.column.name : null} begin=${begin} replace=${replace} />`)}</tbody>
      </table>
      ${page.rows.length === 0 && html`<p class="empty">${emptyText(search)}</p>`}
    </div>
    <footer class="pages">
      <${Total} table=${table} search=${search} first=${(page.number - 1) * PAGE + 1} shown=${page.rows.length} />
      ${fresher + gone > 0 && html`<button type="button" class="news" onClick=${() => { begin(null); show(fresh.value ?? page); }}>${count(Math.max(fresher, gone))} ${fresher ? 'new or changed' : 'gone'}: show</button>`}
      <span class="right">${ranked ? html`<button type="button" disabled=${!page.hasMore} onClick=${() => set({ limit: limit + PAGE })}>Show more</button>` : html`
        <button type="button" disabled=${number === 1} onClick=${() => set({ page: number - 1 })}>Previous</button>
        <button type="button" disabled=${!page.cursor || page.of !== of} onClick=${() => { cursors.set(`${order} ${number + 1}`, page.cursor ?? ''); set({ page: number + 1 }); }}>Next</button>`}
      </span>
    </footer>
  </div>`;
}

/** Which rows are shown, of how many. @param {{table: Table, search: Search, first: number, shown: number}} props */
function Total({ table, search, first, shown }) {
  const isAll = !search.filters.length && !search.match;
  const total = useLoad(async (signal) => {
    if (isAll) return null;
    /** @type {[string, string][]} */
    const query = [...selectionOf(search), ['count', '1'], ['timeout', '3s']];
    return pageOf((await read(`${tablePath(table.name)}/rows`, { query, signal })).text).count;
  }, [table.name, JSON.stringify(selectionOf(search)), shown]);
  const rows = isAll ? table.rows : total.value;
  if (!shown) return null;
  return html`<span>${count(first)}–${count(first + shown - 1)}${rows !== null && rows !== undefined && ` of ${counted(rows, 'row')}`}${search.shard && ` in shard ${search.shard}`}${isRanked(search) && ', the best first'}</span>`;
}

/**
 * One row, and the editor in one of its cells.
 * @param {{table: Table, columns: Column[], row: Row, match: string, edited: string | null,
 *   begin: (edit: {row: Row, column: Column} | null) => void, replace: (row: Row) => void}} props
 */
function Line({ table, columns, row, match, edited, begin, replace }) {
  const [busy, work] = useState(false);
  const [conflict, clash] = useState(/** @type {import('./row.js').Clash | null} */ (null));
  const key = useRef({ word: '', name: '' });
  const line = useRef(/** @type {HTMLTableRowElement | null} */ (null));
  const back = useRef(-1);
  const end = () => {
    // Keeps the focus if the user has moved it in the meantime.
    if (line.current?.contains(document.activeElement)) back.current = columns.findIndex((column) => column.name === edited);
    begin(null);
  };
  useLayoutEffect(() => {
    if (edited || back.current < 0) return;
    line.current?.cells[back.current]?.focus();
    back.current = -1;
  }, [edited]);
  /** @param {Row} from @param {Map<string, Cell>} cells */
  const save = async (from, cells) => {
    // A write with an unknown outcome is repeated with its idempotency key, and takes effect once.
    const word = JSON.stringify([from.revision, ...cells]);
    if (key.current.word !== word) key.current = { word, name: writeKey() };
    work(true);
    try {
      await refuseBlobs(table, from, typedColumns(cells));
      if (await confirmValues(table, 'update', from.id, cells, key.current.name)) {
        await update(table.name, from, cells, key.current.name);
        end();
      }
    } catch (error) {
      if (isConflict(error)) clash({ mine: cells, theirs: await rowNow(table.name, row.id) });
      else complain(error);
      if (!(error instanceof Failure && error.outcome === 'unknown')) key.current.word = '';
    }
    work(false);
  };
  /** @param {Row} from */
  const erase = async (from) => {
    try {
      await remove(table.name, from);
    } catch (error) {
      const theirs = isConflict(error) && (await rowNow(table.name, row.id));
      if (!theirs) throw error;
      return clash({ mine: null, theirs });
    }
    return changes.set(changes.value + 1);
  };
  /** @param {Column} column */
  const open = (column) => {
    if (!edited && !isReadOnly(table, column)) begin({ row, column });
  };
  const name = keyText(table, row.id, row.data);
  const keys = keyNames(table);
  return html`<tr ref=${line} class=${edited ? 'edited' : ''}>
    ${columns.map((column) => {
      const isId = column.name === idName(table);
      const raw = isId ? row.id : row.data.get(column.name) ?? 'null';
      if (edited === column.name) {
        return html`<td key=${column.name} class="edits"><${Editor} column=${column} raw=${raw} busy=${busy || conflict !== null} cancel=${end}
          save=${(/** @type {string | null} */ word) => attempt(async () => save(row, new Map([[column.name, typed(column, word, raw)]])))} /></td>`;
      }
      const parents = parentLinks(table, row, column.name);
      const value = html`<${Value} raw=${raw} type=${column.type} match=${match && isSearched(table, column) ? match : ''} />`;
      if (keys.includes(column.name)) {
        return html`<td key=${column.name} tabindex="-1" class=${`${isId ? 'id' : 'key'} ${isNumber(column.type) ? 'number' : ''}`} onDblClick=${() => open(column)}>
          <a tabindex="-1" href=${link(['tables', table.name, plain(row.id)])}>${value}</a>
          ${parents.map(({ href, label }) => html` <a tabindex="-1" href=${href} title=${label} aria-label=${label}>→</a>`)}</td>`;
      }
      const [parent] = parents;
      return html`<td key=${column.name} tabindex="-1" class=${isNumber(column.type) ? 'number' : isId ? 'soft' : ''} aria-readonly=${(isId || column.generated) && 'true'} onDblClick=${() => open(column)}>
        ${parent ? html`<a class="parent" tabindex="-1" href=${parent.href} title=${parent.label}>${value}</a>` : value}</td>`;
    })}
    <td tabindex="-1" class="act"><button type="button" class="plain" tabindex="-1" aria-label=${`Delete row ${name}`} title="Delete this row"
      onClick=${() => attempt(() => erase(row))}>✕</button>
      ${conflict && html`<${Conflict} table=${table} seen=${row} ...${conflict} close=${() => clash(null)}
        keep=${() => { clash(null); end(); if (conflict.theirs) replace(conflict.theirs); else changes.set(changes.value + 1); }}
        overwrite=${() => { const { mine, theirs } = conflict; clash(null); if (theirs) void attempt(() => (mine ? save(theirs, mine) : erase(theirs))); }} />`}</td>
  </tr>`;
}
