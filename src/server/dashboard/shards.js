/**
 * The shards of a cluster with their nodes, and the move of tables.
 */

import { send } from './api.js';
import { both } from './copy.js';
import { Copy, count, size, useLoad } from './parts.js';
import { html } from './preact.js';

export function Shards() {
  const { value } = useLoad(async (signal) => {
    /** @type {{shards: import('./types.js').Shard[], move: import('./types.js').Move | null}} */
    const list = await (await send('GET', '/v1/shards', { signal })).json();
    return list;
  }, [], 2_000);
  if (!value) return null;
  const { shards, move } = value;
  return html`<section aria-labelledby="shards">
    <header class="head"><h2 id="shards">Shards</h2><span class="tools"><${Copy} ...${both(['shard', 'list'], 'GET', '/v1/shards')} /></span></header>
    ${move && html`<p>Moving ${move.tables.join(', ')} to shard ${move.shards.join(', ')}: ${count(move.rows)} of ${count(move.of)} rows${move.problem && `; ${move.problem}`}</p>`}
    <div class="scroll" tabindex="0" role="region" aria-label="All shards"><table class="data">
      <thead><tr>${['shard', 'nodes', 'leader', 'tables', 'rows', 'data'].map((name, at) => html`<th scope="col" class=${at > 2 ? 'number' : ''}>${name}</th>`)}</tr></thead>
      <tbody>${shards.map((shard) => html`<tr key=${shard.id} class=${shard.quorum ? '' : 'down'}>
        <th scope="row">${shard.id}</th><td>${shard.nodes.join(', ')}</td><td>${shard.quorum ? shard.leader : 'none'}</td>
        ${[count(shard.tables), count(shard.rows), size(shard.bytes)].map((figure) => html`<td class="number">${figure}</td>`)}
      </tr>`)}</tbody>
    </table></div>
  </section>`;
}
