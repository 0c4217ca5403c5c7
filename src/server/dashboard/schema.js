/**
 * The columns and indexes of a table with their changes, and the form for a new table.
 */

import { Failure, read, write } from './api.js';
import { go, link } from './route.js';
import { both, identifier, isPlainName, tablePath } from './copy.js';
import { attempt, changes, Confirm, Copy, count, counted, Dialog, Failed, Stale, tell } from './parts.js';
import { html, useState } from './preact.js';
import { hasSchemaUndo, undoOf } from './undo.js';
import { idName, pageOf } from './values.js';

/**
 * @typedef {import('./values.js').Table} Table
 * @typedef {import('./values.js').Column} Column
 * @typedef {import('./copy.js').Commands} Commands
 * @typedef {{name: string, type: string, more: string}} Draft A column as it is being declared.
 */

const TYPES = ['any', 'text', 'int', 'float', 'decimal', 'decimal(p,s)', 'bool', 'date', 'timestamp', 'json', 'bytes', 'variant'];

/** @typedef {{label?: string, type: string, set: (type: string) => void}} TypeProps */

/** Chooses a type; `Precision` then edits the numbers of `decimal(p,s)`. @param {TypeProps} props */
export function TypeSelect({ label, type, set }) {
  /** @param {{target: HTMLSelectElement}} event */
  const choose = ({ target }) => {
    set(target.value.replace('p,s', '15,2'));
    target.value = type;
  };
  return html`<select aria-label=${label} value=${type} onChange=${choose}>${[...new Set([...TYPES, type])].map((name) => html`<option key=${name} value=${name}>${name}</option>`)}</select>`;
}

/** The precision and scale of a decimal type; nothing for other types. @param {TypeProps} props */
export function Precision({ type, set }) {
  const numbers = /^decimal\((.*),(.*)\)$/.exec(type)?.slice(1);
  return numbers && html`<span class="precision">${['digits', 'places'].map((label, at) => html`<label class="check">${label}
    <input type="number" required min=${1 - at} max=${at ? 8 : undefined} value=${numbers[at]} onInput=${(/** @type {any} */ e) => set(`decimal(${numbers.with(at, e.target.value)})`)} /></label>`)}</span>`;
}

/** Runs a statement, for what only SQL can declare. @param {string} query */
async function execute(query) {
  await write('POST', '/v1/sql', { body: JSON.stringify({ query, write: true }), within: 600_000 });
}

/** A column as the command line declares it. @param {Draft} draft */
export function declared({ name, type, more }) {
  return [name, ...(type === 'any' ? [] : [type]), ...(more ? [more] : [])].join(':');
}

/** A column as it was declared. @param {Column} column */
function facts(column) {
  const preset = column.default_sql ?? column.default;
  return [column.not_null && 'not null', column.unique && 'unique', column.auto && 'auto', column.nocase && 'nocase', preset && `default ${preset}`,
    column.generated && `generated as (${column.generated})`].filter(Boolean).join(', ');
}

/** @param {{drafts: Draft[], set: (drafts: Draft[]) => void}} props */
export function Drafts({ drafts, set }) {
  /** @param {number} at @param {Partial<Draft>} change */
  const edit = (at, change) => set(drafts.map((draft, other) => (other === at ? { ...draft, ...change } : draft)));
  return html`<div class="drafts">
    ${drafts.map((draft, at) => html`<fieldset key=${at}>
      <legend class="hidden">Column ${at + 1}</legend>
      <input aria-label="Name" placeholder="name" value=${draft.name} autocomplete="off" spellcheck=${false} onInput=${(/** @type {any} */ e) => edit(at, { name: e.target.value })} />
      <${TypeSelect} label="Type" type=${draft.type} set=${(/** @type {string} */ type) => edit(at, { type })} />
      <input aria-label="Constraints" placeholder="not-null:unique:default=A" value=${draft.more} autocomplete="off" spellcheck=${false} onInput=${(/** @type {any} */ e) => edit(at, { more: e.target.value })} />
      <button type="button" class="plain" aria-label=${`Remove column ${at + 1}`} disabled=${drafts.length === 1} onClick=${() => set(drafts.filter((_, other) => other !== at))}>✕</button>
      <${Precision} type=${draft.type} set=${(/** @type {string} */ type) => edit(at, { type })} />
    </fieldset>`)}
    <button type="button" data-repeatable onClick=${() => set([...drafts, { name: '', type: 'text', more: '' }])}>Add a column</button>
  </div>`;
}

/** Takes back the creation of a table, unless it has rows by now. @param {string} name */
export async function dropEmpty(name) {
  const { rows } = JSON.parse((await read(tablePath(name))).text);
  if (rows) throw new Failure({ code: 'condition_failed', message: `the table ${name} has ${counted(rows, 'row')} by now`, hint: 'Its page can drop it with them.' });
  await write('DELETE', tablePath(name));
  if (location.hash.startsWith(link(['tables', name]))) go(['tables']);
}

/** The form for a new table. @param {{close: () => void}} props */
export function NewTable({ close }) {
  const [name, call] = useState('');
  const [drafts, set] = useState(/** @type {Draft[]} */ ([{ name: 'id', type: 'int', more: '' }, { name: 'name', type: 'text', more: '' }]));
  const [failure, fail] = useState(/** @type {unknown} */ (null));
  const columns = drafts.filter((draft) => draft.name).map(declared);
  const body = JSON.stringify({ name, columns });
  const commands = both(['table', 'create', name || 'NAME', ...columns], 'POST', '/v1/tables', { body });
  /** @param {Event} event */
  const submit = async (event) => {
    event.preventDefault();
    try {
      await write('POST', '/v1/tables', { body });
      tell({ text: `Created the table ${name}`, commands, undo: () => dropEmpty(name) });
      close();
      go(['tables', name]);
    } catch (error) {
      fail(error);
    }
  };
  return html`<${Dialog} title="New table" close=${close} wide>
    <form onSubmit=${submit}>
      <label>Name <input value=${name} autocomplete="off" spellcheck=${false} onInput=${(/** @type {any} */ e) => call(e.target.value)} /></label>
      <h3>Columns</h3>
      <p class="soft">The column id, if there is one, is the id of the row.</p>
      <${Drafts} drafts=${drafts} set=${set} />
      <${Failed} of=${failure} />
      <footer><${Copy} ...${commands} /><button type="button" onClick=${close}>Cancel</button><button class="primary">Create table</button></footer>
    </form>
  </${Dialog}>`;
}

/** Drops a table, whose name must be typed. @param {{table: Table, close: () => void}} props */
export function DropTable({ table, close }) {
  const commands = both(['table', 'drop', table.name], 'DELETE', tablePath(table.name));
  const act = async () => {
    const dropped = await write('DELETE', tablePath(table.name));
    tell({ text: `Dropped the table ${table.name}`, commands, undo: dropped.undoable ? undoOf(dropped.revision) : undefined });
    changes.set(changes.value + 1);
    go(['tables']);
  };
  return html`<${Confirm} title=${`Drop ${table.name}`} action="Drop table" name=${table.name} commands=${commands} close=${close} act=${act}>
    <p>The table goes with its ${count(table.rows)} rows and its indexes. Undo can bring it back while the history lasts, unless it is hashed or an upgrade is unfinished.</p>
  </${Confirm}>`;
}

/**
 * One change of a table, said and offered to be copied. Where the history cannot revert it, Undo makes the inverse change.
 * @param {Table} table @param {string} text @param {Commands} commands @param {() => Promise<{revision: number}>} work
 * @param {() => Promise<unknown>} [inverse] @param {boolean} [isSetting] whether no history reverts it
 */
async function change(table, text, commands, work, inverse, isSetting = false) {
  const { revision } = await work();
  tell({ text: `${table.name}: ${text}`, commands, undo: hasSchemaUndo(table) && !isSetting ? undoOf(revision) : inverse });
  changes.set(changes.value + 1);
}

/** @param {{table: Table}} props */
export function Schema({ table }) {
  const [drafts, set] = useState(/** @type {Draft[] | null} */ (null));
  const [asked, ask] = useState(/** @type {{title: string, action: string, text: string, input?: unknown, act: () => Promise<void>, commands: Commands} | null} */ (null));
  const path = tablePath(table.name);
  /** @param {string} text @param {string[]} words @param {object[]} changes @param {object[] | (() => Promise<void>)} [back] what takes it back */
  const alter = (text, words, changes, back) => {
    const body = JSON.stringify({ changes });
    const send = (/** @type {string} */ body) => write('PATCH', path, { body });
    const commands = both(['table', 'alter', table.name, ...words], 'PATCH', path, { body });
    const undo = Array.isArray(back) ? () => send(JSON.stringify({ changes: back })) : back;
    return { commands, act: () => change(table, text, commands, () => send(body), undo, 'ttl' in changes[0]) };
  };
  /** @param {Column} column @param {string} to */
  const rename = (column, to) => alter(`${column.name} is called ${to}`, ['rename', column.name, 'to', to], [{ rename: { from: column.name, to } }],
    isPlainName(column.name) ? [{ rename: { from: to, to: column.name } }] : () => execute(`ALTER TABLE ${identifier(table.name)} RENAME COLUMN ${identifier(to)} TO ${identifier(column.name)}`));
  /** @param {Column} column @param {string} to */
  const retype = (column, to) => {
    // Every other type may write a value differently, or lose a part of it.
    const keeps = to === 'text' || to === 'any';
    const back = keeps && column.type !== 'any' ? [{ type: { column: column.name, to: column.type } }] : undefined;
    ask({
      title: `Change ${column.name} to ${to}`, action: 'Change the type',
      input: html`<${Precision} type=${to} set=${(/** @type {string} */ type) => retype(column, type)} />`,
      text: keeps ? `Every value of ${column.name} is kept as it is written.` : `Every value of ${column.name} is read as ${to}: as a number, for example, 007 becomes 7. This cannot be undone.`,
      ...alter(`${column.name} becomes ${to}`, ['type', column.name, to], [{ type: { column: column.name, to } }], back),
    });
  };
  /** @param {Column} column */
  const drop = (column) => ask({
    title: `Drop ${column.name}`, action: 'Drop column', text: `Its values go from every row. ${hasSchemaUndo(table) ? 'Undo can bring them back while the history lasts.' : 'Undo cannot bring them back.'}`,
    ...alter(`dropped ${column.name}`, ['drop', column.name], [{ drop: column.name }]),
  });
  /** @param {string | null} column */
  const expire = (column) => {
    const words = column ? ['ttl', column] : ['no-ttl'];
    const change = alter(column ? `rows are deleted at the time in ${column}` : 'rows are never deleted by themselves', words, [{ ttl: column }], [{ ttl: table.ttl ?? null }]);
    if (!column) return void attempt(change.act);
    return ask({ title: 'Let rows expire', action: 'Let them expire', text: `Each row is deleted at the time in its column ${column}. Rows whose time is past go at once.`, ...change });
  };
  const add = async () => {
    const words = (drafts ?? []).filter((draft) => draft.name).map(declared);
    const names = (drafts ?? []).map((draft) => draft.name).filter(Boolean);
    const undo = async () => {
      for (const name of names) {
        const used = pageOf((await read(`${path}/rows`, { query: [['filter', `${name}.null=false`], ['limit', '1']] })).text).rows.length;
        if (used) throw new Failure({ code: 'condition_failed', message: `the column ${name} has values by now`, hint: 'The ✕ beside it drops it with them.' });
      }
      await write('PATCH', path, { body: JSON.stringify({ changes: names.map((name) => ({ drop: name })) }) });
    };
    await alter(`added ${names.join(', ')}`, ['add', ...words], words.map((word) => ({ add: word })), undo).act();
    set(null);
  };
  return html`<section class="schema">
    ${table.type_change && html`<p class=${table.type_change.error ? 'failed' : 'note'} role="status">${table.type_change.error ?? `A column gets another type: ${count(table.type_change.rows_checked ?? 0)} rows have been looked at.`}</p>`}
    <${Stale} />
    <header class="head"><h2>Columns</h2><span class="tools"><${Copy} ...${both(['table', 'show', table.name], 'GET', path)} /></span></header>
    <div class="scroll"><table class="data snug">
      <thead><tr><th scope="col">name</th><th scope="col">type</th>${table.sqlite_types && html`<th scope="col">declared as</th><th scope="col">holds</th>`}<th scope="col">constraints</th><th><span class="hidden">drop</span></th></tr></thead>
      <tbody>${table.columns.map((column) => html`<tr key=${column.name}>
        <td><${Name} name=${column.name} save=${(/** @type {string} */ to) => attempt(rename(column, to).act)} /></td>
        <td>${table.exact ? column.type : html`<${TypeSelect} label=${`Type of ${column.name}`} type=${column.type} set=${(/** @type {string} */ type) => retype(column, type)} />`}</td>
        ${table.sqlite_types && html`<td class="code">${column.declared_type}</td><td>${column.description}</td>`}
        <td>${facts(column)}</td>
        <td class="act"><button type="button" class="plain" aria-label=${`Drop column ${column.name}`} onClick=${() => drop(column)}>✕</button></td>
      </tr>`)}</tbody>
    </table></div>
    ${drafts ? html`<form class="panel" onSubmit=${(/** @type {Event} */ event) => { event.preventDefault(); void attempt(add); }}>
      <${Drafts} drafts=${drafts} set=${set} /><footer><button type="button" onClick=${() => set(null)}>Cancel</button><button class="primary">Add to the table</button></footer>
    </form>` : html`<button type="button" onClick=${() => set([{ name: '', type: 'text', more: '' }])}>Add a column</button>`}
    <${Constraints} table=${table} />
    <${Triggers} table=${table} />
    <${Expiry} table=${table} set=${expire} />
    <${Indexes} table=${table} />
    ${asked && html`<${Confirm} title=${asked.title} action=${asked.action} commands=${asked.commands} act=${asked.act} close=${() => ask(null)}><p>${asked.text}</p>${asked.input}</${Confirm}>`}
  </section>`;
}

/** The schema of an FTS5 table, which cannot be changed. @param {{table: Table}} props */
export function FullTextSchema({ table }) {
  return html`<section class="schema">
    <${Stale} />
    <header class="head"><h2>Declaration</h2><span class="tools"><${Copy} ...${both(['table', 'show', table.name], 'GET', tablePath(table.name))} /></span></header>
    <p>This is an FTS5 table for full-text search. It cannot be altered or indexed.</p>
    <p class="note calm"><code>CREATE VIRTUAL TABLE ${identifier(table.name)} USING fts5(${table.fts5})</code></p>
  </section>`;
}

/** The primary key, foreign keys and checks. @param {{table: Table}} props */
function Constraints({ table }) {
  /** @param {string} name @param {unknown} definition */
  const row = (name, definition) => html`<tr><td>${name}</td><td class="wrap">${definition}</td></tr>`;
  /** @param {import('./values.js').ForeignKey} key */
  const options = (key) => [`on delete ${key.on_delete}`, `on update ${key.on_update}`, key.deferred && 'deferred', !key.enforced && 'not enforced'].filter(Boolean).join(', ');
  return html`<h2>Constraints</h2>
    <div class="scroll" tabindex="0" role="region" aria-label="Table constraints"><table class="data">
      <thead><tr><th scope="col">name</th><th scope="col">definition</th></tr></thead>
      <tbody>${row('', `primary key (${table.primary_key?.join(', ') ?? idName(table)})`)}
        ${table.foreign_keys?.map((key) => row(key.name, html`foreign key (${key.columns.join(', ')}) references <a class="parent" href=${link(['tables', key.table], [['schema', '1']])}>${key.table}</a>${key.references.length > 0 && ` (${key.references.join(', ')})`}, ${options(key)}`))}
        ${table.checks?.map(({ name, sql }) => row(name, `check (${sql})`))}</tbody>
    </table></div>`;
}

/** @param {{table: Table}} props */
function Triggers({ table }) {
  return table.triggers && html`<h2>Triggers</h2>
    <div class="scroll" tabindex="0" role="region" aria-label="Table triggers"><table class="data">
      <thead><tr><th scope="col">name</th><th scope="col">definition</th></tr></thead>
      <tbody>${table.triggers.map(({ name, sql }) => html`<tr key=${name}><td>${name}</td><td class="whole"><code>${sql}</code></td></tr>`)}</tbody>
    </table></div>`;
}

/**
 * Whether rows expire, and at the time in which column.
 * @param {{table: Table, set: (column: string | null) => void}} props
 */
function Expiry({ table, set }) {
  const times = table.columns.filter((column) => column.type === 'timestamp');
  return html`<h2>Expiry</h2>
    <p class="line"><label>Rows are deleted <select value=${table.ttl ?? ''} disabled=${!times.length} onChange=${(/** @type {any} */ e) => { set(e.target.value || null); e.target.value = table.ttl ?? ''; }}>
      <option value="">never</option>${times.map(({ name }) => html`<option key=${name} value=${name}>at the time in ${name}</option>`)}</select></label>
      ${!times.length && html`<span class="soft">This needs a column of type timestamp.</span>`}</p>`;
}

/** A name that can be changed where it stands. @param {{name: string, save: (to: string) => void}} props */
function Name({ name, save }) {
  return html`<input class="quiet" aria-label=${`Name of ${name}`} defaultValue=${name} spellcheck=${false} autocomplete="off"
    onKeyDown=${(/** @type {any} */ e) => { if (e.key === 'Escape') e.target.value = name; if (e.key === 'Enter' || e.key === 'Escape') e.target.blur(); }}
    onBlur=${(/** @type {any} */ e) => { if (e.target.value !== name) save(e.target.value); e.target.value = name; }} />`;
}

/** @param {{table: Table}} props */
function Indexes({ table }) {
  const [columns, name] = useState('');
  const [unique, only] = useState(false);
  const path = `${tablePath(table.name)}/indexes`;
  const isColumn = (/** @type {string} */ name) => table.columns.some((column) => column.name === name);
  const list = (isColumn(columns.trim()) ? [columns] : columns.split(',')).flatMap((part) => (isColumn(part.trim()) ? part.trim() : part.split(/\s+/))).filter(Boolean);
  const body = JSON.stringify({ columns: list, unique });
  const commands = both(['table', 'index', table.name, 'add', list.join(',') || 'COLUMNS', ...(unique ? ['--unique'] : [])], 'POST', path, { body });
  /** @param {Event} event */
  const add = (event) => {
    event.preventDefault();
    void attempt(async () => {
      const known = new Set((table.indexes ?? []).map((index) => index.name));
      let made = '';
      await change(table, `index on ${list.join(', ')}`, commands, async () => {
        const answer = await write('POST', path, { body });
        made = answer.indexes.find((/** @type {import('./values.js').Index} */ index) => !known.has(index.name))?.name;
        return answer;
      }, () => write('DELETE', `${path}/${encodeURIComponent(made)}`));
      name('');
    });
  };
  /** @param {import('./values.js').Index} index */
  const drop = (index) => {
    const own = `${path}/${encodeURIComponent(index.name)}`;
    const commands = both(['table', 'index', table.name, 'drop', index.name], 'DELETE', own);
    const back = JSON.stringify({ name: index.name, columns: index.columns, unique: index.unique });
    const keys = index.columns.map((key) => (isColumn(key) ? identifier(key) : key));
    const undo = isPlainName(index.name) && !index.where && index.columns.every(isColumn) ? () => write('POST', path, { body: back })
      : () => execute(`CREATE ${index.unique ? 'UNIQUE ' : ''}INDEX ${identifier(index.name)} ON ${identifier(table.name)} (${keys})${index.where ? ` WHERE ${index.where}` : ''}`);
    void attempt(() => change(table, `dropped the index ${index.name}`, commands, () => write('DELETE', own), undo));
  };
  /** The primary key would go with its index, and no undo declares it again. @param {import('./values.js').Index} index */
  const isPrimary = (index) => index.unique && !index.where && index.columns.join() === table.primary_key?.join();
  return html`<h2>Indexes</h2>
    ${(table.indexes ?? []).length > 0 && html`<div class="scroll"><table class="data snug">
      <thead><tr><th scope="col">name</th><th scope="col">columns</th><th scope="col">state</th><th><span class="hidden">drop</span></th></tr></thead>
      <tbody>${(table.indexes ?? []).map((index) => html`<tr key=${index.name}>
        <th scope="row">${index.name}</th><td class="whole">${index.columns.join(', ')}${index.where && ` where ${index.where}`}</td>
        <td>${index.unique && 'unique, '}${index.error ?? index.state}${index.state === 'building' && ` (${count(index.rows_built ?? 0)} of ${count(table.rows)} rows)`}</td>
        <td class="act">${isPrimary(index) ? html`<small>primary key</small>` : html`<button type="button" class="plain" aria-label=${`Drop index ${index.name}`} onClick=${() => drop(index)}>✕</button>`}</td>
      </tr>`)}</tbody></table></div>`}
    <form class="line" onSubmit=${add}>
      <input aria-label="Columns of the new index" placeholder="grade,name" value=${columns} autocomplete="off" spellcheck=${false} onInput=${(/** @type {any} */ e) => name(e.target.value)} />
      <label class="check"><input type="checkbox" checked=${unique} onChange=${(/** @type {any} */ e) => only(e.target.checked)} /> unique</label>
      <button disabled=${!list.length}>Add an index</button><${Copy} ...${commands} />
    </form>`;
}
