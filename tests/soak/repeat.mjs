// The loop of the JavaScript workloads. workloads.sh describes its files.

import { AssertionError } from 'node:assert';
import { randomUUID } from 'node:crypto';
import { appendFileSync, existsSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';

export const connection = { url: process.env.DATABASE_URL ?? '', authToken: process.env.DDB_TOKEN };

/**
 * Repeats an operation with a new key each time. Errors are expected while nodes fail; failed assertions are fatal.
 * @param {string} name
 * @param {number} meanPauseMs
 * @param {(key: string) => Promise<void>} operation
 */
export async function repeat(name, meanPauseMs, operation) {
  while (!existsSync('stop')) {
    const key = randomUUID();
    const start = Date.now();
    try {
      await operation(key);
      appendFileSync(`${name}.journal`, `${key} ${start / 1000} ${Date.now() / 1000}\n`);
    } catch (error) {
      if (error instanceof AssertionError || !(error instanceof Error)) throw error;
      console.log(`failed: ${error.cause ?? error}`);
    }
    await setTimeout(2 * meanPauseMs * Math.random());
  }
}
