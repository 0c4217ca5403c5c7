// A workload: Payload CMS creates, edits and reads versioned documents. It runs from a copy beside the driver tests.

import { start } from '../payload/app.mjs';
import { connection, repeat } from './repeat.mjs';

const payload = await start(connection, []);

/** Applies what `payload migrate:create` generates. A push, as in development, would drop the other workloads' tables. */
async function migrate() {
  const { generateDrizzleJson, generateMigration } = payload.db.requireDrizzleKit();
  const statements = await generateMigration(await generateDrizzleJson({}), await generateDrizzleJson(payload.db.schema));
  await payload.db.client.batch(statements, 'write');
}

/** @param {string} code */
async function publish(code) {
  const collection = 'recipes';
  const data = { code, name: 'bread', hours: 1, steps: [{ action: 'mix' }, { action: 'bake' }], _status: 'published' };
  const { id } = await payload.create({ collection, data });
  await payload.update({ collection, id, data: { hours: 2 } });
  // Payload 3.90 ignores the error of a failed COMMIT, so only a read shows that a write was acknowledged.
  const stored = await payload.findByID({ collection, id });
  if (stored.hours !== 2) throw new Error('Payload reported an update that was not committed');
}

await migrate();
await repeat('payload', 2000, publish);
await payload.destroy();
