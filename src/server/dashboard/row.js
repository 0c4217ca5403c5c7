/**
 * One row in full: its page, the form for a new row, and the resolution of conflicts.
 */

import { Failure, read, useSignal, writeKey } from './api.js';
import { go, link, Title } from './route.js';
import { confirmValues, insert, insertCommands, question, refuseBlobs, remove, removeCommands, rowNow, typedColumns, update, updateCommands } from './change.js';
import { both, idWord, rowPath } from './copy.js';
import { members } from './exact.js';
import { History, versionsOf } from './history.js';
import { attempt, changes, complain, Confirm, Copy, Dialog, Failed, Stale, useLoad, Warnings } from './parts.js';
import { html, useEffect, useRef, useState } from './preact.js';
import { hasOwnKey, idName, inField, isNamedByKey, isReadOnly, keyText, Local, orderedColumns, parentLinks, plain, typed, typeText, Value, valueColumns, withEnds } from './values.js';

/**
 * @typedef {import('./values.js').Row} Row
 * @typedef {import('./values.js').Column} Column
 * @typedef {import('./values.js').Table} Table
 * @typedef {import('./values.js').Cell} Cell
 * @typedef {string | null | undefined} Word What stands in a field: null for no value, undefined for what is left out.
 */

/** What a field takes, by the type of its column. @type {Record<string, string>} */
const LIKE = {
  any: 'text, or a number', int: '42', float: '0.5', bool: 'true or false', date: '2001-02-03', timestamp: '2001-02-03T04:05:06Z', json: '{"a":1}',
  decimal: '12.5', bytes: 'base64', variant: 'text, or a number',
};

/**
 * An input for the value of a column, which can also be null.
 * @param {{column: Column, word: Word, was?: string | null, readOnly?: boolean, set: (word: Word) => void, children?: unknown}} props `was`: the value that is stored
 */
function Field({ column, word, was, readOnly, set, children }) {
  const none = word === null || word === undefined;
  const preset = column.default_sql ?? (column.default && plain(column.default, column.type));
  const fallback = column.auto ? 'the next number' : preset !== undefined ? `default: ${preset}` : column.not_null ? 'needs a value' : 'null';
  const shown = word === undefined ? fallback : word === null ? 'null' : LIKE[column.type.split('(')[0]] ?? 'empty text';
  const lines = none ? 1 : Math.min(12, word.split('\n').length + Math.floor(word.length / 90));
  const about = [typeText(column), column.not_null && 'not null', column.unique && 'unique', column.generated && 'generated'].filter(Boolean).join(', ');
  const id = `field-${encodeURIComponent(column.name)}`;
  return html`<div class=${`field ${was !== undefined && was !== word ? 'changed' : ''}`}>
    <label for=${id}>${column.name} <small>${about}</small></label>
    <textarea id=${id} rows=${lines} class=${{ json: 'code', bytes: 'code bytes' }[column.type]} placeholder=${shown} spellcheck=${false} readOnly=${readOnly}
      value=${inField(word)} onInput=${(/** @type {any} */ e) => set(withEnds(e.target.value, was))}></textarea>
    ${!column.not_null && !readOnly && html`<button type="button" class="plain" aria-pressed=${word === null} aria-label=${`${column.name} is null`}
      onClick=${() => set(word === null ? '' : null)}>null</button>`}
    ${column.type === 'timestamp' && !none && html`<small><${Local} time=${word} /></small>`}
    ${children}
  </div>`;
}

/**
 * What somebody else was quicker to change: `mine` was to be written, or the row to be deleted if it is null.
 * @typedef {{mine: Map<string, Cell> | null, theirs: Row | null}} Clash
 */

/**
 * Both versions of a row that was changed by someone else in the meantime.
 * @param {Clash & {table: Table, seen: Row, keep: () => void, overwrite: () => void, close: () => void}} props
 */
export function Conflict({ table, seen, mine, theirs, keep, overwrite, close }) {
  const changed = [...seen.data].filter(([name, raw]) => theirs && raw !== theirs.data.get(name));
  const cells = mine ?? new Map(changed.map(([name, raw]) => [name, /** @type {Cell} */ ({ raw })]));
  const type = (/** @type {string} */ name) => table.columns.find((column) => column.name === name)?.type;
  return html`<${Dialog} title="Somebody was quicker" close=${close}>
    <p>The row was ${theirs ? 'changed' : 'deleted'} after you had read it. ${mine ? 'Nothing of yours has been written yet.' : 'It has not been deleted yet.'}</p>
    ${cells.size > 0 && html`<div class="scroll" tabindex="0" role="region" aria-label="Both versions"><table class="data">
      <thead><tr><th scope="col">column</th><th scope="col">${mine ? 'yours' : 'as you saw it'}</th><th scope="col">there now</th></tr></thead>
      <tbody>${[...cells].map(([name, cell]) => html`<tr key=${name}>
        <th scope="row">${name}</th>
        <td class="whole">${type(name) === 'bytes' ? html`<${Value} raw=${'text' in cell ? JSON.stringify(cell.text) : cell.raw} type="bytes" />` : 'text' in cell ? cell.text : cell.raw.length > 200 ? plain(cell.raw, type(name)) : html`<${Value} raw=${cell.raw} type=${type(name)} />`}</td>
        <td>${theirs ? html`<${Value} raw=${theirs.data.get(name)} type=${type(name)} />` : 'deleted'}</td>
      </tr>`)}</tbody>
    </table></div>`}
    <footer>
      <button type="button" onClick=${keep}>${theirs ? 'Keep theirs' : 'Discard mine'}</button>
      ${theirs && html`<button type="button" class=${mine ? 'primary' : 'danger'} onClick=${overwrite}>${mine ? 'Write mine' : 'Delete it'}</button>`}
    </footer>
  </${Dialog}>`;
}

/** Asks whether to store values that a dry run has warned about. */
export function ConfirmValues() {
  const asked = useSignal(question);
  return asked && html`<${Confirm} title="Store this anyway?" action="Store anyway" close=${() => asked.answer(false)} act=${async () => asked.answer(true)}>
    <${Warnings} of=${asked.warnings} />
    <p>Nothing has been written yet. An application may fail to read a value that does not fit its column.</p>
  </${Confirm}>`;
}

/** Whether a change failed as the row was no longer what had been seen. @param {unknown} error */
export function isConflict(error) {
  return error instanceof Failure && (error.code === 'revision_mismatch' || error.code === 'row_not_found');
}

/**
 * The form for a new row.
 * @param {{table: Table, close: () => void, done: () => void}} props
 */
export function NewRow({ table, close, done }) {
  const kind = orderedColumns(table).find((column) => column.name === idName(table))?.type ?? 'text';
  const [id, setId] = useState('');
  const rawId = id === '' ? null : JSON.stringify(id);
  const [words, set] = useState(/** @type {Map<string, Word>} */ (new Map()));
  const [failure, fail] = useState(/** @type {unknown} */ (null));
  const [key, renew] = useState(writeKey);
  const columns = valueColumns(table).filter((column) => !column.generated);
  const cells = () => new Map(columns.flatMap((column) => {
    const word = words.get(column.name);
    return word === undefined ? [] : [/** @type {[string, Cell]} */ ([column.name, typed(column, word)])];
  }));
  /** @param {Event} event */
  const submit = async (event) => {
    event.preventDefault();
    fail(null);
    try {
      if (!await confirmValues(table, 'insert', rawId, cells(), key)) return;
      await insert(table.name, rawId, cells(), key);
      done();
    } catch (error) {
      // A write that was certainly not applied can be sent again with a new idempotency key.
      if (!(error instanceof Failure && error.outcome === 'unknown')) renew(writeKey());
      fail(error);
    }
  };
  let commands = null;
  try {
    commands = insertCommands(table.name, rawId, cells());
  } catch {
    // The input is not valid JSON yet.
  }
  const idField = html`<div class="field"><label for="row-id">${idName(table)} <small>${kind}</small></label>
    <input id="row-id" placeholder=${kind === 'int' ? 'the next number' : 'a new UUID'} value=${id} autocomplete="off" spellcheck=${false} onInput=${(/** @type {any} */ e) => setId(e.target.value)} /></div>`;
  return html`<${Dialog} title=${`New row in ${table.name}`} close=${close}>
    <form onSubmit=${submit}>
      <div class="fields">
        ${!hasOwnKey(table) && idField}
        ${columns.map((column) => html`<${Field} key=${column.name} column=${column} word=${words.get(column.name)}
          set=${(/** @type {Word} */ word) => set(new Map(words).set(column.name, word === '' && (column.auto || column.default_sql || isReadOnly(table, column)) ? undefined : word))} />`)}
        ${hasOwnKey(table) && !isNamedByKey(table) && idField}
      </div>
      <${Failed} of=${failure} />
      <footer>${commands && html`<${Copy} ...${commands} />`}
        <button type="button" onClick=${close}>Cancel</button><button class="primary">Add row</button></footer>
    </form>
  </${Dialog}>`;
}

/**
 * The page of one row.
 * @param {{table: Table, id: string}} props the id as text
 */
export function RowPage({ table, id }) {
  const raw = JSON.stringify(id);
  const loaded = useLoad((signal) => rowNow(table.name, raw, signal), [table.name, id], 5_000);
  // The key of a deleted row is in its last version.
  const needsHistory = loaded.value === null && hasOwnKey(table);
  const last = useLoad(async (signal) => {
    if (!needsHistory) return null;
    const { text } = await read(`${rowPath(table.name, raw)}/history`, { query: [['limit', '2']], signal });
    return versionsOf(members(text).get('versions')).find((version) => version.data);
  }, [needsHistory]);
  const name = loaded.value === undefined && hasOwnKey(table) ? 'Row' : keyText(table, raw, (loaded.value ?? last.value)?.data);
  return html`<${Title} of=${name} /><${RowForm} table=${table} raw=${raw} name=${name} loaded=${loaded} />`;
}

/**
 * The fields and the history of a row.
 * @param {{table: Table, raw: string, name: string, loaded: {value?: Row | null, failure?: unknown, again: () => void}}} props `raw`: the row id as JSON
 */
function RowForm({ table, raw, name, loaded }) {
  const [seen, see] = useState(/** @type {Row | null} */ (null));
  const [words, set] = useState(/** @type {Map<string, Word>} */ (new Map()));
  const [conflict, clash] = useState(/** @type {Clash | null} */ (null));
  const key = useRef({ word: '', name: '' });
  const row = loaded.value;
  const dirty = words.size > 0;
  // The data being edited stays as it was read; newer data is shown later.
  useEffect(() => {
    if (row !== undefined && !dirty) see(row);
  }, [row, dirty]);
  /** @param {Map<string, Cell>} cells */
  const revive = (cells) => attempt(async () => {
    await insert(table.name, raw, cells);
    changes.set(changes.value + 1);
  });
  if (loaded.failure) return html`<${Failed} of=${loaded.failure} />`;
  if (!seen) {
    if (row === null) return html`<p class="soft">${name === plain(raw) ? `There is no row ${name} in` : `Row ${name} was deleted from`} <a href=${link(['tables', table.name])}>${table.name}</a>.</p><${History} table=${table} id=${raw} row=${null} restore=${revive} />`;
    return null;
  }
  const columns = valueColumns(table);
  /** @param {Column} column */
  const before = (column) => {
    const value = seen.data.get(column.name) ?? 'null';
    return value === 'null' ? null : plain(value, column.type);
  };
  const cells = () => new Map(columns.filter((column) => words.has(column.name)).map((column) =>
    [column.name, typed(column, words.get(column.name) ?? null, seen.data.get(column.name))]));
  /** @param {Row} from @param {Map<string, Cell>} mine */
  const save = async (from, mine) => {
    // A write with an unknown outcome is repeated with its idempotency key, and takes effect once.
    const word = JSON.stringify([from.revision, ...mine]);
    if (key.current.word !== word) key.current = { word, name: writeKey() };
    try {
      await refuseBlobs(table, from, typedColumns(mine));
      if (!await confirmValues(table, 'update', from.id, mine, key.current.name)) return;
      see(await update(table.name, from, mine, key.current.name));
      settle(mine);
      loaded.again();
    } catch (error) {
      if (isConflict(error)) clash({ mine, theirs: await rowNow(table.name, raw) });
      else complain(error);
      if (error instanceof Failure && error.outcome === 'unknown') return;
    }
    key.current.word = '';
  };
  /** @param {Row} from */
  const erase = async (from) => {
    try {
      await remove(table.name, from);
      go(['tables', table.name]);
    } catch (error) {
      const theirs = isConflict(error) && (await rowNow(table.name, raw));
      if (!theirs) throw error;
      clash({ mine: null, theirs });
    }
  };
  /** Ends the editing of some cells; what was typed into other fields stays. @param {Map<string, Cell> | null} done */
  const settle = (done) => {
    const left = new Map([...words].filter(([name]) => !done?.has(name)));
    set(left);
    return left.size === 0;
  };
  /** @param {Column} column @param {Word} word */
  const edit = (column, word) => {
    const next = new Map(words);
    if (word === before(column)) next.delete(column.name);
    else next.set(column.name, word);
    set(next);
  };
  let commands = both(['get', table.name, ...idWord(seen.id)], 'GET', rowPath(table.name, seen.id));
  try {
    if (dirty) commands = updateCommands(table.name, seen, cells());
  } catch {
    // The input is not valid JSON yet.
  }
  /** @param {string} column */
  const parents = (column) => parentLinks(table, seen, column).map(({ href, label }) => html`<small class="parent"> → <a href=${href}>${label}</a></small>`);
  const newer = row !== undefined && row?.revision !== seen.revision && dirty;
  return html`<section class="row"><${Stale} />
    <p class="soft">revision ${seen.revision}${hasOwnKey(table) && !isNamedByKey(table) && ` · ${idName(table)} ${plain(raw)}`}${parents(idName(table))}${newer && html` · <b>changed meanwhile</b>; both versions are shown before anything is written`}</p>
    <form class="fields" onSubmit=${(/** @type {Event} */ event) => { event.preventDefault(); void attempt(() => save(seen, cells())); }}>
      ${columns.map((column) => html`<${Field} key=${column.name} column=${column} was=${before(column)} readOnly=${isReadOnly(table, column)}
        word=${words.has(column.name) ? words.get(column.name) : before(column)} set=${(/** @type {Word} */ word) => edit(column, word ?? null)}>${parents(column.name)}</${Field}>`)}
      <footer>
        <button class="primary" disabled=${!dirty}>Save</button>
        <button type="button" disabled=${!dirty} onClick=${() => set(new Map())}>Discard</button>
        <${Copy} ...${commands} />
        <button type="button" class="plain bad" title=${removeCommands(table.name, seen).ddb} onClick=${() => attempt(() => erase(seen))}>Delete row</button>
      </footer>
    </form>
    <${History} table=${table} id=${raw} row=${seen} restore=${(/** @type {Map<string, Cell>} */ old) => attempt(() => save(seen, old))} />
    ${conflict && html`<${Conflict} table=${table} seen=${seen} ...${conflict} close=${() => clash(null)}
      keep=${() => { clash(null); if (settle(conflict.mine)) see(conflict.theirs); loaded.again(); }}
      overwrite=${() => { const { mine, theirs } = conflict; clash(null); if (theirs) void attempt(() => (mine ? save(theirs, mine) : erase(theirs))); }} />`}
  </section>`;
}
