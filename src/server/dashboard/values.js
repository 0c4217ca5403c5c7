/**
 * Displaying, entering and sending values. A value is always kept as its JSON text, so that none of its digits changes.
 */

import { items, members } from './exact.js';
import { Failure } from './api.js';
import { size } from './parts.js';
import { html } from './preact.js';
import { link } from './route.js';

/**
 * @typedef {import('./exact.js').Raw} Raw
 * @typedef {import('./types.js').Column} Column
 * @typedef {import('./types.js').ForeignKey} ForeignKey
 * @typedef {import('./types.js').Index} Index
 * @typedef {import('./types.js').Table} Table
 *
 * @typedef {object} Row
 * @property {Raw} id
 * @property {Map<string, Raw>} data
 * @property {string} revision
 *
 * @typedef {{raw: Raw} | {text: string}} Cell What is sent: a JSON value, or text that is made to fit the column's type.
 */

/** Parses a table's description, and keeps the digits of its defaults. @param {string} text @returns {Table} */
export function tableOf(text) {
  const columns = items(members(text).get('columns') ?? '[]').map((raw) => ({ ...JSON.parse(raw), default: members(raw).get('default') }));
  /** @type {Table} */
  const table = JSON.parse(text);
  for (const column of columns) column.generated = table.generated?.find(({ name }) => name === column.name)?.sql;
  return { ...table, columns };
}

/** Links to the parent rows that a column of a row refers to. @param {Table} table @param {Row} row @param {string} column */
export function parentLinks(table, row, column) {
  const isId = (/** @type {string} */ name) => name === 'id' || name === 'row_id';
  return (table.foreign_keys ?? []).flatMap(({ columns, table: parent, references, ordinary_id }) => {
    const raws = columns.map((name) => (name === idName(table) ? row.id : row.data.get(name) ?? 'null'));
    if (!columns.includes(column) || raws.includes('null') || references.length !== raws.length) return [];
    const values = raws.map((raw) => plain(raw));
    // Only a filter converts 1.00 or 007 to the parent's type.
    const byId = values.length === 1 && isId(references[0]) && !ordinary_id && (/^-?[1-9]\d*$/.test(values[0]) || Number.isNaN(Number(values[0])));
    const href = byId ? link(['tables', parent, values[0]]) : link(['tables', parent], references.map((name, at) => ['filter', `${quoteName(name)}=${values[at]}`]));
    return [{ href, label: `${parent} ${values.join(', ')}` }];
  });
}

/** A row object of an answer. @param {Raw} raw @returns {Row} */
export function rowOf(raw) {
  const told = members(raw);
  return { id: told.get('row_id') ?? 'null', data: members(told.get('data') ?? '{}'), revision: told.get('revision') ?? '0' };
}

/** A page of rows. @param {string} text */
export function pageOf(text) {
  const told = members(text);
  return { rows: items(told.get('rows') ?? '[]').map(rowOf), cursor: JSON.parse(told.get('cursor') ?? 'null'), count: Number(told.get('count')) };
}

/** Text as it is, everything else as JSON: what people read and type. @param {Raw} raw @param {string} [type] */
export function plain(raw, type) {
  return raw[0] === '"' && type !== 'json' ? JSON.parse(raw) : raw;
}

/** Whether a value may be a blob. @param {Raw} raw */
export const isBase64 = (raw) => raw.length % 4 === 2 && /^"[A-Za-z0-9+/]*=*"$/.test(raw);

/** The name of a table's row id. @param {Table} table */
export function idName(table) {
  if (table.columns.some((column) => column.name === 'row_id')) return 'rowid';
  return !table.exact && !table.ordinary_id && table.columns.some((column) => column.name === 'id') ? 'id' : 'row_id';
}

/** The names of the columns that identify a row for people: its primary key, or else its row id. @param {Table} table */
export function keyNames(table) {
  const key = table.primary_key ?? [];
  return key.length && key.every((name) => table.columns.some((column) => column.name === name)) ? key : [idName(table)];
}

/** Whether the primary key is something other than the row id. @param {Table} table */
export const hasOwnKey = (table) => keyNames(table).some((name) => name !== idName(table));

/** Whether the primary key takes the place of the row id, as in an exact table. @param {Table} table */
export const isNamedByKey = (table) => Boolean(table.exact) && hasOwnKey(table);

/** Whether a column of an existing row is generated, or names the row. @param {Table} table @param {Column} column */
export function isReadOnly(table, { name, generated }) {
  return Boolean(generated) || (isNamedByKey(table) ? keyNames(table) : [idName(table)]).includes(name);
}

/** A row's key as text, or its row id if the key is unknown. @param {Table | undefined} table @param {Raw} id @param {Map<string, Raw> | null} [data] */
export function keyText(table, id, data) {
  const key = table ? keyNames(table).map((name) => (name === idName(table) ? id : data?.get(name) ?? 'null')) : [id];
  return (key.includes('null') ? [id] : key).map((raw) => plain(raw) || '""').join(', ');
}

/** All columns with the row id, the key first. @param {Table} table @returns {Column[]} */
export function orderedColumns(table) {
  const all = idName(table) === 'id' || isNamedByKey(table) ? table.columns : [...table.columns, { name: idName(table), type: table.exact ? 'int' : 'text' }];
  return [...new Set([...keyNames(table).flatMap((name) => all.filter((column) => column.name === name)), ...all])];
}

/** The columns other than the row id, the key first. @param {Table} table */
export function valueColumns(table) {
  return orderedColumns(table).filter((column) => column.name !== idName(table));
}

/** A column's type, with the declared one if that differs, and what it holds: `variant (DATE), date`. @param {Column} column */
export function typeText({ type, declared_type, description }) {
  const text = declared_type && declared_type.toLowerCase() !== type ? `${type} (${declared_type})` : type;
  return description ? `${text}, ${description}` : text;
}

/** A column's name for a filter, an order, a list or an assignment: in double quotes if it could be misread. @param {string} name */
export function quoteName(name) {
  return /[=.!<>~^*,"]|^[-\s]|[-+:@\s]$/.test(name) ? `"${name.replaceAll('"', '""')}"` : name;
}

/** The names in a list such as `a,"b,c"`. @param {string} list */
export function splitNames(list) {
  return [...list.matchAll(/"((?:[^"]|"")*)"(?=,|$)|[^,]+/g)].map(([word, quoted]) => quoted?.replaceAll('""', '"') ?? word);
}

/** Names of which each stands once, as `ddb sql -o json` makes them: id, id_2. @param {string[]} names */
export function distinct(names) {
  const taken = new Set(names);
  return names.map((name, at) => {
    let own = name;
    for (let number = 2; names.indexOf(name) < at && taken.has(own); number++) own = `${name}_${number}`;
    taken.add(own);
    return own;
  });
}

/** Whether values of a column stand at the right. @param {string} [type] */
export function isNumber(type) {
  return type === 'int' || type === 'float' || Boolean(type?.startsWith('decimal'));
}

/**
 * The JSON for the input in a column; null means no value.
 * @param {Column} column
 * @param {string | null} word
 * @param {Raw} [before] the value that it replaces
 * @returns {Cell}
 */
export function typed(column, word, before = '""') {
  if (word === null) return { raw: 'null' };
  if (column.type === 'json') {
    if (!isJson(word)) throw new Failure({ code: 'bad_json', message: `${column.name}: this is not JSON`, hint: 'a text needs double quotes: "like this"' });
    return { raw: word };
  }
  // In the list of a vector, a space parts two numbers.
  if (column.type === 'bytes') return { text: word.includes('[') ? word : word.replace(/\s/g, '') };
  // A number in a column without a type remains a number.
  const kept = column.type === 'any' && before[0] !== '"' && before !== 'null' && word[0] !== '"' && isJson(word);
  return kept ? { raw: word } : { text: word };
}

/** A text as a field holds it, which has only one kind of line end. @param {string | null | undefined} text */
export function inField(text) {
  return (text ?? '').replace(/\r\n?/g, '\n');
}

/** The text of a field with the line ends of the value that it replaces. @param {string} text @param {string | null} [before] */
export function withEnds(text, before) {
  const ends = (before ?? '').match(/\r\n?|\n/g) ?? [];
  const lines = text.split('\n');
  const same = ends.length === lines.length - 1;
  return lines.reduce((all, line, at) => all + ((same ? ends[at - 1] : ends[0]) ?? '\n') + line);
}

/** @param {string} text */
function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** The body of a request that writes these cells. @param {Map<string, Cell>} cells */
export function bodyOf(cells) {
  const all = [...cells];
  const exact = all.flatMap(([name, cell]) => ('raw' in cell ? [`${JSON.stringify(name)}:${cell.raw}`] : []));
  const text = all.flatMap(([name, cell]) => ('text' in cell ? [`${JSON.stringify(name)}:${JSON.stringify(cell.text)}`] : []));
  return `{"data":{${exact.join()}},"text":{${text.join()}}}`;
}

/** The most characters of a value that a cell shows. */
const SHOWN = 300;

/** The characters that a shortened text keeps before its first match. */
const LEAD = 12;

const WORD = /[\p{L}\p{N}\p{M}]+/gu;

/** A word in lower case, without accents. @param {string} word */
const fold = (word) => word.normalize('NFD').replace(/[\u0300-\u036f]/g, '').toLowerCase();

/** Whether a search for words looks at a column. @param {Table} table @param {Column} column */
export function isSearched(table, column) {
  if (table.fts5) {
    const declared = table.fts5.replace(/"[^"]*"|'[^']*'|`[^`]*`|\[[^\]]*\]/g, '_').split(',').filter((part) => !part.includes('='));
    return table.columns.some(({ name }, at) => name === column.name && !/\S\s+unindexed\s*$/i.test(declared[at]));
  }
  return ['text', 'any'].includes(column.type) && !(isNamedByKey(table) ? keyNames(table) : [idName(table)]).includes(column.name);
}

/** A text with the words of a search marked. A long one begins shortly before its first match. @param {string} text @param {string} match */
function highlight(text, match) {
  const sought = [...match.matchAll(WORD)].map(({ 0: word, index }) => ({ word: fold(word), isPrefix: /^"?\*/.test(match.slice(index + word.length)) }));
  const parts = [];
  let [start, done] = [0, 0];
  for (const { 0: found, index } of text.matchAll(WORD)) {
    if (parts.length && index >= start + SHOWN) break;
    const folded = fold(found);
    if (!sought.some(({ word, isPrefix }) => (isPrefix ? folded.startsWith(word) : folded === word))) continue;
    if (!parts.length && index > 3 * LEAD) start = done = index - [...text.slice(index - 2 * LEAD, index)].slice(-LEAD).join('').length;
    parts.push(visible(text.slice(done, index)), html`<mark>${found.slice(0, start + SHOWN - index)}</mark>`);
    done = index + found.length;
  }
  return [start > 0 && '…', ...parts, visible(text.slice(done, start + SHOWN)), text.length > start + SHOWN && '…'];
}

/**
 * A value on one line, with the words of `match` marked.
 * @param {{raw?: Raw, type?: string, match?: string}} props
 */
export function Value({ raw = 'null', type, match }) {
  if (raw === 'null') return html`<i class="none">null</i>`;
  if (raw === '""' && type !== 'json') return html`<i class="none" title="an empty text">""</i>`;
  const text = plain(raw, type);
  if (type === 'bytes' && isBase64(raw)) {
    const length = Math.floor(text.replace(/=+$/, '').length * 3 / 4);
    return html`<span class="code">${text.slice(0, 12)}${text.length > 12 && '…'}</span> <small>${length === 1 ? '1 byte' : size(length)}</small>`;
  }
  const short = text.length > SHOWN ? `${text.slice(0, SHOWN)}…` : text;
  if (type === 'timestamp') return html`${short}<${Local} time=${text} />`;
  return html`<span class=${raw[0] === '{' || raw[0] === '[' || type === 'json' ? 'code' : ''}>${match ? highlight(text, match) : visible(short)}</span>`;
}

/** Line ends and other signs that nobody sees, as signs. @param {string} text */
function visible(text) {
  // eslint-disable-next-line no-control-regex
  return text.replace(/\r?\n/g, ' ↵ ').replace(/[\u0000-\u001f\u007f]/g, (sign) => String.fromCharCode(0x2400 + (sign === '\u007f' ? 0x21 : sign.charCodeAt(0))));
}

/** The same moment on the reader's clock, where that reads differently. @param {{time: string}} props */
export function Local({ time }) {
  const at = new Date(time);
  if (Number.isNaN(at.getTime())) return null;
  const two = (/** @type {number} */ n) => String(n).padStart(2, '0');
  const day = `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())}`;
  const clock = `${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}`;
  if (time.startsWith(`${day}T${clock}`) || time.startsWith(`${day} ${clock}`)) return null;
  return html` <span class="local" title="local time">${time.startsWith(day) ? clock : `${day} ${clock}`}</span>`;
}
