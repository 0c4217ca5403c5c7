/**
 * The filters of a table in the syntax of the command line, with completion, and the field for words to search.
 */

import { identifier } from './copy.js';
import { html, useEffect, useLayoutEffect, useRef, useState } from './preact.js';
import { quoteName } from './values.js';

/**
 * @typedef {import('./values.js').Column} Column
 * @typedef {{text: string, about: string, whole?: boolean}} Offer
 */

/** The operators that can follow a column name. */
const WORDS = [
  ['=', 'equal'], ['!=', 'other than'], ['.gt=', 'greater'], ['.ge=', 'greater or equal'], ['.lt=', 'less'], ['.le=', 'less or equal'],
  ['.prefix=', 'begins with'], ['.contains=', 'contains'], ['.in=', 'any of: a,b,c'], ['.null=true', 'has no value'], ['.null=false', 'has a value'],
];

/** What may be meant by the beginning of a filter. @param {string} text @param {Column[]} columns @returns {Offer[]} */
export function offers(text, columns) {
  const [, name = '', rest = ''] = /^("(?:[^"]|"")*"|[\p{L}\p{M}\p{N}_ -]*)(.*)$/su.exec(text) ?? [];
  const column = columns.find((known) => known.name === name || identifier(known.name) === name);
  if (column && rest === '=' && column.type === 'bool') return ['true', 'false'].map((word) => ({ text: `${name}=${word}`, about: '', whole: true }));
  if (column && (rest || columns.every((known) => known === column || !known.name.startsWith(name)))) {
    const fitting = WORDS.filter(([word]) => word.startsWith(rest) && word !== rest);
    return fitting.map(([word, about]) => ({ text: name + word, about, whole: word.startsWith('.null') }));
  }
  if (rest) return [];
  const lower = name.toLowerCase();
  const found = columns.filter((known) => known.name.toLowerCase().includes(lower));
  found.sort((a, b) => Number(b.name.toLowerCase().startsWith(lower)) - Number(a.name.toLowerCase().startsWith(lower)));
  return found.map((known) => ({ text: /^[\p{L}\p{M}\p{N}_ -]*$/u.test(known.name) ? known.name : identifier(known.name), about: known.declared_type ?? known.type }));
}

/** The operators that people type, as filters have them. @type {Record<string, string>} */
const SIGNS = { '>=': '.ge=', '<=': '.le=', '<>': '!=', '==': '=', '>': '.gt=', '<': '.lt=' };

/**
 * The filters in a text, between spaces or commas; none if it does not begin with one. Quotes keep a value together.
 * @param {string} text @param {Column[]} columns
 */
function parse(text, columns) {
  const sign = String.raw`(?:\.\w+=|!=|[<>=]=|<>|[<>=])`;
  const known = columns.flatMap(({ name }) => [identifier(name), name]).sort((a, b) => b.length - a.length).map((name) => name.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&')).join('|');
  const word = String.raw`[\p{L}\p{M}\p{N}_]+`;
  const next = String.raw`(?:,?\s+(?=${word}${sign})|(?:,\s*|\s+(?:(?:and|AND)\s+)?)(?=(?:${known})\s*${sign})|$)`;
  const found = text.trim().matchAll(new RegExp(String.raw`(${known}|${word})\s*(${sign}) *(?:"([^"]*)"|'([^']*)'|(.*?))${next}`, 'gsuy'));
  return [...found].map(([, name, operator, ...value]) => (columns.some((column) => column.name === name) ? quoteName(name) : name) + (SIGNS[operator] ?? operator) + value.join(''));
}

/**
 * @param {{columns: Column[], filters: string[], set: (filters: string[]) => void}} props
 */
export function Filters({ columns, filters, set }) {
  const [text, type] = useState('');
  const [open, show] = useState(false);
  const [at, move] = useState(-1);
  const [wrong, refuse] = useState('');
  const input = useRef(/** @type {HTMLInputElement | null} */ (null));
  const list = open ? offers(text, columns).slice(0, 12) : [];
  useEffect(() => move(-1), [text]);
  /** @param {string[]} more */
  const add = (...more) => {
    type('');
    show(false);
    set([...new Set([...filters, ...more])]);
  };
  /** @param {Offer} offer */
  const take = (offer) => {
    if (offer.whole) add(offer.text);
    else type(offer.text);
    input.current?.focus();
  };
  /** @param {KeyboardEvent} event */
  const press = (event) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step && (open || step > 0)) {
      show(true);
      move(Math.max(-1, Math.min(list.length - 1, at + step)));
    } else if (event.key === 'Enter') {
      const typed = parse(text, columns);
      if (list[at]) take(list[at]);
      else if (typed.length) add(...typed);
      else if (list[0]) take(list[0]);
      else refuse(text);
    } else if (event.key === 'Escape' && open) show(false);
    else if (event.key === 'Backspace' && !text && filters.length) {
      type(filters[filters.length - 1]);
      set(filters.slice(0, -1));
    } else return;
    event.preventDefault();
  };
  return html`<div class="filters" role="search">
    ${filters.map((filter, index) => html`<span class="chip" key=${filter}>
      <button type="button" class="plain" title="Change this filter" onClick=${() => { type(filter); set(filters.filter((_, other) => other !== index)); input.current?.focus(); }}>${filter}</button>
      <button type="button" class="plain" aria-label=${`Remove the filter ${filter}`} onClick=${() => set(filters.filter((_, other) => other !== index))}>✕</button>
    </span>`)}
    <span class="combo">
      <input ref=${input} id="filter" role="combobox" aria-label="Filter" aria-expanded=${list.length > 0} aria-controls="offers" aria-autocomplete="list"
        aria-activedescendant=${at >= 0 ? `offer-${at}` : undefined} autocomplete="off" autocapitalize="off" spellcheck=${false}
        placeholder=${filters.length ? 'and …' : 'Filter: name=Ahmed, age.gt=20'} value=${text}
        onInput=${(/** @type {any} */ e) => { type(e.target.value); show(true); }} onFocus=${() => show(true)} onBlur=${() => show(false)} onKeyDown=${press} />
      <ul id="offers" role="listbox" aria-label="Completion" hidden=${!list.length}>
        ${list.map((offer, index) => html`<li key=${offer.text} id=${`offer-${index}`} role="option" aria-selected=${index === at}
          onMouseDown=${(/** @type {Event} */ e) => { e.preventDefault(); take(offer); }}>${offer.text} <small>${offer.about}</small></li>`)}
      </ul>
    </span>
    ${text && wrong === text && html`<small role="alert">Name a column: ${columns.find((column) => column.type === 'text' && !column.name.endsWith('id'))?.name ?? 'name'}.contains=${text}</small>`}
  </div>`;
}

/**
 * The words to search. It waits for Enter, because the first search of a table builds an index.
 * @param {{match: string, shard: string, shards?: number[], set: (change: {match?: string, shard?: string}) => void}} props
 */
export function Words({ match, shard, shards = [], set }) {
  const [text, type] = useState(match);
  useLayoutEffect(() => type(match), [match]);
  return html`<form class="words" role="search" aria-label="Words" onSubmit=${(/** @type {Event} */ e) => { e.preventDefault(); set({ match: text.trim() }); }}>
    <input type="search" aria-label="Search words" placeholder="Search words" title='All words must occur; "quick fox" is a phrase, and qui* a beginning'
      autocomplete="off" autocapitalize="off" spellcheck=${false} value=${text}
      onInput=${(/** @type {any} */ e) => { type(e.target.value); if (!e.target.value) set({ match: '' }); }} />
    ${shard && html`<label title="A hashed table is searched one shard at a time">in shard <select value=${shard} onChange=${(/** @type {any} */ e) => set({ shard: e.target.value })}>
      ${shards.map((id) => html`<option key=${id} value=${id}>${id}</option>`)}</select></label>`}
  </form>`;
}
