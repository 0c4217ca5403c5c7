/**
 * Changes single rows. Each change is sent with the revision that the user saw, and can be undone.
 */

import { Failure, look, read, send, Signal, token, write, writeKey } from './api.js';
import { both, cellWords, idWord, rowPath, tablePath } from './copy.js';
import { members } from './exact.js';
import { count, counted, tell } from './parts.js';
import { undoOf } from './undo.js';
import { bodyOf, idName, isBase64, isNamedByKey, keyNames, keyText, rowOf } from './values.js';

/**
 * @typedef {import('./values.js').Row} Row
 * @typedef {import('./values.js').Cell} Cell
 * @typedef {import('./exact.js').Raw} Raw
 */

/** The row that was changed last on this page, so that a table shows it immediately. */
export const latest = new Signal(/** @type {{table: string, row: Row} | null} */ (null));

/** A row as it is now, or null. @param {string} table @param {Raw} id @param {AbortSignal} [signal] @returns {Promise<Row | null>} */
export async function rowNow(table, id, signal) {
  try {
    return rowOf((await read(rowPath(table, id), { signal })).text);
  } catch (error) {
    if (error instanceof Failure && error.code === 'row_not_found') return null;
    throw error;
  }
}

/** The commands of an update. @param {string} table @param {Row} row @param {Map<string, Cell>} cells */
export function updateCommands(table, row, cells) {
  return both(
    ['update', table, '--if-revision', row.revision, ...idWord(row.id), ...cellWords(cells)],
    'PATCH', rowPath(table, row.id), { body: bodyOf(cells), headers: { 'if-match': `"${row.revision}"` } },
  );
}

/**
 * Writes cells of a row, unless it was changed in the meantime.
 * @param {string} table
 * @param {Row} row as it was seen
 * @param {Map<string, Cell>} cells
 * @param {string} [key] the name of this write, where it may have been sent before
 * @returns {Promise<Row>} the row as it is then
 */
export async function update(table, row, cells, key) {
  const headers = { 'if-match': `"${row.revision}"` };
  const { revision } = await write('PATCH', rowPath(table, row.id), { body: bodyOf(cells), headers, key });
  const now = (await rowNow(table, row.id)) ?? row;
  const text = await describeWrite('update', `${[...cells.keys()].join(', ')} of ${await rowName(table, now)}`, { table, rows: 1, revision });
  latest.set({ table, row: now });
  tell({
    text,
    commands: updateCommands(table, row, cells),
    undo: undoOf(revision),
  });
  return now;
}

/** The commands of an insert; without an id, the cluster makes one. @param {string} table @param {Raw | null} id @param {Map<string, Cell>} cells */
export function insertCommands(table, id, cells) {
  if (id === null) return both(['insert', table, '--generate-id', ...cellWords(cells)], 'POST', `${tablePath(table)}/rows`, { body: bodyOf(cells) });
  return both(
    ['insert', table, ...idWord(id), ...cellWords(cells)],
    'PUT', rowPath(table, id), { body: bodyOf(cells), headers: { 'if-none-match': '*' } },
  );
}

/**
 * Adds a row, unless its id exists.
 * @param {string} table
 * @param {Raw | null} id null for one that the cluster makes
 * @param {Map<string, Cell>} cells
 * @param {string} [key]
 */
export async function insert(table, id, cells, key = writeKey()) {
  const [body, headers] = [bodyOf(cells), { 'idempotency-key': key }];
  const answer = id === null ? await send('POST', `${tablePath(table)}/rows`, { body, headers })
    : await send('PUT', rowPath(table, id), { body, headers: { ...headers, 'if-none-match': '*' } });
  const written = members(await answer.text());
  const own = id ?? written.get('row_id') ?? 'null';
  void look();
  const now = await rowNow(table, own);
  tell({
    text: `Added ${await rowName(table, now ?? { id: own, data: new Map() })}`,
    commands: insertCommands(table, id, cells),
    undo: undoOf(written.get('revision') ?? '0'),
  });
}

/** The commands of a deletion. @param {string} table @param {Row} row */
export function removeCommands(table, row) {
  const headers = { 'if-match': `"${row.revision}"` };
  return both(['delete', table, ...idWord(row.id)], 'DELETE', rowPath(table, row.id), { headers });
}

/** Deletes a row, if nobody has changed it. @param {string} table @param {Row} row @returns {Promise<void>} */
export async function remove(table, row) {
  const { revision } = await write('DELETE', rowPath(table, row.id), { headers: { 'if-match': `"${row.revision}"` } });
  tell({
    text: await describeWrite('delete', await rowName(table, row), { table, rows: 1, revision }),
    commands: removeCommands(table, row),
    undo: undoOf(revision),
  });
}

/**
 * @typedef {import('./values.js').Table} Table
 * @typedef {{revision: number, op: string, rows: number}} Command
 */

/** The singular of a table's name if that is a regular plural, otherwise the name. @param {string} table */
function singular(table) {
  return /([^aeiosuw]|[^hiosxz]e)s$/.test(table) ? table.slice(0, -1) : table;
}

/** "20 orders", or "20 rows of stock". @param {number} rows @param {string} table */
function rowsOf(rows, table) {
  if (singular(table) === table) return `${counted(rows, 'row')} of ${table}`;
  return `${count(rows)} ${rows === 1 ? singular(table) : table}`;
}

/** The name of a row, by its primary key if it has one. @param {string} table @param {Omit<import('./values.js').Row, 'revision'>} row */
async function rowName(table, row) {
  /** @type {Table | undefined} */
  const schema = await read(tablePath(table), { headers: { prefer: 'return=minimal' } }).then(({ text }) => JSON.parse(text), () => undefined);
  return `${singular(table)} ${keyText(schema, row.id, row.data)}`;
}

/** The last command up to a revision that changed a table. @param {string} table @param {number} revision @param {number} [since] @returns {Promise<Command | undefined>} */
async function lastCommand(table, revision, since) {
  const { text } = await read(`${tablePath(table)}/history`, { query: [['limit', '1'], ['cursor', String(revision + 1)], ['since', since?.toString()]] });
  return JSON.parse(text).commands[0];
}

/** The tables that the actions of foreign keys can reach from a table. @param {string} table */
async function dependentTables(table) {
  /** @type {Table[]} */
  const tables = JSON.parse((await read('/v1/tables')).text).tables;
  /** @param {string} parent */
  const children = (parent) => tables.filter((child) => child.foreign_keys?.some((key) => key.table === parent && /cascade|set-/.test(key.on_delete + key.on_update)));
  const reached = new Set(children(table));
  for (const parent of reached) for (const child of children(parent.name)) reached.add(child);
  return [...reached].map((child) => child.name);
}

/**
 * What foreign keys added to a write, by table.
 * @param {string} table @param {number} rows the number that the write itself named @param {number} revision
 * @returns {Promise<Array<{op: string, text: string}>>}
 */
async function cascades(table, rows, revision) {
  const dependents = rows ? await dependentTables(table) : [];
  const own = dependents.length > 0 && await lastCommand(table, revision);
  if (!own) return [];
  const effects = await Promise.all(dependents.map(async (name) => {
    // Within the table itself, anything but deletions alone means that references were changed.
    if (name === table) return own.rows > rows ? [{ op: own.op === 'delete' ? 'delete' : 'update', text: counted(own.rows - rows, 'more row') }] : [];
    const command = await lastCommand(name, own.revision, own.revision - 1);
    return command?.revision === own.revision ? [{ op: command.op, text: rowsOf(command.rows, name) }] : [];
  }));
  return effects.flat();
}

/**
 * The message for a write: "Deleted customer 2 and 20 orders; changed 1 note".
 * @param {'delete' | 'update'} op @param {string} subject @param {{table: string, rows: number, revision: number}} write
 */
export async function describeWrite(op, subject, { table, rows, revision }) {
  const effects = [{ op, text: subject }, ...await cascades(table, rows, revision).catch(() => [])];
  const clauses = [['delete', 'deleted'], ['update', 'changed'], ['change', 'changed or deleted']].flatMap(([kind, verb]) => {
    const texts = effects.filter((effect) => effect.op === kind).map((effect) => effect.text);
    return texts.length ? [`${verb} ${new Intl.ListFormat('en-GB').format(texts)}`] : [];
  });
  return clauses.join('; ').replace(/^./, (first) => first.toUpperCase());
}

/** The columns that can hold both texts and blobs. @param {Table} table */
export const variants = (table) => table.columns.filter((column) => table.exact || column.type === 'variant').map((column) => column.name);

/** @param {string} name */
const quoted = (name) => `"${name.replaceAll('"', '""')}"`;

/** @param {Table} table @param {string} name */
const holdsBytes = (table, name) => table.columns.some((column) => column.name === name && column.type === 'bytes');

/** The SQL condition for a row, and its parameters. @param {Table} table @param {Omit<Row, 'revision'>} row @returns {[string, Raw[]]} */
function rowCondition(table, row) {
  const rowid = table.exact && /^"rowid:(-?\d+)"$/.exec(row.id)?.[1];
  if (rowid || !isNamedByKey(table)) return [`${idName(table)} = ?`, [rowid || row.id]];
  const hex = (/** @type {Raw} */ raw) => `"${[...window.atob(JSON.parse(raw))].map((byte) => byte.charCodeAt(0).toString(16).padStart(2, '0')).join('')}"`;
  const terms = keyNames(table).map((name) => {
    const raw = row.data.get(name) ?? 'null';
    return holdsBytes(table, name) ? [`${quoted(name)} = unhex(?)`, hex(raw)] : [`${quoted(name)} = ?`, raw];
  });
  return [terms.map(([term]) => term).join(' AND '), terms.map(([, value]) => value)];
}

/**
 * Fails if one of these columns of a row is a blob that would be written back as text, or the reverse. JSON shows both alike.
 * @param {import('./values.js').Table} table
 * @param {Omit<import('./values.js').Row, 'revision'>} row
 * @param {string[]} names
 * @param {string} [at] the revision of an older version
 */
export async function refuseBlobs(table, row, names, at) {
  const suspects = variants(table).filter((name) => names.includes(name) && isBase64(row.data.get(name) ?? ''));
  if (!suspects.length) return;
  const [condition, params] = rowCondition(table, row);
  const query = `SELECT ${suspects.map((name) => `typeof(${quoted(name)})`).join()} FROM ${quoted(table.name)} WHERE ${condition}`;
  const { text } = await read('/v1/sql', { query: [['query', query], ['params', `[${params}]`], ['at', at]] });
  const [types] = JSON.parse(text).rows;
  const misfit = suspects.find((name, index) => types?.[index] === (holdsBytes(table, name) ? 'text' : 'blob'));
  if (!misfit) return;
  const message = holdsBytes(table, misfit) ? `${misfit} is text, which would become a blob` : `${misfit} is a blob, which would become text`;
  throw new Failure({ code: 'type_mismatch', message, hint: at ? 'use ddb undo, or SQL' : 'change it with SQL' });
}

/** The columns whose values were typed in. @param {Map<string, import('./values.js').Cell>} cells */
export const typedColumns = (cells) => [...cells].filter(([, cell]) => 'text' in cell).map(([name]) => name);

/** The open question about values that do not fit their declared types. */
export const question = new Signal(/** @type {{warnings: string[], answer: (store: boolean) => void} | null} */ (null));
token.followers.add(() => question.value?.answer(false));

/** The idempotency keys of confirmed writes, which are retried without another dry run. @type {Set<string>} */
const confirmed = new Set();

/**
 * Whether to go on with a write. In a table with SQLite's types, and for a vector, the user is asked if a dry run has warnings.
 * @param {Table} table @param {'insert' | 'update'} op
 * @param {Raw | null} id null for one that the cluster makes
 * @param {Map<string, Cell>} cells
 * @param {string} key the idempotency key of the write
 */
export async function confirmValues(table, op, id, cells, key) {
  const mayMisfit = typedColumns(cells).some((name) => table.sqlite_types || holdsBytes(table, name));
  if (!mayMisfit || confirmed.has(key)) return true;
  const body = `{"operations":[{"${op}":{"table":${JSON.stringify(table.name)},"row_id":${id ?? '""'},${bodyOf(cells).slice(1)}}]}`;
  const { warnings = [] } = await write('POST', '/v1/transactions', { query: [['dry_run', 'true'], ['key', id === null ? 'true' : undefined]], body }).catch((error) => {
    // The write itself reports a refusal, or finds the conflict behind it.
    if (error.status >= 400 && error.status < 429) return {};
    throw Object.assign(error, { outcome: 'not_applied' });
  });
  if (warnings.length) {
    if (question.value) return false;
    const store = await new Promise((answer) => question.set({ warnings, answer }));
    question.set(null);
    if (!store) return false;
  }
  confirmed.add(key);
  return true;
}
