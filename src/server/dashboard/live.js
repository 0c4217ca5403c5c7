/**
 * The changes of the tables as they happen, beginning ten minutes ago.
 */

import { cluster, Failure, failure, hear, read, send } from './api.js';
import { curl, ddb, tablePath } from './copy.js';
import { items, members } from './exact.js';
import { Copy, count, counted, Failed, useLoad } from './parts.js';
import { html, useEffect, useLayoutEffect, useRef, useState } from './preact.js';
import { go, link, Title } from './route.js';
import { keyNames, keyText, Local, plain, Value } from './values.js';

/**
 * @typedef {import('./exact.js').Raw} Raw
 * @typedef {{op: string, table: string, id: Raw, before: Map<string, Raw> | null, after: Map<string, Raw> | null, why: string}} Change
 * @typedef {{revision: string, time: string, by: string, changes: Change[], more: number}} Entry `more` changes are not shown.
 */

/** The number of changes that are kept, and of those of one record, which has 1,000 in an import. */
const KEPT = 1_000;
const SHOWN = 20;

/** The last records, up to the number of changes that are kept. @param {Entry[]} entries */
export function recent(entries) {
  let lines = 0;
  return entries.slice(entries.findLastIndex((entry) => (lines += entry.changes.length) > KEPT) + 1);
}

/** A row of a change, or null. @param {Raw} [raw] */
const rowOf = (raw = 'null') => (raw === 'null' ? null : members(raw));

/** A record of the feed. @param {Raw} line @returns {Entry} */
export function entryOf(line) {
  const told = members(line);
  const text = (/** @type {Raw} */ raw = '""') => (raw === 'null' ? '' : plain(raw));
  const all = items(told.get('changes') ?? '[]');
  const changes = all.slice(0, SHOWN).map((raw) => {
    const change = members(raw);
    return { op: text(change.get('op')), table: text(change.get('table')), id: change.get('row_id') ?? 'null', why: text(change.get('why')), before: rowOf(change.get('before')), after: rowOf(change.get('after')) };
  });
  return { revision: text(told.get('revision')), time: text(told.get('time')), by: text(told.get('by')), changes, more: all.length - changes.length };
}

/**
 * Reads the feed until it ends, and returns its position.
 * @param {string} path @param {string} since @param {string} filter @param {(entries: Entry[], revision: string) => void} take @param {AbortSignal} signal
 */
async function follow(path, since, filter, take, signal) {
  const answer = await send('GET', path, { query: [['since', since], ['filter', filter]], signal, within: 86_400_000 });
  const decoder = new TextDecoder();
  const reader = /** @type {ReadableStream<Uint8Array>} */ (answer.body).getReader();
  let rest = '';
  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
    hear();
    const lines = (rest + decoder.decode(piece.value, { stream: true })).split('\n');
    // A last line without a line break is incomplete.
    rest = lines.pop() ?? '';
    const told = lines.filter(Boolean);
    const error = told.find((line) => line.startsWith('{"error"'));
    const entries = told.filter((line) => line !== error).map(entryOf);
    if (entries.length) take(entries.filter((entry) => entry.changes.length), entries[entries.length - 1].revision);
    if (error) throw failure(200, error);
  }
}

/**
 * The records of a feed, which reconnects by itself. A hidden tab keeps no connection.
 * @param {string} path @param {string} filter @param {boolean} paused
 */
function useFeed(path, filter, paused) {
  const [entries, set] = useState(/** @type {Entry[]} */ ([]));
  const [wrong, fail] = useState(/** @type {unknown} */ (null));
  const [hidden, hide] = useState(document.hidden);
  const place = useRef('10m');
  useEffect(() => {
    place.current = '10m';
    set([]);
  }, [path, filter]);
  useEffect(() => {
    const look = () => hide(document.hidden);
    document.addEventListener('visibilitychange', look);
    return () => document.removeEventListener('visibilitychange', look);
  }, []);
  useEffect(() => {
    if (paused || hidden) return undefined;
    const stop = new AbortController();
    // A large import sends records faster than they can be drawn one by one.
    let waiting = /** @type {Entry[]} */ ([]);
    let timer = 0;
    let drawn = 0;
    const draw = () => {
      const news = waiting;
      drawn = Date.now();
      waiting = [];
      if (news.length) set((old) => recent([...old, ...news]));
    };
    const run = async () => {
      while (!stop.signal.aborted) {
        try {
          await follow(path, place.current, filter, (news, revision) => {
            place.current = revision;
            fail(null);
            waiting = recent([...waiting, ...news]);
            clearTimeout(timer);
            timer = setTimeout(draw, Date.now() - drawn > 1_000 ? 0 : 50);
          }, stop.signal);
        } catch (error) {
          if (stop.signal.aborted) return;
          const oldest = error instanceof Failure ? error.oldest : undefined;
          if (oldest !== undefined) place.current = String(oldest);
          else if (error instanceof Failure && error.status >= 400 && error.status < 429) return fail(error);
        }
        await new Promise((done) => setTimeout(done, 1_000));
      }
    };
    void run();
    return () => {
      stop.abort();
      clearTimeout(timer);
      draw();
    };
  }, [path, filter, paused, hidden]);
  return { entries, wrong };
}

/** What a change did to a row. @param {Change & {schema?: import('./values.js').Table}} change */
export function Difference({ op, before, after, schema }) {
  /** @param {string} name @param {Raw} [raw] */
  const value = (name, raw) => html`<${Value} raw=${raw} type=${schema?.columns.some((column) => column.name === name && column.type === 'bytes') ? 'bytes' : ''} />`;
  if (op === 'update' && before && after) {
    const changed = [...new Set([...before.keys(), ...after.keys()])].filter((name) => before.get(name) !== after.get(name));
    return html`${changed.map((name) => html`<span class="part" key=${name}>${name}: ${value(name, before.get(name))} → ${value(name, after.get(name))}</span>`)}`;
  }
  const row = [...(after ?? before ?? [])];
  const key = (schema ? keyNames(schema) : []).flatMap((column) => row.filter(([name]) => name === column));
  return html`${[...new Set([...key, ...row])].filter(([name, raw]) => raw !== 'null' && (name !== 'id' || schema?.ordinary_id)).map(([name, raw]) => html`<span class="part" key=${name}>${name}=${value(name, raw)}</span>`)}`;
}

/** @param {{query: URLSearchParams}} props */
export function Live({ query }) {
  const table = query.get('table') ?? '';
  const filter = query.get('filter') ?? '';
  const [paused, pause] = useState(false);
  const [bottom, stay] = useState(true);
  const [seen, see] = useState(0);
  const box = useRef(/** @type {HTMLDivElement | null} */ (null));
  const path = table ? `${tablePath(table)}/changes` : '/v1/changes';
  const { entries, wrong } = useFeed(path, table ? filter : '', paused);
  // A change without a row is one of a schema, which may bring a new key.
  const altered = entries.findLast((entry) => entry.changes.some((change) => change.id === 'null'))?.revision;
  const tables = useLoad(async (signal) => /** @type {import('./values.js').Table[]} */ (JSON.parse((await read('/v1/tables', { signal })).text).tables), [altered]).value ?? [];
  const schemas = new Map(tables.map((schema) => [schema.name, schema]));
  useLayoutEffect(() => {
    if (!bottom || !box.current) return;
    box.current.scrollTop = box.current.scrollHeight;
    see(Number(entries[entries.length - 1]?.revision ?? 0));
  }, [entries, bottom]);
  const news = bottom ? 0 : entries.filter((entry) => Number(entry.revision) > seen).length;
  /** @param {string} table @param {string} filter */
  const choose = (table, filter) => go(['live'], [['table', table], ['filter', table ? filter : '']], true);
  const words = table ? [table, ...(filter ? [filter] : [])] : ['--all'];
  const commands = { ddb: ddb('watch', ...words, '--since', '10m'), curl: curl('GET', path, { query: [['since', '10m'], ['filter', table ? filter : '']] }).replace('-sS', '-sSN') };
  return html`
    <header class="head"><${Title} of="Live" /><span class="soft">${paused ? 'paused' : 'from ten minutes ago on'}</span>
      <span class="tools">
        <select aria-label="Table" value=${table} onChange=${(/** @type {any} */ e) => choose(e.target.value, '')}><option value="">all tables</option>${tables.map(({ name }) => html`<option key=${name} value=${name}>${name}</option>`)}</select>
        ${table && html`<input aria-label="Filter" placeholder="grade=A" value=${filter} spellcheck=${false} onChange=${(/** @type {any} */ e) => choose(table, e.target.value)} />`}
        <button type="button" aria-pressed=${paused} onClick=${() => pause(!paused)}>Pause</button>
        <${Copy} ...${commands} />
      </span></header>
    <${Failed} of=${wrong} />
    <div class="log" ref=${box} tabindex="0" role="log" aria-label="Changes" onScroll=${(/** @type {any} */ e) => stay(e.target.scrollHeight - e.target.scrollTop - e.target.clientHeight < 30)}>
      ${!entries.length && html`<p class="soft">Nothing has changed yet.</p>`}
      ${entries.map((entry) => html`<div key=${entry.revision}>${entry.changes.map((change, at) => html`<p key=${at} class=${change.op}>
        <span class=${at ? 'same' : ''}><time title=${entry.time}>${entry.time.slice(11, 19)}</time><${Local} time=${entry.time} /> <span class="revision">${entry.revision}</span></span> <span class="op">${change.op}</span>
        ${' '}<a href=${link(['tables', change.table, ...(change.id === 'null' ? [] : [plain(change.id)])])}>${change.table}${change.id !== 'null' && ` ${keyText(schemas.get(change.table), change.id, change.after ?? change.before)}`}</a> ${change.why && html`<span class="soft">${change.why}</span> `}<${Difference} ...${change} schema=${schemas.get(change.table)} />${entry.by && html` <span class="soft">by ${entry.by}</span>`}</p>`)}${entry.more > 0 && html`<p class="soft">and ${counted(entry.more, 'more row')}</p>`}</div>`)}
    </div>
    ${news > 0 && html`<footer class="pages"><button type="button" class="news" onClick=${() => stay(true)}>${count(news)} new: show</button></footer>`}
    ${cluster.value && !cluster.value.quorum && html`<p class="stale">There is no leader, so nothing changes.</p>`}`;
}
