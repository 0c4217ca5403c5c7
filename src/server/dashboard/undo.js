/**
 * The commands in the history of the database, and their undo.
 *
 * An undo names a revision, and the node works out what that reverts. Every undo begins with a dry run, which the user
 * confirms, whether it comes from a message or from the list.
 */

import { Failure, read, Signal, token, useSignal, write, writeKey } from './api.js';
import { both } from './copy.js';
import { attempt, changes, Confirm, Copy, count, counted, Failed, News, Stale, tell, useLoad, useSteady, Warnings } from './parts.js';
import { html, useRef, useState } from './preact.js';
import { link, Title } from './route.js';
import { Local } from './values.js';

/**
 * @typedef {object} Report The answer of `POST /v1/undo`.
 * @property {number} rows
 * @property {number} revision
 * @property {number} [schema_changes]
 * @property {string[]} [tables] those that come back
 * @property {{time: string, by?: string, tables: Record<string, number>, rows: string[]}} [preview]
 * @property {string[]} [warnings]
 *
 * @typedef {object} Question An undo that waits for its confirmation.
 * @property {number | string} revision
 * @property {string} subject the command, as the user knows it
 * @property {string} [note] what the page does afterwards
 * @property {Report} planned
 * @property {(isDone: boolean) => void} end
 *
 * @typedef {{revision: number, time: string, by?: string, op: string, rows: number, tables?: string[]}} Command
 */

const asked = new Signal(/** @type {Question | null} */ (null));
token.followers.add(() => asked.value?.end(false));

/** @param {number | string} revision @param {boolean} isDryRun */
const bodyOf = (revision, isDryRun) => `{"revision":${revision},"schema":true${isDryRun ? ',"dry_run":true' : ''}}`;

/** @param {number | string} revision @param {boolean} isDryRun @param {string} [key] @returns {Promise<Report>} */
const send = (revision, isDryRun, key) => write('POST', '/v1/undo', { body: bodyOf(revision, isDryRun), key, within: 600_000 });

/** Whether an undo reverts nothing. Its `revision` is then that of another command. @param {Report} report */
const isEmpty = (report) => !report.rows && !report.tables && report.schema_changes === undefined;

/** @param {Report} report */
function describe({ rows, schema_changes: schemaChanges, tables }) {
  if (tables) return `${tables.join(', ')} with ${counted(rows, 'row')}`;
  if (schemaChanges === undefined) return counted(rows, 'row');
  return counted(schemaChanges, 'schema change') + (rows ? ` and ${counted(rows, 'row')}` : '');
}

/**
 * The undo of the whole command that wrote a revision. It resolves to false if the user declines.
 * @param {number | string} revision
 * @param {string} [note] a sentence for the question
 * @returns {(subject: string) => Promise<boolean>}
 */
export function undoOf(revision, note) {
  return async (subject) => {
    const planned = await send(revision, true);
    if (isEmpty(planned)) {
      throw new Failure({ code: 'bad_request', message: `revision ${revision} has nothing that an undo can revert`, hint: planned.warnings?.join('; ') });
    }
    // A dry run that ends late must not change an open question.
    if (asked.value) return false;
    const isDone = await new Promise((end) => asked.set({ revision, subject, note, planned, end }));
    asked.set(null);
    return isDone;
  };
}

/** Whether an undo can revert changes of a table's columns and indexes. @param {import('./types.js').Table} table */
export const hasSchemaUndo = ({ exact, shards = [] }) => Boolean(exact) && shards.length <= 1;

/** The question of the undo that is waiting, if any. */
export function ConfirmUndo() {
  const question = useSignal(asked);
  return question && html`<${Preview} ...${question} />`;
}

/** @param {Question} props */
function Preview({ revision, subject, note, planned, end }) {
  const key = useRef(writeKey());
  const commands = both(['undo', String(revision), '--yes'], 'POST', '/v1/undo', { body: bodyOf(revision, false) });
  const act = async () => {
    const done = await send(revision, false, key.current).catch((error) => {
      // An undo with an unknown outcome is repeated with its idempotency key, and takes effect once.
      if (error.outcome !== 'unknown') key.current = writeKey();
      throw error;
    });
    const text = `${done.tables ? 'Brought back' : 'Reverted'} ${describe(done)}`;
    tell({ text, hint: `(undo of revision ${revision})`, warnings: done.warnings, commands, undo: done.tables || isEmpty(done) ? undefined : undoOf(done.revision) });
    changes.set(changes.value + 1);
    end(true);
  };
  const { preview, rows } = planned;
  const lines = preview?.rows ?? [];
  const isOfRows = !planned.tables && planned.schema_changes === undefined;
  const tables = isOfRows ? Object.keys(preview?.tables ?? {}) : [];
  return html`<${Confirm} title=${`Undo revision ${revision}`} action="Undo it" commands=${commands} close=${() => end(false)} act=${act}>
    <p class="subject">${subject}</p>
    ${preview && html`<p class="soft">Written at ${preview.time}<${Local} time=${preview.time} />${preview.by && ` by ${preview.by}`}</p>`}
    <p>This ${planned.tables ? 'brings back' : 'reverts'} ${describe(planned)}${tables.length > 0 && ` of ${tables.join(', ')}`}.${note && ` ${note}`}</p>
    ${lines.length > 0 && html`<ul class="deeds">${lines.map((line, at) => html`<li key=${at}>${line}</li>`)}
      ${isOfRows && rows > lines.length && html`<li>and ${count(rows - lines.length)} more</li>`}</ul>`}
    <${Warnings} of=${planned.warnings} />
  </${Confirm}>`;
}

/** The words of `ddb history` for changes of a table itself. @type {Record<string, string>} */
const OF_TABLE = { create: 'created the table', alter: 'altered the table', drop: 'dropped the table', rename: 'renamed the table', replace: 'replaced all rows' };

/** And for changes of rows. @type {Record<string, string>} */
const OF_ROWS = { insert: 'inserted', update: 'updated', delete: 'deleted', expire: 'expired' };

/** What a command did. @param {Command} command */
const summary = ({ op, rows }) => OF_TABLE[op] ?? (rows ? `${OF_ROWS[op] ?? 'changed'} ${counted(rows, 'row')}` : 'changed the schema');

const PATH = '/v1/history/commands';

/** The latest commands, or those before `cursor`, whoever ran them. @param {{cursor: string}} props */
export function HistoryPage({ cursor }) {
  const { value, failure } = useLoad(async (signal) => {
    /** @type {{commands: Command[], cursor: string | null, complete: boolean}} */
    const list = JSON.parse((await read(PATH, { query: [['limit', '100'], ['cursor', cursor]], signal })).text);
    return list;
  }, [cursor], 5_000);
  /** @param {Command} command */
  const keyOf = ({ revision, by }) => `${revision} ${by}`;
  const steady = useSteady(value?.commands, keyOf);
  const commands = steady.shown;
  const [busy, work] = useState(false);
  /** @param {Command} command */
  const undo = async (command) => {
    work(true);
    await attempt(() => undoOf(command.revision)(`${command.tables?.join(', ')}: ${summary(command)}`));
    work(false);
  };
  const hasUsers = commands.some((command) => command.by);
  // The list that is shown may end earlier than the one that was loaded last.
  const older = value?.cursor && commands.length > 0 && link(['history'], [['cursor', String(commands[commands.length - 1].revision)]]);
  return html`
    <header class="head"><${Title} of="History" /><span class="soft">the commands on all tables, the newest first</span>
      <span class="tools"><${Copy} ...${both(['history', '--all'], 'GET', PATH)} /></span></header>
    <${Stale} />
    <${Failed} of=${failure} />
    <div class="above"><${News} ...${steady} /></div>
    ${value && !commands.length && html`<div class="empty"><h2>No commands</h2><p>The history has no change that you may see.</p></div>`}
    ${commands.length > 0 && html`<div class="scroll" tabindex="0" role="region" aria-label="Commands"><table class="data">
      <thead><tr><th scope="col" class="number">revision</th><th scope="col">time</th>${hasUsers && html`<th scope="col">user</th>`}<th scope="col">tables</th><th scope="col">what</th><th><span class="hidden">undo</span></th></tr></thead>
      <tbody>${commands.map((command) => html`<tr key=${keyOf(command)}>
        <td class="number">${command.revision}</td><td>${command.time}<${Local} time=${command.time} /></td>${hasUsers && html`<td>${command.by}</td>`}
        <td title=${command.tables?.join(', ')}>${command.tables?.join(', ')}</td><td class="rest">${summary(command)}</td>
        <td class="act always"><button type="button" aria-label=${`Undo revision ${command.revision}`} aria-disabled=${busy} onClick=${() => busy || undo(command)}>Undo</button></td>
      </tr>`)}</tbody>
    </table></div>`}
    <footer class="pages">${value && !value.cursor && !value.complete && html`<span>The history reaches no further back.</span>`}
      <span class="right">${cursor && html`<a class="button" href=${link(['history'])}>Newest</a>`}${older && html`<a class="button" href=${older}>Older</a>`}</span></footer>`;
}
