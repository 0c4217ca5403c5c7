// Commands that edit an ORM's table `account`, and what the ORM's own filters must find afterwards.

import assert from 'node:assert/strict';

/** The ORM has created the first two accounts, in 2020, unpaid, never seen, and with a balance of 0.1. */
export const IDS = ['a', 'b', 'c'].map((digit) => `${digit}1b2c3d4-0000-4000-8000-00000000000f`);

/** The names of the accounts that each filter finds. `sameTime` looks up each `created` as the ORM has read it. */
export const EXPECTED = {
  ids: ['edited', 'imported', 'inserted'],
  sameTime: ['edited', 'imported', 'inserted'],
  lastHour: ['edited', 'inserted'],
  importedDate: ['imported'],
  paid: ['edited'],
  balance: ['edited'],
};

/**
 * @param {import('./project.mjs').Project} project
 * @param {string} more Further values for the first account.
 * @param {number} [unitMs] The unit of times in milliseconds, if the ORM stores them as numbers.
 */
export async function editAccounts(project, more = '', unitMs = 0) {
  /** @type {(word: string, ms: number) => string | number} */
  const time = (word, ms) => (unitMs ? Math.floor(ms / unitMs) : word);
  project.write('accounts.csv', `id,name,created\n${IDS[1]},imported,${time('31.01.2021', Date.UTC(2021, 0, 31))}\n`);
  const output = await project.sh(`
    ddb update account ${IDS[0]} name=edited created=${time('now', Date.now())} paid=true balance+=0.2 ${more}
    ddb import account accounts.csv --on-conflict update ${unitMs ? '' : '--dates %d.%m.%Y'}
    ddb insert account ${IDS[2]} name=inserted created=${time('-10m', Date.now() - 600_000)} paid=false balance=5`);
  assert.doesNotMatch(output, /^warning/m);
}
