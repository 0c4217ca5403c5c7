// A client that hangs in a write transaction until it gets SIGCONT. By then, others must have changed the accounts.

import assert from 'node:assert/strict';
import { createClient } from '@libsql/client';
import { connection } from './repeat.mjs';

const tx = await createClient(connection).transaction('write');
await tx.execute('UPDATE accounts SET balance = balance + 1');
await tx.execute("INSERT INTO counters VALUES ('hung', 0, 0)");
process.kill(process.pid, 'SIGSTOP');
await assert.rejects(tx.execute('SELECT * FROM accounts'), { code: 'TRANSACTION_LOST' });
await assert.rejects(tx.commit(), { code: 'TRANSACTION_LOST' });
