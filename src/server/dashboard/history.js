/**
 * All versions of a row, each of which can be restored, and undoing whole commands and migrations.
 */

import { refuseBlobs } from './change.js';
import { Failure, read, Signal, useSignal, write } from './api.js';
import { both, idWord, rowPath } from './copy.js';
import { items, members } from './exact.js';
import { Difference } from './live.js';
import { attempt, changes, Confirm, Copy, counted, Failed, tell, useLoad, Warnings } from './parts.js';
import { html, useState } from './preact.js';
import { Local, plain, valueColumns } from './values.js';

/**
 * @typedef {import('./exact.js').Raw} Raw
 * @typedef {import('./values.js').Table} Table
 * @typedef {{revision: string, time: string, op: string, data: Map<string, Raw> | null}} Version
 */

/** What takes back the whole command that wrote a revision. @param {number | string} revision */
export function undoOf(revision) {
  const body = `{"revision":${revision}}`;
  return async () => {
    const told = await write('POST', '/v1/undo', { body, within: 600_000 });
    const commands = both(['undo', String(revision), '--yes'], 'POST', '/v1/undo', { body });
    const warnings = ['', ...told.warnings ?? []].join('; ');
    if (told.tables) {
      tell({ text: `Brought back ${told.tables.join(', ')} with ${counted(told.rows, 'row')}${warnings}`, commands });
      changes.set(changes.value + 1);
      return;
    }
    tell({ text: `Took back the change of ${counted(told.rows, 'row')}${warnings}`, commands, undo: told.rows ? undoOf(told.revision) : undefined });
  };
}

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

/**
 * @typedef {object} Report the answer of `POST /v1/undo`
 * @property {number} rows
 * @property {number} revision
 * @property {number} [schema_changes]
 * @property {string[]} [tables]
 * @property {{rows: string[]}} [preview]
 * @property {string[]} [warnings]
 */

/** The undo that waits for its confirmation. */
const asked = new Signal(/** @type {{revision: number | string, planned: Report, end: (isDone: boolean) => void} | null} */ (null));

/** @param {number | string} revision @param {boolean} isDryRun */
const bodyOf = (revision, isDryRun) => `{"revision":${revision},"schema":true${isDryRun ? ',"dry_run":true' : ''}}`;

/** @param {number | string} revision @param {boolean} isDryRun @returns {Promise<Report>} */
const send = (revision, isDryRun) => write('POST', '/v1/undo', { body: bodyOf(revision, isDryRun), within: 600_000 });

/** @param {Report} report */
function describe({ rows, schema_changes: changes, tables }) {
  if (tables) return `the drop of ${tables.join(', ')} with ${counted(rows, 'row')}`;
  return [changes !== undefined && counted(changes, 'schema change'), counted(rows, 'row')].filter(Boolean).join(' and ');
}

/** What takes back a change of the schema. It returns false if the user declines. @param {number | string} revision */
export function undoOfMigration(revision) {
  return async () => {
    const planned = await send(revision, true);
    const isDone = await new Promise((end) => asked.set({ revision, planned, end }));
    asked.set(null);
    return isDone;
  };
}

export function ConfirmUndo() {
  const question = useSignal(asked);
  if (!question) return null;
  const { revision, planned, end } = question;
  const commands = both(['undo', String(revision), '--yes'], 'POST', '/v1/undo', { body: bodyOf(revision, false) });
  const act = async () => {
    const done = await send(revision, false);
    const undo = done.schema_changes === undefined ? undefined : undoOfMigration(done.revision);
    tell({ text: `Reverted ${describe(done)}`, warnings: done.warnings, commands, undo });
    end(true);
  };
  return html`<${Confirm} title=${`Undo revision ${revision}`} action="Undo it" commands=${commands} close=${() => end(false)} act=${act}>
    <p>This reverts ${describe(planned)}.</p>
    <ul>${planned.preview?.rows.map((line) => html`<li key=${line}>${line}</li>`)}</ul>
    <${Warnings} of=${planned.warnings} />
  </${Confirm}>`;
}
