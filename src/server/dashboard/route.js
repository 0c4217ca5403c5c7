/**
 * The address of a view, which includes everything that is shown: `#/tables/students?filter=grade=A&order=-name`.
 */

import { database, databasePrefix } from './api.js';
import { html, useEffect, useLayoutEffect, useState } from './preact.js';

/** @typedef {{path: string[], query: URLSearchParams}} Route */

/** The link to a view. @param {string[]} path @param {[string, string][]} [query] */
export function link(path, query = []) {
  const given = query.filter(([, value]) => value !== '');
  const words = given.map(([name, value]) => `${name}=${encodeURIComponent(value).replace(/%(3D|2C|3A|20|2F)/g, readable)}`);
  return `#/${path.map(encodeURIComponent).join('/')}${words.length ? `?${words.join('&')}` : ''}`;
}

/** The address of a view in any database. @param {string} name @param {string[]} path */
export function linkInDatabase(name, path) {
  return `${databasePrefix(name)}/${link(path)}`;
}

/** The address of the current view at another node. @param {string} node */
export function linkAtNode(node) {
  return `${node}${databasePrefix()}/${location.hash}`;
}

/** Signs that may stand in an address as they are. @param {string} code */
function readable(code) {
  return code === '%20' ? '+' : decodeURIComponent(code);
}

/** Goes to a view; `replace` leaves no step behind for the way back. @param {string[]} path @param {[string, string][]} [query] @param {boolean} [replace] */
export function go(path, query, replace = false) {
  if (replace) location.replace(link(path, query));
  else location.hash = link(path, query);
}

/** The view that an address names. @param {string} hash @returns {Route} */
export function routeOf(hash) {
  const [path, query = ''] = hash.replace(/^#?\/?/, '').split(/\?(.*)/s);
  const part = (/** @type {string} */ text) => {
    try {
      return decodeURIComponent(text);
    } catch {
      return text;
    }
  };
  return { path: path.split('/').filter(Boolean).map(part), query: new URLSearchParams(query) };
}

/** The current view. */
export function useRoute() {
  const [hash, set] = useState(location.hash);
  // Not `useEffect`, which runs a moment after the page is drawn, and misses a link that was followed by then.
  useLayoutEffect(() => {
    const follow = () => set(location.hash);
    addEventListener('hashchange', follow);
    return () => removeEventListener('hashchange', follow);
  }, []);
  return routeOf(hash);
}

/** The title of a page, which is also that of the tab. @param {{children?: unknown, of?: string}} props */
export function Title({ children, of }) {
  useEffect(() => {
    document.title = database === 'default' ? `${of} · ddb` : `${of} · ${database} · ddb`;
  }, [of]);
  return html`<h1 tabindex="-1">${children ?? of}</h1>`;
}
