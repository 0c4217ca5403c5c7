/**
 * Users, their rights and tokens, and refused requests.
 */

import { locked, read, send, token, write } from './api.js';
import { both, curl, ddb } from './copy.js';
import { attempt, changes, Confirm, Copy, CopyButton, count, Dialog, Failed, Stale, tell, useLoad } from './parts.js';
import { html, useState } from './preact.js';
import { Title } from './route.js';
import { Local } from './values.js';

/**
 * @typedef {{name: string, rights: string[], password: boolean}} User
 * @typedef {{name: string, user: string, rights: string[], expires: string | null, login: boolean}} Token
 * @typedef {{mode: string, peers: string, admins: string[], refusals: {user: string | null, from: string, lacks: string, count: number, last: string}[]}} Auth
 * @typedef {{user: string | null, via: string, rights: string[]}} Whoami
 */

/** Splits rights at spaces, except in double quotes: `"read:Order Details"`. */
const words = (text = '') => (text.match(/(?:"[^"]*"|\S)+/g) ?? []).map((word) => word.replaceAll('"', ''));

/** The inverse of `words`. @param {string[]} rights */
const joinRights = (rights) => rights.map((right) => (right.includes(' ') ? `"${right}"` : right)).join(' ');

/** What logins do in each mode. @type {Record<string, string>} */
const MODES = { off: 'Everybody may do everything. Nobody has to log in.', trial: 'Nobody is refused. Below stands who would be.', on: 'Everybody has to log in.' };

/** Reads even without a quorum. @template T @param {string} path @param {AbortSignal} signal @param {[string, string][]} [query] @returns {Promise<T>} */
const ask = async (path, signal, query) => JSON.parse((await read(path, { query, signal })).text);

/** Why a list is empty. @param {{of: {failure?: unknown, value?: unknown}}} props */
const Empty = ({ of }) => (of.failure ? html`<${Failed} of=${of.failure} />` : of.value && html`<p class="soft">There are none yet.</p>`);

export function AccessPage() {
  const [open, show] = useState('');
  const [doomed, doom] = useState(/** @type {User | null} */ (null));
  const me = useLoad((signal) => /** @type {Promise<Whoami>} */ (ask('/v1/whoami', signal)), [token.value]).value;
  const auth = useLoad((signal) => /** @type {Promise<Auth>} */ (ask('/v1/auth', signal)), [], 5_000);
  // The lists are not polled, so they are read again when the right to see them ends or returns.
  const isRefused = Boolean(auth.failure);
  const users = useLoad(async (signal) => /** @type {User[]} */ ((await ask('/v1/users', signal)).users), [isRefused]);
  const tokens = useLoad(async (signal) => /** @type {Token[]} */ ((await ask('/v1/tokens', signal, [['all', 'true']])).tokens), [isRefused]);
  return html`
    <header class="head"><${Title} of="Access" />
      <span class="soft">${me?.user ? `You are ${me.user}: ${joinRights(me.rights)}` : 'You are not logged in'}</span>
      <span class="tools">${!token.value && html`<button type="button" onClick=${() => locked.set(true)}>Log in</button>`}
        <button type="button" onClick=${() => show('token')}>New token</button><button type="button" class="primary" onClick=${() => show('user')}>New user</button></span></header>
    <${Failed} of=${auth.failure} />
    ${auth.value && html`<${Mode} auth=${auth.value} />`}
    <header class="head"><h2>Users</h2><span class="tools"><${Copy} ...${both(['user', 'list'], 'GET', '/v1/users')} /></span></header>
    <${Stale} />
    ${users.value?.length ? html`<div class="scroll"><table class="data snug">
      <thead><tr><th scope="col">name</th><th scope="col">rights</th><th scope="col">password</th><th><span class="hidden">drop</span></th></tr></thead>
      <tbody>${users.value.map((user) => html`<tr key=${user.name}><th scope="row">${user.name}</th><td><${Rights} user=${user} /></td><td>${user.password ? 'yes' : 'none'}</td>
        <td class="act"><button type="button" class="plain" aria-label=${`Drop ${user.name}`} onClick=${() => doom(user)}>✕</button></td></tr>`)}</tbody></table></div>`
      : html`<${Empty} of=${users} />`}
    <section aria-labelledby="tokens"><header class="head"><h2 id="tokens">Tokens</h2><span class="tools"><${Copy} ...${both(['token', 'list', '--all'], 'GET', '/v1/tokens', { query: [['all', 'true']] })} /></span></header>
    ${tokens.value?.length ? html`<div class="scroll"><table class="data snug">
      <thead><tr><th scope="col">name</th><th scope="col">user</th><th scope="col">rights</th><th scope="col">ends</th><th><span class="hidden">revoke</span></th></tr></thead>
      <tbody>${tokens.value.map((one) => html`<tr key=${`${one.user} ${one.name}`}><th scope="row">${one.name}${one.login && html` <small>login</small>`}</th><td>${one.user}</td><td>${joinRights(one.rights)}</td><td>${one.expires ? html`${one.expires}<${Local} time=${one.expires} />` : 'never'}</td>
        <td class="act"><button type="button" class="plain" aria-label=${`Revoke ${one.name}`} onClick=${() => revoke(one)}>✕</button></td></tr>`)}</tbody></table></div>`
      : html`<${Empty} of=${tokens} />`}</section>
    ${open && html`<${NewAccount} kind=${open} close=${() => show('')} />`}
    ${doomed && html`<${Confirm} title=${`Drop ${doomed.name}`} action="Drop user" ofCluster commands=${both(['user', 'drop', doomed.name, '--yes'], 'DELETE', `/v1/users/${doomed.name}`)} close=${() => doom(null)}
      act=${() => change(`Dropped ${doomed.name}`, ['user', 'drop', doomed.name, '--yes'], 'DELETE', `/v1/users/${encodeURIComponent(doomed.name)}`)}><p>The user’s logins and tokens end at once.</p></${Confirm}>`}`;
}

/**
 * Writes, says what was done, and reads all lists again.
 * @param {string} text @param {string[]} words the same as a command @param {string} method @param {string} path @param {object} [body]
 * @param {object} [before] the body that takes it back
 */
async function change(text, words, method, path, body, before) {
  const json = body && JSON.stringify(body);
  await write(method, path, { body: json });
  const undo = before && (() => write(method, path, { body: JSON.stringify(before) }));
  tell({ text, commands: both(words, method, path, { body: json }), undo });
  changes.set(changes.value + 1);
}

/** @param {Token} one */
const revoke = (one) => attempt(() => change(`Revoked ${one.name}`, ['token', 'revoke', one.name, '--user', one.user], 'DELETE', `/v1/tokens/${encodeURIComponent(one.name)}?user=${encodeURIComponent(one.user)}`));

/** Rights that are changed where they stand. @param {{user: User}} props */
function Rights({ user }) {
  const before = joinRights(user.rights);
  /** @param {string} text */
  const save = (text) => attempt(async () => {
    const rights = words(text);
    const added = rights.filter((right) => !user.rights.includes(right));
    const gone = user.rights.filter((right) => !rights.includes(right));
    const path = `/v1/users/${encodeURIComponent(user.name)}`;
    const body = JSON.stringify({ rights });
    await write('PUT', path, { body });
    const commands = [...(added.length ? [ddb('user', 'grant', user.name, ...added)] : []), ...(gone.length ? [ddb('user', 'revoke', user.name, ...gone)] : [])];
    const undo = () => write('PUT', path, { body: JSON.stringify({ rights: user.rights }) });
    tell({ text: `${user.name} may ${text || 'do nothing'}`, commands: { ddb: commands.join(' && '), curl: curl('PUT', path, { body }) }, undo });
    changes.set(changes.value + 1);
  });
  return html`<input class="quiet" size="36" aria-label=${`Rights of ${user.name}`} defaultValue=${before} spellcheck=${false} autocomplete="off"
    onKeyDown=${(/** @type {any} */ e) => { if (e.key === 'Escape') e.target.value = before; if (e.key === 'Enter' || e.key === 'Escape') e.target.blur(); }}
    onBlur=${(/** @type {any} */ e) => { if (e.target.value !== before) void save(e.target.value); }} />`;
}

/** Whether one has to log in, and who was refused. @param {{auth: Auth}} props */
function Mode({ auth }) {
  const [next, ask] = useState('');
  const commands = both(['auth', next || auth.mode], 'PUT', '/v1/auth', { body: JSON.stringify({ mode: next || auth.mode }) });
  return html`<div class="mode">
    <label>Logins <select value=${auth.mode} onChange=${(/** @type {any} */ e) => { ask(e.target.value); e.target.value = auth.mode; }}>${Object.keys(MODES).map((mode) => html`<option key=${mode} value=${mode}>${mode}</option>`)}</select></label>
    <span class="soft">${MODES[auth.mode]}</span></div>
    ${auth.refusals.length > 0 && html`<section aria-labelledby="refused"><h2 id="refused">${auth.mode === 'trial' ? 'Who would be refused' : 'Who was refused'}</h2>
      <div class="scroll" tabindex="0" role="region" aria-label="Refusals"><table class="data snug"><thead><tr><th scope="col">user</th><th scope="col">from</th><th scope="col">lacks</th><th scope="col" class="number">times</th><th scope="col">last</th></tr></thead>
      <tbody>${auth.refusals.map((one, at) => html`<tr key=${at}><th scope="row">${one.user ?? 'not logged in'}</th><td>${one.from}</td><td>${one.lacks}</td><td class="number">${count(one.count)}</td><td>${one.last}<${Local} time=${one.last} /></td></tr>`)}</tbody></table></div></section>`}
    ${next && html`<${Confirm} title=${`Logins: ${next}`} action=${`Turn to ${next}`} ofCluster commands=${commands} close=${() => ask('')} act=${() => change(`Logins are ${next}`, ['auth', next], 'PUT', '/v1/auth', { mode: next }, { mode: auth.mode })}>
      <p>${MODES[next]}</p>${next === 'on' && html`<p>Admins: ${auth.admins.join(', ') || 'none'}. Programs without a token are refused from then on.</p>`}</${Confirm}>`}`;
}

/** The form for a user, or for a token, whose secret is told once. @param {{kind: string, close: () => void}} props */
function NewAccount({ kind, close }) {
  const [wrong, fail] = useState(/** @type {unknown} */ (null));
  const [secret, tellSecret] = useState('');
  /** @param {SubmitEvent} event */
  const submit = async (event) => {
    event.preventDefault();
    const form = new FormData(/** @type {HTMLFormElement} */ (event.target));
    const text = (/** @type {string} */ name) => String(form.get(name) ?? '');
    const rights = words(text('rights'));
    try {
      if (kind === 'user') {
        const password = text('password') ? { password: text('password') } : {};
        await write('PUT', `/v1/users/${encodeURIComponent(text('name'))}`, { body: JSON.stringify({ rights, ...password }), headers: { 'if-none-match': '*' } });
        // A password belongs neither into a command nor into the shell's history.
        const hidden = text('password') ? { password: 'PASSWORD' } : {};
        const commands = both(['user', 'create', text('name'), ...rights, ...(text('password') ? [] : ['--no-password'])], 'PUT', `/v1/users/${encodeURIComponent(text('name'))}`, { body: JSON.stringify({ rights, ...hidden }), headers: { 'if-none-match': '*' } });
        tell({ text: `Created ${text('name')}`, commands, undo: () => write('DELETE', `/v1/users/${encodeURIComponent(text('name'))}`) });
        close();
      } else {
        const body = JSON.stringify({ name: text('name'), rights });
        const answer = await send('POST', '/v1/tokens', { body });
        tellSecret((await answer.json()).token);
        tell({ text: `Created the token ${text('name')}`, commands: both(['token', 'create', text('name'), ...rights], 'POST', '/v1/tokens', { body }), undo: () => write('DELETE', `/v1/tokens/${encodeURIComponent(text('name'))}`) });
      }
      changes.set(changes.value + 1);
    } catch (error) {
      fail(error);
    }
  };
  if (secret) {
    return html`<${Dialog} title="The token" close=${close}><div><p>It is shown this once.</p><p class="command"><code>${secret}</code> <${CopyButton} text=${secret} label="Copy" /></p></div></${Dialog}>`;
  }
  return html`<${Dialog} title=${`New ${kind}`} close=${close}><form onSubmit=${submit}>
    <label>Name <input name="name" required autocomplete="off" autocapitalize="off" spellcheck=${false} /></label>
    <label>Rights <input name="rights" placeholder="read write:orders" autocomplete="off" autocapitalize="off" spellcheck=${false} /></label>
    <p class="soft">read, insert, write, schema, monitor, backup, archive, admin, or as:USER. A colon names tables: write:orders,log_% or "read:Order Details"</p>
    <p class="soft">Rights to tables hold in the database default. For another, put its name in front: shop/write:orders or shop/admin</p>
    ${kind === 'user' && html`<label>Password <input name="password" type="password" minlength="10" autocomplete="new-password" /></label><p class="soft">At least 10 characters. Without one nobody logs in as this user.</p>`}
    <${Failed} of=${wrong} />
    <footer><button type="button" onClick=${close}>Cancel</button><button class="primary">Create ${kind}</button></footer>
  </form></${Dialog}>`;
}
