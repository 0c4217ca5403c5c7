/**
 * The login form, if the cluster requires a login.
 */

import { locked, relayed, returns, send, token } from './api.js';
import { Failed } from './parts.js';
import { html, useState } from './preact.js';
import { Title } from './route.js';

export function Login() {
  const [wrong, fail] = useState(/** @type {unknown} */ (null));
  const [busy, work] = useState(false);
  if (relayed()) return html`<div class="empty"><${Title} of="This link has ended" /><p>Run <code>ddb dashboard</code> again, and open the link that it prints.</p></div>`;
  /** @param {SubmitEvent} event */
  const submit = async (event) => {
    event.preventDefault();
    const form = new FormData(/** @type {HTMLFormElement} */ (event.target));
    work(true);
    fail(null);
    try {
      token.set('');
      const answer = await send('POST', '/v1/login', { body: JSON.stringify({ user: form.get('user'), password: form.get('password') }) });
      token.set((await answer.json()).token);
      locked.set(false);
      returns.set(returns.value + 1);
    } catch (error) {
      fail(error);
    }
    work(false);
  };
  return html`<form class="login" onSubmit=${submit}>
    <${Title} of="Log in" />
    <p class="soft">This tab forgets it when it is closed.</p>
    <label>User <input name="user" autocomplete="username" autocapitalize="off" spellcheck=${false} required /></label>
    <label>Password <input name="password" type="password" autocomplete="current-password" required /></label>
    <${Failed} of=${wrong} />
    <button class="primary" disabled=${busy}>Log in</button>
  </form>`;
}
