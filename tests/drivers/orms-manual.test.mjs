// Runs the examples of docs/orms.md, except Prisma's, which needs the packages of prisma/.

import { test } from 'node:test';
import { Cluster } from './cluster.mjs';
import { Project } from './project.mjs';

for (const headings of [['Drizzle', "Commands on an application's data"], ['Kysely', 'knex']]) {
  test(`examples: ${headings.join(', ')}`, async (t) => {
    const cluster = await Cluster.start({ database: 'shop' });
    t.after(() => cluster.stop());
    const project = new Project(cluster);
    for (const heading of headings) await project.runManualSection(heading);
  });
}
