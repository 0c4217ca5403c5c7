/**
 * Saves data from a node or from the page as a file.
 */

import { address, send, token } from './api.js';

/** @param {string} name @param {Blob} blob */
export function save(name, blob) {
  const place = URL.createObjectURL(blob);
  follow(place, name);
  setTimeout(() => URL.revokeObjectURL(place), 10_000);
}

/** @param {string} href @param {string} name */
function follow(href, name) {
  const anchor = document.createElement('a');
  Object.assign(anchor, { href, download: name }).click();
}

/**
 * Saves an answer of any size. Links cannot send a token; if there is one, the page streams the answer
 * into a file if the browser supports it.
 * @param {string} path @param {[string, string][]} query @param {string} name
 */
export async function download(path, query, name) {
  if (!token.value) {
    // The browser would not show the reason for a refusal.
    await (await send('GET', path, { query, within: 3_600_000 })).body?.cancel();
    return follow(address(path, query), name);
  }
  const pick = /** @type {any} */ (window).showSaveFilePicker;
  const file = pick && (await pick({ suggestedName: name }));
  const answer = await send('GET', path, { query, within: 3_600_000 });
  if (!file) return save(name, await answer.blob());
  return /** @type {ReadableStream} */ (answer.body).pipeTo(await file.createWritable());
}
