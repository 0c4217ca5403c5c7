/**
 * Blobs in variant columns. JSON shows them as base64, which would be written back as text.
 */

import { Failure, read } from './api.js';
import { idName } from './values.js';

/** @param {import('./values.js').Table} table */
export const variants = (table) => table.columns.filter((column) => column.type === 'variant').map((column) => column.name);

/** @param {string} name */
const quoted = (name) => `"${name.replaceAll('"', '""')}"`;

/**
 * Fails if one of these columns of a row is such a blob.
 * @param {import('./values.js').Table} table
 * @param {Omit<import('./values.js').Row, 'revision'>} row
 * @param {string[]} names
 * @param {string} [at] the revision of an older version
 */
export async function refuseBlobs(table, row, names, at) {
  const suspects = variants(table).filter((name) => names.includes(name) && /^"[A-Za-z0-9+/]*=*"$/.test(row.data.get(name) ?? ''));
  if (!suspects.length) return;
  const query = `SELECT ${suspects.map((name) => `typeof(${quoted(name)})`).join()} FROM ${quoted(table.name)} WHERE ${idName(table)} = ?`;
  const { text } = await read('/v1/sql', { query: [['query', query], ['params', `[${row.id}]`], ['at', at]] });
  const blob = suspects[JSON.parse(text).rows[0]?.indexOf('blob')];
  if (blob) throw new Failure({ code: 'type_mismatch', message: `${blob} is a blob, which would become text`, hint: at ? 'use ddb undo, or SQL' : 'change it with SQL' });
}

/** The columns whose values were typed in. @param {Map<string, import('./values.js').Cell>} cells */
export const typedColumns = (cells) => [...cells].filter(([, cell]) => 'text' in cell).map(([name]) => name);
