// A browser for the tests, which fails a page that breaks its policy, logs an error, or asks another host.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { chromium } from 'playwright-core';

const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

// Without these Chromium asks its makers' hosts by itself.
const QUIET = ['--disable-background-networking', '--disable-component-update', '--disable-sync', '--no-first-run'];

/** How many times slower than promised a page may be on a busy machine; PATIENCE=1 requires what is promised. */
export const PATIENCE = Number(process.env.PATIENCE ?? 5);

export function launch() {
  return chromium.launch({ executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium', args: QUIET });
}

/**
 * A page at an address; `page.faults` has what it did wrong. With DASHBOARD_FILES its files come from that folder, so that
 * a change is tried without a build.
 *
 * Tests click faster than people, so each click counts as a first one, unless the test is about `doubleClicks`.
 */
export async function open(browser, address, { doubleClicks, ...options } = {}) {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, acceptDownloads: true, ...options });
  // Input between two clicks parts them.
  if (!doubleClicks) await context.addInitScript(() => addEventListener('pointerdown', () => window.dispatchEvent(new Event('input')), true));
  const page = await context.newPage();
  page.setDefaultTimeout(60_000);
  page.faults = [];
  page.requests = [];
  page.on('pageerror', (error) => page.faults.push(`error: ${error.stack}`));
  page.on('console', (message) => {
    // A node that is gone or refuses something is part of some tests.
    if (message.type() === 'error' && !message.text().startsWith('Failed to load resource')) page.faults.push(message.text());
  });
  page.on('request', (request) => {
    const { host, protocol } = new URL(request.url());
    page.requests.push(request);
    if (protocol !== 'data:' && protocol !== 'blob:' && host !== new URL(address).host) page.faults.push(`asks ${request.url()}`);
  });
  if (process.env.DASHBOARD_FILES) {
    await page.route('**/dashboard/*', (route) => {
      const name = new URL(route.request().url()).pathname.split('/').pop();
      const contentType = name.endsWith('.css') ? 'text/css' : 'text/javascript';
      return route.fulfill({ path: `${process.env.DASHBOARD_FILES}/${name}`, contentType });
    });
  }
  await page.goto(address);
  return page;
}

/** Requires that axe finds nothing on the page, as it is now. */
export async function accessible(page, what) {
  // The page's policy lets no script in; the debugger is not bound by it.
  await page.evaluate(AXE);
  const found = await page.evaluate(async () => {
    const rules = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice'];
    const result = await window.axe.run(document, { runOnly: rules });
    return result.violations.flatMap((rule) => rule.nodes.map((node) => `${rule.id}: ${rule.help}\n  ${node.html}\n  ${node.failureSummary}`));
  });
  assert.deepEqual(found, [], `${what}: axe`);
}

/** Whether the middle of an element is on the screen and not covered. */
export function inSight(locator) {
  return locator.evaluate((element) => {
    const { x, y, width, height } = element.getBoundingClientRect();
    return element.contains(document.elementFromPoint(x + width / 2, y + height / 2));
  });
}

/** Requires that only tables and the like scroll sideways. */
export async function fits(page, what) {
  const [inner, outer] = await page.evaluate(() => {
    const main = document.querySelector('main');
    return [Math.max(main.scrollWidth, document.documentElement.scrollWidth - main.offsetLeft), main.clientWidth];
  });
  assert.ok(inner <= outer, `${what} is ${inner} pixels wide in ${outer}`);
}

/** Presses the Undo of the last message, and confirms its preview. */
export async function undo(page) {
  await page.locator('.dock').getByRole('button', { name: /^Undo/ }).click();
  await page.getByRole('button', { name: 'Undo it' }).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

/** Runs statements on the page of SQL, with writes allowed. */
export async function runSql(page, text) {
  await page.getByLabel('Allow writes').check();
  await page.getByRole('button', { name: /^Run/ }).waitFor();
  await page.getByRole('textbox', { name: 'Query' }).fill(text);
  await page.keyboard.press('Control+Enter');
}
