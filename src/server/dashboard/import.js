/**
 * Imports a file into a table: shows its first rows, then streams it from the disk, so that it is never in memory as a whole.
 */

import { credentials, Failure, failure, write } from './api.js';
import { curl, ddb, quote, tablePath } from './copy.js';
import { endOfValue, members } from './exact.js';
import { undoOf } from './history.js';
import { changes, Copy, count, counted, Dialog, Failed, size, span, tell } from './parts.js';
import { html, useEffect, useRef, useState } from './preact.js';
import { go } from './route.js';
import { dropEmpty, TYPES } from './schema.js';
import { dropped, useDrop } from './table.js';
import { distinct, plain } from './values.js';

/**
 * @typedef {import('./values.js').Table} Table
 *
 * @typedef {object} Sample The beginning of a file.
 * @property {'csv' | 'json'} kind
 * @property {string[]} names
 * @property {string[][]} rows as text
 * @property {string[]} types
 * @property {number} perRow the approximate bytes per row
 *
 * @typedef {{sent: number, since: number}} Progress
 */

/** How many bytes of a file are read for the preview. */
const BEGINNING = 65_536;

/** How other kinds of files begin, which only the command line reads. @type {[string, string][]} */
const OTHERS = [['PK', 'a workbook'], ['SQLite format 3', 'an SQLite file'], ['\u001f', 'packed'], ['(\ufffd/\ufffd', 'packed']];

/** Fields of CSV, line by line. @param {string} text @param {string} separator */
export function fields(text, separator) {
  const rows = [];
  let row = [''];
  let quoted = false;
  for (let at = 0; at < text.length; at++) {
    const sign = text[at];
    if (quoted && sign === '"' && text[at + 1] === '"') row[row.length - 1] += text[at++];
    else if (sign === '"' && (quoted || row[row.length - 1] === '')) quoted = !quoted;
    else if (quoted) row[row.length - 1] += sign;
    else if (sign === separator) row.push('');
    else if (sign === '\n') {
      rows.push(row);
      row = [''];
    } else if (sign !== '\r') row[row.length - 1] += sign;
  }
  if (row.length > 1 || row[0]) rows.push(row);
  return rows.filter((one) => one.some(Boolean));
}

/** The type that all these texts have. @param {string[]} texts */
export function typeOf(texts) {
  const known = texts.filter(Boolean);
  const all = (/** @type {RegExp} */ form) => known.length > 0 && known.every((text) => form.test(text));
  if (all(/^-?(0|[1-9]\d{0,17})$/)) return 'int';
  if (all(/^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/) && known.every((text) => text.replace(/\D/g, '').length < 16)) return 'float';
  if (all(/^(true|false)$/)) return 'bool';
  if (all(/^\d{4}-\d\d-\d\d$/)) return 'date';
  if (all(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/)) return 'timestamp';
  return 'text';
}

/** Only the letters and digits of a name: a node finds the column with the same ones. @param {string} text */
const folded = (text) => text.normalize('NFD').replace(/[^\p{Alphabetic}\p{N}]/gu, '').toLowerCase();

/** A name that a column or table may have, as `ddb import --create` makes it. @param {string} text */
export function nameOf(text) {
  if (folded(text) === 'id') return 'id';
  const plain = text.normalize('NFD').replace(/[\u0300-\u036f]/g, '').replace(/[^A-Za-z0-9]+/g, '_').replace(/^_+|_+$/g, '');
  const name = /^[A-Za-z]/.test(plain) ? plain : plain ? `c${plain}` : 'column';
  // Names have up to 63 characters, and a number may follow.
  return name.slice(0, 60);
}

/**
 * The columns of a new table for a file, and where the node would not find the column of a name by itself, all that differ.
 * A column without a name numbers the rows or is empty, and `row_id` is the id of the row.
 * @param {Sample} sample @param {string[]} types
 */
export function planOf({ names }, types) {
  const own = distinct(names.map(nameOf));
  const all = names.map((name, at) => ({ name, own: own[at], type: types[at] })).filter(({ name }) => name.trim());
  const columns = all.filter((column) => column.own !== 'row_id').map((column) => `${column.own}:${column.type}`);
  const known = all.every((column) => folded(column.name) === folded(column.own));
  return {
    columns: own.includes('id') || own.includes('row_id') ? columns : ['id:int', ...columns],
    map: known ? [] : all.filter((column) => column.name !== column.own).map((column) => `${column.name}=${column.own}`),
  };
}

/** Looks at the beginning of a file. @param {string} text @param {boolean} whole @returns {Sample} */
export function sampleOf(text, whole) {
  const begin = text.trimStart()[0];
  // The last line may be incomplete.
  const lines = whole ? text : text.slice(0, text.lastIndexOf('\n') + 1);
  if (begin === '{' || begin === '[') return jsonSample(text.trimStart(), lines.length);
  const first = lines.split('\n')[0];
  const separator = [',', ';', '\t', '|'].sort((a, b) => first.split(b).length - first.split(a).length)[0];
  const [names = [], ...rows] = fields(lines, separator);
  const types = names.map((_, at) => typeOf(rows.map((row) => row[at] ?? '')));
  return { kind: 'csv', names, rows, types, perRow: lines.length / Math.max(1, rows.length) };
}

/** @param {string} text @param {number} length @returns {Sample} */
function jsonSample(text, length) {
  /** @type {Map<string, string>[]} */
  const objects = [];
  try {
    for (let at = text.indexOf('{'); at >= 0;) {
      const end = endOfValue(text, at);
      objects.push(members(text.slice(at, end)));
      at = text.indexOf('{', end);
    }
  } catch {
    // The last object is incomplete.
  }
  const names = [...new Set(objects.flatMap((object) => [...object.keys()]))];
  const types = names.map((name) => {
    const values = objects.map((object) => object.get(name) ?? 'null').filter((raw) => raw !== 'null');
    if (values.some((raw) => raw[0] === '{' || raw[0] === '[')) return 'json';
    const texts = values.filter((raw) => raw[0] === '"').length;
    if (texts && texts < values.length) return 'any';
    const type = typeOf(values.map((raw) => plain(raw)));
    return texts && !['date', 'timestamp'].includes(type) ? 'text' : type;
  });
  const rows = objects.map((object) => names.map((name) => plain(object.get(name) ?? '""')));
  return { kind: 'json', names, rows, types, perRow: length / Math.max(1, objects.length) };
}

/**
 * Sends a file and reports the progress, which only XMLHttpRequest supports.
 * @param {string} url @param {File} file @param {string} type @param {(sent: number) => void} tell @param {AbortSignal} stop
 * @returns {Promise<any>}
 */
function sendFile(url, file, type, tell, stop) {
  return new Promise((done, failed) => {
    const request = new XMLHttpRequest();
    request.open('POST', url);
    for (const [name, value] of Object.entries({ ...credentials(), 'content-type': type })) request.setRequestHeader(name, value);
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
  const [other, refuse] = useState('');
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
  const open = async (chosen) => {
    if (!chosen) return;
    const text = (await chosen.slice(0, BEGINNING).text()).replace(/^\ufeff/, '');
    take(chosen);
    fail(null);
    if (!table) call(nameOf(chosen.name.replace(/\.\w+$/, '')));
    const kind = OTHERS.find(([begin]) => text.startsWith(begin));
    refuse(kind ? kind[1] : '');
    const sample = kind ? null : sampleOf(text, chosen.size <= BEGINNING);
    see(sample);
    // Row ids are numbers or texts.
    set((sample?.types ?? []).map((type, at) => (type !== 'int' && nameOf(sample?.names[at] ?? '') === 'id' ? 'text' : type)));
  };
  useDrop(true, () => {
    if (!progress) void open(dropped.file);
    dropped.file = null;
  });
  useEffect(() => {
    void open(dropped.file);
    dropped.file = null;
    return () => stop.current?.abort();
  }, []);
  const path = tablePath(name || 'TABLE');
  const plan = sample && !table ? planOf(sample, types) : { columns: [], map: [] };
  const create = JSON.stringify({ name, columns: plan.columns });
  const generate = sample && !sample.names.some((column) => ['id', 'row_id'].includes(nameOf(column).toLowerCase()));
  const maps = plan.map.map((pair) => `&map=${encodeURIComponent(pair)}`).join('');
  const query = `format=auto&on_conflict=${conflict}&timeout=60s${generate ? '&generate_ids=' : ''}${maps}`;
  const chosen = (sample?.names ?? []).flatMap((column, at) => (types[at] === sample?.types[at] ? [] : ['--type', `${nameOf(column)}:${types[at]}`]));
  const sent = curl('POST', `${path}/import?${query}`, { headers: { 'content-type': 'text/csv' } }) + ` --data-binary ${quote(`@${file?.name ?? 'FILE'}`)}`;
  const shell = {
    ddb: ddb('import', name || 'TABLE', file?.name ?? 'FILE', ...(table ? [] : ['--create', ...chosen]), ...(conflict === 'error' ? [] : ['--on-conflict', conflict])),
    curl: table ? sent : `${curl('POST', '/v1/tables', { body: create })} && ${sent}`,
  };
  /** @param {Event} event */
  const submit = async (event) => {
    event.preventDefault();
    if (!file || !sample) return;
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
      const type = sample.kind === 'csv' ? 'text/csv' : 'application/x-ndjson';
      const told = await sendFile(`${path}/import?${query}`, file, type, (sent) => advance({ sent, since }), stop.current.signal);
      made.current = '';
      const back = told.rows ? undoOf(told.revision) : undefined;
      const undo = table ? back : async () => {
        await back?.();
        await dropEmpty(name);
        tell({ text: `Dropped the table ${name} again` });
      };
      const skipped = told.skipped ? `, ${counted(told.skipped, 'row')} left as they were` : '';
      tell({ text: `Imported ${counted(told.rows, 'row')} into ${name}${skipped}`, commands: shell, hint: (told.remarks ?? []).join('; '), undo });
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
      ${other && html`<p class="note">This file is ${other}, which the command line reads: <code>${shell.ddb}</code></p>`}
      ${sample && !progress && html`
        ${!table && html`<label>Name of the table <input value=${name} autocomplete="off" spellcheck=${false} onInput=${(/** @type {any} */ e) => call(e.target.value)} /></label>`}
        <${Preview} sample=${sample} types=${types} set=${table ? null : set} />
        ${table && html`<label>A row that is there already <select value=${conflict} onChange=${(/** @type {any} */ e) => decide(e.target.value)}>
          <option value="error">ends the import</option><option value="skip">stays as it is</option><option value="replace">is replaced</option></select></label>`}`}
      ${progress && file && sample && html`<${Bar} ...${progress} total=${file.size} perRow=${sample.perRow} />`}
      <${Failed} of=${wrong} />
      <footer>${sample && html`<${Copy} ...${shell} />`}
        ${progress ? html`<button type="button" onClick=${() => stop.current?.abort()}>Stop</button>` : html`<button type="button" onClick=${close}>Cancel</button>`}
        <button class="primary" disabled=${!sample || !name || progress !== null}>Import</button></footer>
    </form>
  </${Dialog}>`;
}

/** The first rows of a file; the types can be chosen where `set` is there. @param {{sample: Sample, types: string[], set: ((types: string[]) => void) | null}} props */
function Preview({ sample, types, set }) {
  return html`<div class="scroll preview" tabindex="0" role="region" aria-label="The first rows"><table class="data">
    <thead><tr>${sample.names.map((name, at) => html`<th scope="col" key=${at}>${name}
      ${set && html`<select aria-label=${`Type of ${name}`} value=${types[at]} onChange=${(/** @type {any} */ e) => set(types.map((type, other) => (other === at ? e.target.value : type)))}>
        ${TYPES.map((type) => html`<option key=${type} value=${type}>${type}</option>`)}</select>`}</th>`)}</tr></thead>
    <tbody>${sample.rows.slice(0, 8).map((row, at) => html`<tr key=${at}>${sample.names.map((_, column) => html`<td key=${column}>${row[column] ?? ''}</td>`)}</tr>`)}</tbody>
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
