/**
 * Components for all pages: loading, messages, dialogs, commands to copy, and number formats.
 */

import { away, cluster, database, Failure, returns, Signal, useSignal } from './api.js';
import { html, useEffect, useLayoutEffect, useRef, useState } from './preact.js';

/**
 * @typedef {import('./copy.js').Commands} Commands
 *
 * @typedef {object} Message
 * @property {number} id
 * @property {string} text
 * @property {boolean} [failed]
 * @property {boolean} [sticky] whether an error outlasts the next success, because its write may have taken effect
 * @property {string} [hint]
 * @property {string[]} [warnings]
 * @property {string} [statement] the SQL that it is about, which its Undo names
 * @property {(subject: string) => Promise<unknown>} [undo] gets the statement, or else the text; false means that the user declined
 * @property {Commands} [commands]
 */

/** The messages below the page: the latest action, and the errors since then. */
export const messages = new Signal(/** @type {Message[]} */ ([]));
let last = 0;

/** The number of changes made by this page. When it increases, the shown data is reloaded. */
export const changes = new Signal(0);

/** Says what was done. @param {Omit<Message, 'id'>} message */
export function tell(message) {
  messages.set([...messages.value.filter((old) => old.sticky), { ...message, id: ++last }]);
}

/** Says what went wrong. @param {unknown} error */
export function complain(error) {
  if (error instanceof DOMException && error.name === 'AbortError') return;
  const failure = asFailure(error);
  const others = messages.value.filter((old) => old.text !== failure.text);
  messages.set([...others, { id: ++last, failed: true, sticky: failure.outcome === 'unknown', text: failure.text, hint: failure.hint }]);
}

/** @param {number} id */
export function close(id) {
  messages.set(messages.value.filter((message) => message.id !== id));
}

/**
 * Runs an action and shows an error if it fails.
 * @template T
 * @param {() => Promise<T>} work
 * @returns {Promise<T | undefined>}
 */
export async function attempt(work) {
  try {
    return await work();
  } catch (error) {
    complain(error);
    return undefined;
  }
}

/** Why the loads of this page that still show an old result could not repeat it. */
export const unconfirmed = new Signal(/** @type {Failure[]} */ ([]));

/** @param {unknown} error */
const asFailure = (error) => (error instanceof Failure ? error : new Failure({ code: 'internal', message: String(error) }));

/**
 * The result of `load`, which runs again when `deps` change, when the node comes back, and at an interval while the tab is
 * visible. It has a `value` or a `failure`, never both.
 *
 * The old value stays until there is a new one, or a refusal takes its place. It outlasts a failure that may pass, so that
 * no edit is lost, but is then listed as `unconfirmed`.
 * @template T
 * @param {(signal: AbortSignal) => Promise<T>} load
 * @param {unknown[]} deps
 * @param {number} [every]
 */
export function useLoad(load, deps, every = 0) {
  const [state, set] = useState(/** @type {{value?: T, failure?: Failure, busy: boolean}} */ ({ busy: true }));
  const isAway = useSignal(away) > 0;
  const [round, again] = useState(0);
  const back = useSignal(returns);
  const quorum = useSignal(cluster)?.quorum ?? true;
  const own = useSignal(changes);
  useEffect(() => {
    const stop = new AbortController();
    let timer = 0;
    const turn = async () => {
      try {
        const value = await load(stop.signal);
        if (!stop.signal.aborted) set({ value, busy: false });
      } catch (error) {
        const failure = asFailure(error);
        const willRetry = every ? !failure.isRefusal : failure.code === 'unreachable';
        if (!stop.signal.aborted) set((old) => ({ value: willRetry ? old.value : undefined, failure, busy: false }));
      }
      if (every && !stop.signal.aborted) timer = setTimeout(beat, every);
    };
    const beat = () => {
      if (document.hidden) timer = setTimeout(beat, every);
      else void turn();
    };
    set((old) => ({ ...old, busy: true }));
    void turn();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [...deps, round, back, quorum, own]);
  const doubt = state.value === undefined ? undefined : state.failure;
  useEffect(() => {
    if (!doubt) return undefined;
    unconfirmed.set([...unconfirmed.value, doubt]);
    return () => unconfirmed.set(unconfirmed.value.filter((other) => other !== doubt));
  }, [doubt]);
  // These are reported once, below the page.
  const isReported = doubt || (isAway && state.failure?.code === 'unreachable');
  return { ...state, failure: isReported ? undefined : state.failure, again: () => again((n) => n + 1) };
}

/**
 * A list that does not move while it is read: entries that others add or remove are counted until `show` is called.
 * @template T
 * @param {T[] | undefined} list
 * @param {(entry: T) => string} keyOf
 */
export function useSteady(list, keyOf) {
  const [seen, see] = useState(/** @type {T[] | undefined} */ (undefined));
  const own = useSignal(changes);
  const after = useRef(own);
  useEffect(() => {
    // Changes of this page show at once.
    if (list && seen && after.current === own) return;
    after.current = own;
    see(list);
  }, [list]);
  const latest = new Map((list ?? []).map((entry) => [keyOf(entry), entry]));
  const shown = (list ? seen ?? list : []).map((entry) => latest.get(keyOf(entry)) ?? entry);
  const kept = shown.filter((entry) => latest.has(keyOf(entry))).length;
  return { shown, news: Math.max(latest.size, shown.length) - kept, show: () => see(list) };
}

/** The button for what `useSteady` has counted. @param {{news: number, show: () => void}} props */
export function News({ news, show }) {
  return news > 0 && html`<footer class="pages"><button type="button" class="news" onClick=${show}>${count(news)} new or gone: show</button></footer>`;
}

/** Says that data may be outdated, while there is no leader. */
export function Stale() {
  if (useSignal(cluster)?.quorum !== false) return null;
  return html`<p class="stale"><b>May be stale.</b> There is no leader: this is what this node has, and nothing can be written.</p>`;
}

/** A failure in the place of what could not be loaded. @param {{of: unknown}} props */
export function Failed({ of }) {
  if (!of) return null;
  const failure = asFailure(of);
  return html`<div class="failed" role="alert">
    <p>${failure.text}</p>
    ${failure.hint && html`<p class="soft">${failure.hint}</p>`}
  </div>`;
}

/** Puts a text on the clipboard, also on pages without https. @param {string} text */
async function copy(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  const field = document.createElement('textarea');
  field.value = text;
  // While a dialog is open, nothing outside of it can be selected.
  (document.querySelector('dialog[open]') ?? document.body).append(field);
  field.select();
  document.execCommand('copy');
  field.remove();
  return undefined;
}

/**
 * A button that copies a text.
 * @param {{text: string, label: string}} props
 */
export function CopyButton({ text, label }) {
  const [done, set] = useState(false);
  useEffect(() => {
    const timer = done ? setTimeout(() => set(false), 1_500) : 0;
    return () => clearTimeout(timer);
  }, [done]);
  const click = () => attempt(async () => {
    await copy(text);
    set(true);
  });
  return html`<button type="button" class="plain copy" title=${text} onClick=${click}>
    <span class=${done ? 'away' : ''}>${label}</span>${done && html`<span class="over" role="status">Copied</span>`}
  </button>`;
}

/** The same thing as commands for a shell. @param {Commands} props */
export function Copy({ ddb, curl }) {
  return html`<span class="copies">
    <${CopyButton} text=${ddb} label="Copy as ddb" />
    <${CopyButton} text=${curl} label="Copy as curl" />
  </span>`;
}

/**
 * A modal dialog. Escape closes it.
 * @param {{title: string, close: () => void, wide?: boolean, children?: unknown}} props
 */
export function Dialog({ title, close, wide, children }) {
  const own = useRef(/** @type {HTMLDialogElement | null} */ (null));
  useLayoutEffect(() => {
    const dialog = own.current;
    dialog?.showModal();
    return () => dialog?.close();
  }, []);
  return html`<dialog ref=${own} class=${wide ? 'wide' : ''} aria-label=${title} onCancel=${close}>
    <header><h2>${title}</h2><button type="button" class="plain" aria-label="Close" onClick=${close}>✕</button></header>
    ${children}
  </dialog>`;
}

/**
 * Asks for confirmation of an action that cannot be undone immediately. If `name` is given, the user has to type it.
 * It names the database, unless the action is `ofCluster`.
 * @param {{title: string, action: string, name?: string, commands?: Commands, ofCluster?: boolean, close: () => void, act: () => Promise<unknown>, children?: unknown}} props
 */
export function Confirm({ title, action, name, commands, ofCluster, close, act, children }) {
  const [typed, type] = useState('');
  const [busy, work] = useState(false);
  /** @param {Event} event */
  const submit = async (event) => {
    event.preventDefault();
    work(true);
    await attempt(async () => {
      await act();
      close();
    });
    work(false);
  };
  return html`<${Dialog} title=${title} close=${close}>
    <form onSubmit=${submit}>
      ${!ofCluster && database !== 'default' && html`<p>In the database <b>${database}</b>.</p>`}
      ${children}
      ${name && html`<label>Type <b class="name">${name}</b> to confirm
        <input value=${typed} autocomplete="off" spellcheck=${false} onInput=${(/** @type {any} */ e) => type(e.target.value)} /></label>`}
      <footer>
        ${commands && html`<${Copy} ...${commands} />`}
        <button type="button" onClick=${close}>Cancel</button>
        <button class="danger" disabled=${busy || (name !== undefined && typed !== name)}>${action}</button>
      </footer>
    </form>
  </${Dialog}>`;
}

/** The node's warnings. @param {{of?: string[]}} props */
export function Warnings({ of = [] }) {
  return html`${[...new Set(of)].map((text) => html`<p class="note" key=${text}>${text}</p>`)}`;
}

/**
 * A button that opens a menu.
 * @param {{label: unknown, children?: unknown}} props
 */
export function Menu({ label, children }) {
  const own = useRef(/** @type {HTMLDetailsElement | null} */ (null));
  const shut = () => {
    if (own.current) own.current.open = false;
  };
  useEffect(() => {
    /** @param {Event} event */
    const press = (event) => {
      if (!own.current?.contains(/** @type {Node} */ (event.target))) shut();
    };
    document.addEventListener('pointerdown', press);
    return () => document.removeEventListener('pointerdown', press);
  }, []);
  /** @param {KeyboardEvent} event */
  const key = (event) => {
    if (event.key !== 'Escape' || !own.current?.open) return;
    shut();
    own.current.querySelector('summary')?.focus();
  };
  return html`<details class="menu" ref=${own} onKeyDown=${key}>
    <summary class="button">${label}</summary><div class="sheet">${children}</div>
  </details>`;
}

/**
 * Calls `press` for each key that is pressed outside of input fields.
 * @param {(event: KeyboardEvent) => void} press
 */
export function useKeys(press) {
  useEffect(() => {
    /** @param {KeyboardEvent} event */
    const listen = (event) => {
      const target = /** @type {HTMLElement} */ (event.target);
      const typing = target.matches?.('input, textarea, select') || document.querySelector('dialog[open]');
      if (typing || event.ctrlKey || event.metaKey || event.altKey || event.defaultPrevented) return;
      if (localStorage.getItem('keys') !== 'off') press(event);
    };
    document.addEventListener('keydown', listen);
    return () => document.removeEventListener('keydown', listen);
  });
}

/** The longest pause, in milliseconds, and the largest move, in pixels, between the clicks of a double click. */
const DOUBLE_CLICK = { pause: 500, distance: 16 };

/** The buttons that write nothing, and that people press several times in a row. */
const REPEATABLE = '[aria-pressed], [aria-expanded], [data-repeatable], thead button, .pages button';

/**
 * Lets a double click press one button, once. The first click may move the page, so that the second would land on another
 * row's button, or answer a question that nobody has read.
 */
export function ignoreDoubleClicks() {
  /** @type {{x: number, y: number, time: number, button: Element | null} | null} */
  let previous = null;
  for (const name of ['keydown', 'input']) addEventListener(name, () => { previous = null; }, true);
  addEventListener('click', (event) => {
    // Keys and scripts click without a pointer.
    if (!event.detail) return;
    const button = /** @type {Element} */ (event.target).closest('button');
    const { x, y, timeStamp: time } = event;
    const isQuick = previous && time - previous.time <= DOUBLE_CLICK.pause && Math.hypot(x - previous.x, y - previous.y) <= DOUBLE_CLICK.distance;
    // The system's own pause may be longer.
    const isSecond = isQuick || event.detail > 1;
    if (button && isSecond && !(button === previous?.button && button.matches(REPEATABLE))) {
      event.preventDefault();
      event.stopPropagation();
    }
    previous = { x, y, time, button };
  }, true);
}

const UNITS = ['bytes', 'KB', 'MB', 'GB', 'TB', 'PB'];

/** A number of bytes: `1.2 MB`. @param {number | null | undefined} bytes */
export function size(bytes) {
  if (bytes === null || bytes === undefined) return '–';
  let unit = 0;
  while (bytes >= 1_000 && unit < UNITS.length - 1) {
    bytes /= 1_000;
    unit++;
  }
  return `${unit && bytes < 10 ? bytes.toFixed(1) : Math.round(bytes)} ${UNITS[unit]}`;
}

/** A whole number with its thousands apart. @param {number | string | null | undefined} n */
export function count(n) {
  return n === null || n === undefined ? '–' : String(n).replace(/\B(?=(\d{3})+$)/g, ',');
}

/** A count with its noun: `1 row`, `2 rows`. @param {number} n @param {string} noun */
export function counted(n, noun) {
  return `${count(n)} ${noun}${n === 1 ? '' : 's'}`;
}

/** A span of time in two units at most. @param {number} ms */
export function span(ms) {
  const s = Math.round(ms / 1_000);
  if (s < 60) return `${s} s`;
  if (s < 3_600) return `${Math.floor(s / 60)} min ${s % 60} s`;
  return `${Math.floor(s / 3_600)} h ${Math.floor((s % 3_600) / 60)} min`;
}
