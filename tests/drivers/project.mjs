// An application's directory, whose commands use a cluster and the installed npm packages.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';

/** Keeps npx and Prisma off the network. `prisma generate` downloads the schema engine unless given one, but never needs it. */
const OFFLINE = { npm_config_offline: 'true', npm_config_update_notifier: 'false', CHECKPOINT_DISABLE: '1', PRISMA_SCHEMA_ENGINE_BINARY: '/bin/false' };

export class Project {
  /**
   * @param {import('./cluster.mjs').Cluster} cluster
   * @param {string} packageDirectory The parent of the project's `node_modules`.
   */
  constructor(cluster, packageDirectory = '.') {
    this.directory = mkdtempSync(join(cluster.directory, 'project-'));
    symlinkSync(resolve(packageDirectory, 'node_modules'), this.path('node_modules'));
    symlinkSync(resolve(process.env.DDB_BINARY ?? 'ddb'), this.path('ddb'));
    this.write('package.json', '{ "type": "module" }');
    this.env = {
      ...cluster.env,
      ...OFFLINE,
      PATH: [this.directory, this.path('node_modules/.bin'), cluster.env.PATH].join(':'),
      DATABASE_URL: cluster.urls[1],
      DDB_ENDPOINTS: cluster.urls.join(','),
    };
  }

  /** @param {string} name */
  path(name) {
    return join(this.directory, name);
  }

  /** @param {string} name */
  read(name) {
    return readFileSync(this.path(name), 'utf8');
  }

  /**
   * @param {string} name
   * @param {string} content
   */
  write(name, content) {
    mkdirSync(dirname(this.path(name)), { recursive: true });
    writeFileSync(this.path(name), content);
  }

  /**
   * Runs a shell script, and returns its stdout and stderr. Rejects if it fails.
   * @param {string} script
   */
  async sh(script) {
    const child = spawn('sh', ['-ec', `exec 2>&1\n${script}`], { cwd: this.directory, env: this.env, stdio: ['ignore', 'pipe', 'ignore'] });
    const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'close')]);
    assert.equal(code, 0, `${script}\n${output}`);
    return output.trim();
  }

  /**
   * Runs a section of docs/orms.md: saves the blocks marked `file=NAME`, runs `sh` blocks, and checks `console` blocks.
   * @param {string} heading
   */
  async runManualSection(heading) {
    const section = readFileSync('orms.md', 'utf8').split('\n## ').find((part) => part.startsWith(`${heading}\n`));
    assert.ok(section && section.includes('```console'), `section "${heading}" has no example`);
    const withoutTimes = (/** @type {string} */ output) => output.trim().replace(/^\d\d:\d\d:\d\d/gm, 'TIME');
    for (const [, language, file, body] of section.matchAll(/^```(\w+)(?: file=(\S+))?\n(.*?)^```$/gms)) {
      if (file) this.write(file, body);
      else if (language === 'sh') await this.sh(body);
      else {
        for (const step of body.split(/^\$ /m).slice(1)) {
          const [command, ...expected] = step.split('\n');
          assert.equal(withoutTimes(await this.sh(command)), withoutTimes(expected.join('\n')));
        }
      }
    }
  }
}
