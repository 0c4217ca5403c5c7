/**
 * All versions of a row, each of which can be restored.
 */

import { refuseBlobs } from './change.js';
import { Failure, read } from './api.js';
import { both, idWord, rowPath } from './copy.js';
import { items, members } from './exact.js';
import { Difference } from './live.js';
import { attempt, Copy, Failed, useLoad } from './parts.js';
import { html, useState } from './preact.js';
import { Local, plain, valueColumns } from './values.js';

/**
 * @typedef {import('./exact.js').Raw} Raw
 * @typedef {import('./values.js').Table} Table
 * @typedef {{revision: string, time: string, op: string, data: Map<string, Raw> | null}} Version
 */

/** @param {Raw} [list] @returns {Version[]} */
export function versionsOf(list = '[]') {
  return items(list).map((raw) => {
    const told = members(raw);
    const data = told.get('data') ?? 'null';
    return { revision: told.get('revision') ?? '0', time: plain(told.get('time') ?? '""'), op: plain(told.get('op') ?? '""'), data: data === 'null' ? null : members(data) };
  });
}

/** The number of versions that are shown at first. */
const FIRST = 100;

/**
 * @param {{table: Table, id: Raw, row: import('./values.js').Row | null, restore: (cells: Map<string, {raw: Raw}>) => void}} props
 *   `row`: as it is shown, or null if it is deleted
 */
export function History({ table, id, row, restore }) {
  const path = `${rowPath(table.name, id)}/history`;
  const revision = row?.revision;
  const [most, more] = useState(FIRST);
  const { value: past, failure } = useLoad(async (signal) => {
    /** @type {Version[]} */
    const versions = [];
    for (let cursor = /** @type {string | undefined} */ (undefined); ;) {
      /** @type {Array<[string, string | undefined]>} */
      const query = [['limit', String(Math.min(1_000, most - versions.length))], ['cursor', cursor]];
      const told = members((await read(path, { query, signal })).text);
      versions.push(...versionsOf(told.get('versions')));
      cursor = JSON.parse(told.get('cursor') ?? 'null') ?? undefined;
      if (!cursor || versions.length >= most) return { versions, older: Boolean(cursor), complete: told.get('complete') === 'true' };
    }
  }, [path, revision, most]);
  const names = valueColumns(table).filter((column) => !column.generated).map((column) => column.name);
  /** The cells in which a version differs from the row as it is shown. @param {Version} version */
  const cellsOf = (version) => new Map(names.flatMap((name) => {
    const raw = version.data?.get(name);
    return raw === undefined || raw === row?.data.get(name) ? [] : [/** @type {[string, {raw: Raw}]} */ ([name, { raw }])];
  }));
  /** @param {Version} version */
  const putBack = (version) => attempt(async () => {
    const cells = cellsOf(version);
    await refuseBlobs(table, { id, data: version.data ?? new Map() }, [...cells.keys()], version.revision);
    restore(cells);
  });
  // A row from a dump has no versions until it changes.
  if (!past && row && failure instanceof Failure && failure.status === 404) return html`<p class="soft">The history has no version of this row.</p>`;
  if (!past) return html`<${Failed} of=${failure} />`;
  const value = past.versions;
  return html`<section aria-labelledby="history">
    <header class="head"><h2 id="history">History</h2><span class="tools"><${Copy} ...${both(['history', table.name, ...idWord(id)], 'GET', path)} /></span></header>
    <div class="scroll" tabindex="0" role="region" aria-label="Versions"><table class="data">
      <thead><tr><th scope="col" class="number">revision</th><th scope="col">time</th><th scope="col">what</th><th scope="col">changed</th><th><span class="hidden">put back</span></th></tr></thead>
      <tbody>${value.map((version, at) => html`<tr key=${version.revision}>
        <td class="number">${version.revision}</td><td>${version.time}<${Local} time=${version.time} /></td><td>${version.op}</td>
        <td class="wrap"><${Difference} op=${version.op} before=${value[at + 1]?.data ?? null} after=${version.data} schema=${table} table="" id="" why="" /></td>
        <td class="act always">${version.data && (!row || cellsOf(version).size > 0) && html`<button type="button" onClick=${() => putBack(version)}>Put back</button>`}</td>
      </tr>`)}</tbody>
    </table></div>
    ${past.older ? html`<footer class="pages"><button type="button" onClick=${() => more(most + 1_000)}>Older versions</button></footer>`
      : !past.complete && html`<p class="soft">The history reaches no further back.</p>`}
  </section>`;
}
