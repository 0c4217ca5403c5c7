/**
 * The undo of a migration, which shows the preview of `ddb undo` and asks first.
 */

import { Signal, skills, useSignal, write } from './api.js';
import { both } from './copy.js';
import { Confirm, counted, tell, Warnings } from './parts.js';
import { html } from './preact.js';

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

/** What takes back a change of the schema, if the node can. It returns false if the user declines. @param {number | string} revision */
export function undoOfMigration(revision) {
  if (!skills.value.history) return undefined;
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
