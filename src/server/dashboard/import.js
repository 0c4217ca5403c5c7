/**
 * Imports a file into a table: shows its first rows, then streams it from the disk, so that it is never in memory as a whole.
 */

import { address, credentials, Failure, failure, write } from './api.js';
import { curl, ddb, quote, tablePath } from './copy.js';
import { changes, Copy, count, counted, Dialog, Failed, size, span, tell, Warnings } from './parts.js';
import { html, useEffect, useRef, useState } from './preact.js';
import { go } from './route.js';
import { dropEmpty, Precision, TypeSelect } from './schema.js';
import { dropped, useDrop } from './table.js';
import { undoOf } from './undo.js';

/**
 * @typedef {import('./values.js').Table} Table
 *
 * @typedef {object} Sample The table that a file would become, as a node finds it.
 * @property {{name: string, type: string}[]} columns
 * @property {boolean} numbered
 * @property {string[]} map
 * @property {Record<string, string | null>[]} rows the first ones
 * @property {string[]} remarks
 * @property {string[]} warnings
 * @property {number} perRow the approximate bytes per row
 *
 * @typedef {{sent: number, since: number}} Progress
 */

/** How many bytes of a file are shown for a table that exists. The types of a new one depend on all rows. */
const BEGINNING = 262_144;

/** The options that hints name, each with an example. Those of `REPEATED` take several values, between commas; `''` is the empty one. */
const OPTIONS = {
  null: 'NA', encoding: 'windows-1252', decimal: ',', dates: '%d/%m/%Y', delimiter: 'tab', quote: 'none', escape: '\\', skip_lines: '2',
  columns: 'a,b,c', map: 'Umsatz=revenue', from: 'data.items', ignore_extra: 'true', pad: 'true',
};
const REPEATED = ['null', 'map'];

/** A name that a table may have. @param {string} text */
function nameOf(text) {
  const plain = text.normalize('NFD').replace(/\p{M}/gu, '').replace(/[^A-Za-z0-9]+/g, '_').replace(/^_+|_+$/g, '');
  return (/^[A-Za-z]/.test(plain) ? plain : `t${plain}`).slice(0, 63);
}

/** @param {string[][]} pairs */
const queryOf = (pairs) => pairs.map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join('&');

/**
 * Sends a file and reports the progress, which only XMLHttpRequest supports.
 * @param {string} url @param {Blob} file @param {(sent: number) => void} tell @param {AbortSignal} stop
 * @returns {Promise<any>}
 */
function sendFile(url, file, tell, stop) {
  return new Promise((done, failed) => {
    const request = new XMLHttpRequest();
    request.open('POST', address(url));
    for (const [name, value] of Object.entries({ ...credentials(), 'content-type': 'text/csv' })) request.setRequestHeader(name, value);
    request.upload.onprogress = (event) => tell(event.loaded);
    request.onload = () => (request.status < 300 ? done(JSON.parse(request.responseText)) : failed(failure(request.status, request.responseText)));
    request.onerror = () => failed(failure(0, '{"error":{"code":"unreachable","message":"the node went away; the rows of whole batches are in the table"}}'));
    request.onabort = () => failed(new DOMException('stopped', 'AbortError'));
    stop.addEventListener('abort', () => request.abort());
    request.send(file);
  });
}

/**
 * The dialog for an import, into `table` or a new one.
 * @param {{table?: Table, close: () => void}} props
 */
export function Import({ table, close }) {
  const [file, take] = useState(/** @type {File | null} */ (null));
  const [sample, see] = useState(/** @type {Sample | null} */ (null));
  const [options, choose] = useState(/** @type {Record<string, string>} */ ({}));
  const [reading, read] = useState(false);
  const [name, call] = useState(table?.name ?? '');
  const [types, set] = useState(/** @type {string[]} */ ([]));
  const [conflict, decide] = useState('error');
  const [progress, advance] = useState(/** @type {Progress | null} */ (null));
  const [wrong, fail] = useState(/** @type {unknown} */ (null));
  const stop = useRef(/** @type {AbortController | null} */ (null));
  // The table that this window has made, until all rows are in it.
  const made = useRef('');
  const clear = async () => {
    if (!made.current) return;
    await write('DELETE', tablePath(made.current), { within: 5_000 }).catch((error) => {
      if (!(error instanceof Failure && error.code === 'table_not_found')) throw error;
    });
    made.current = '';
  };
  /** @param {File | null | undefined} chosen */
  const open = (chosen) => {
    if (!chosen) return;
    take(chosen);
    if (!table) call(nameOf(chosen.name.replace(/\.\w+$/, '')));
  };
  const given = Object.entries(options).flatMap(([option, text]) => (REPEATED.includes(option) ? text.split(',') : [text]).filter(Boolean).map((value) => [option, value === "''" ? '' : value]));
  useEffect(() => {
    if (!file) return undefined;
    const ended = new AbortController();
    const part = table ? file.slice(0, BEGINNING) : file;
    see(null);
    fail(null);
    read(true);
    const send = () => sendFile(`/v1/import/preview?${queryOf([['partial', String(part.size < file.size)], ...given])}`, part, () => {}, ended.signal).then((found) => {
      see({ ...found, perRow: part.size / Math.max(1, found.count) });
      set(/** @type {Sample} */ (found).columns.map((column) => column.type));
      // A file that makes no new table may still fit this one.
    }, (error) => ended.signal.aborted || table || fail(error)).finally(() => ended.signal.aborted || read(false));
    // An option that is being typed does not send the file with each letter.
    const timer = setTimeout(send, given.length ? 400 : 0);
    return () => {
      clearTimeout(timer);
      ended.abort();
    };
  }, [file, queryOf(given)]);
  useDrop(true, () => {
    if (!progress) open(dropped.file);
    dropped.file = null;
  });
  useEffect(() => {
    open(dropped.file);
    dropped.file = null;
    return () => stop.current?.abort();
  }, []);
  const path = tablePath(name || 'TABLE');
  const columns = sample?.columns ?? [];
  const create = JSON.stringify({ name, columns: columns.map((column, at) => `${column.name}:${types[at]}`) });
  const append = Boolean(table && sample?.numbered);
  const own = table ? [['append', String(append)]] : [...(sample?.numbered ? [['generate_ids', '']] : []), ...(sample?.map ?? []).map((pair) => ['map', pair])];
  const query = queryOf([['format', 'auto'], ['on_conflict', conflict], ['timeout', '60s'], ...given, ...own]);
  const chosen = columns.flatMap((column, at) => (types[at] === column.type ? [] : ['--type', `${column.name}:${types[at]}`]));
  const words = given.map(([option, value]) => `--${option.replace('_', '-')}${['ignore_extra', 'pad'].includes(option) ? '' : `=${value}`}`);
  const sent = curl('POST', `${path}/import?${query}`, { headers: { 'content-type': 'text/csv' } }) + ` --data-binary ${quote(`@${file?.name ?? 'FILE'}`)}`;
  const shell = {
    ddb: ddb('import', name || 'TABLE', file?.name ?? 'FILE', ...(table ? [] : ['--create', ...chosen]), ...(append ? ['--append'] : []), ...(conflict === 'error' ? [] : ['--on-conflict', conflict]), ...words),
    curl: table ? sent : `${curl('POST', '/v1/tables', { body: create })} && ${sent}`,
  };
  const isReady = file && !reading && (table || sample);
  /** @param {Event} event */
  const submit = async (event) => {
    event.preventDefault();
    if (!isReady) return;
    stop.current = new AbortController();
    const since = Date.now();
    fail(null);
    advance({ sent: 0, since });
    try {
      await clear();
      if (!table) {
        await write('POST', '/v1/tables', { body: create });
        made.current = name;
      }
      const told = await sendFile(`${path}/import?${query}`, file, (sent) => advance({ sent, since }), stop.current.signal);
      made.current = '';
      const back = told.rows ? undoOf(told.revision, table ? undefined : `Then the table ${name} is dropped.`) : undefined;
      const undo = table ? back : async (/** @type {string} */ subject) => {
        if (back && !(await back(subject))) return false;
        await dropEmpty(name);
        tell({ text: `Dropped the table ${name} again` });
        return true;
      };
      const skipped = told.skipped ? `, ${counted(told.skipped, 'row')} left as they were` : '';
      // The warnings about values that do not fit their declared types are among the remarks.
      const remarks = table?.sqlite_types ? { warnings: told.remarks } : { hint: told.remarks?.join('; ') };
      tell({ text: `Imported ${counted(told.rows, 'row')} into ${name}${skipped}`, commands: shell, ...remarks, undo });
      close();
      go(['tables', name]);
    } catch (error) {
      const told = error instanceof Failure ? error : new Failure({ code: 'stopped', message: 'Stopped', hint: table && 'The rows of whole batches that had arrived are in the table' });
      // A file becomes a table as a whole or not at all, so that it can be tried again.
      const begun = made.current;
      await clear().catch(() => {});
      if (begun && !made.current) Object.assign(told, { outcome: undefined, hint: [told.hint, `The table ${begun} was removed again, with its rows`].filter(Boolean).join('; ') });
      fail(told);
    }
    changes.set(changes.value + 1);
    advance(null);
  };
  return html`<${Dialog} title=${table ? `Import into ${table.name}` : 'A table from a file'} close=${close} wide>
    <form onSubmit=${submit}>
      <label class="file">${file ? html`<b>${file.name}</b> ${size(file.size)}` : html`Choose a file, or drop it on the page <small>CSV or JSON of any size</small>`}
        <input type="file" accept=".csv,.tsv,.txt,.json,.jsonl,.ndjson" onChange=${(/** @type {any} */ e) => open(e.target.files[0])} /></label>
      ${reading && html`<p role="status">Reading the file …</p>`}
      ${sample && !progress && html`
        ${!table && html`<label>Name of the table <input value=${name} autocomplete="off" spellcheck=${false} onInput=${(/** @type {any} */ e) => call(e.target.value)} /></label>`}
        <${Preview} sample=${sample} types=${types} set=${table ? null : set} />
        ${!table && html`<${Warnings} of=${sample.warnings} /><p class="soft">${sample.remarks.join('; ')}</p>`}`}
      ${table && isReady && !progress && !append && html`<label>A row that is there already <select value=${conflict} onChange=${(/** @type {any} */ e) => decide(e.target.value)}>
        <option value="error">ends the import</option><option value="skip">stays as it is</option><option value="replace">is replaced</option><option value="update">gets the columns of the file</option></select></label>`}
      ${file && !progress && html`<details><summary>How to read the file</summary><div class="options">${Object.entries(OPTIONS).map(([option, example]) => html`<label key=${option}>${option}
        <input value=${options[option] ?? ''} placeholder=${`such as ${example}`} autocomplete="off" spellcheck=${false} onInput=${(/** @type {any} */ e) => choose({ ...options, [option]: e.target.value })} /></label>`)}</div></details>`}
      ${progress && file && html`<${Bar} ...${progress} total=${file.size} perRow=${sample?.perRow ?? 100} />`}
      <${Failed} of=${wrong} />
      <footer>${sample && html`<${Copy} ...${shell} />`}
        ${progress ? html`<button type="button" onClick=${() => stop.current?.abort()}>Stop</button>` : html`<button type="button" onClick=${close}>Cancel</button>`}
        <button class="primary" disabled=${!isReady || !name || progress !== null}>Import</button></footer>
    </form>
  </${Dialog}>`;
}

/** The first rows of a file; the types can be chosen where `set` is there. @param {{sample: Sample, types: string[], set: ((types: string[]) => void) | null}} props */
function Preview({ sample, types, set }) {
  const setter = (/** @type {number} */ at) => (/** @type {string} */ type) => set?.(types.with(at, type));
  return html`<div class="scroll preview" tabindex="0" role="region" aria-label="The first rows"><table class="data">
    <thead><tr>${sample.columns.map(({ name }, at) => html`<th scope="col" key=${at} hidden=${!set && sample.numbered && !at}>${name}
      ${set && html`<${TypeSelect} label=${`Type of ${name}`} type=${types[at]} set=${setter(at)} /><${Precision} type=${types[at]} set=${setter(at)} />`}</th>`)}</tr></thead>
    <tbody>${sample.rows.map((row, at) => html`<tr key=${at}>${sample.columns.map(({ name }, column) => html`<td key=${name} hidden=${!set && sample.numbered && !column}>${Object.hasOwn(row, name) && row[name]}</td>`)}</tr>`)}</tbody>
  </table></div>`;
}

/** How far an import is. @param {Progress & {total: number, perRow: number}} props */
function Bar({ sent, since, total, perRow }) {
  const part = total ? sent / total : 1;
  const left = part > 0.01 ? ((Date.now() - since) * (1 - part)) / part : 0;
  return html`<div class="bar-of" role="status">
    <progress max="1" value=${part} aria-label="Progress of the import"></progress>
    <p>${part < 1 ? `about ${count(Math.round(sent / perRow))} rows sent${left ? `, ${span(left)} left` : ''}` : 'The last rows are being written.'}</p>
  </div>`;
}
