// The cluster of the drivers' tests, which `run` copies here, with requests to its HTTP API.

import { once } from 'node:events';
import { Cluster as DriversCluster, waitFor } from './drivers-cluster.mjs';

/** Waits until `check` holds; it may fail meanwhile. */
export const until = (what, check) => waitFor(what, () => check().catch(() => false));

export class Cluster extends DriversCluster {
  static start(options) {
    return super.start({ name: 'demo', master: true, exact: false, ...options });
  }

  /** Waits until all nodes are up and the master leads. A further shard is not healthy until it has been added. */
  async ready() {
    await until('a healthy cluster', async () => {
      const status = await this.get('/v1/status');
      return status.healthy || status.leader.id > 100;
    });
  }

  async kill(id) {
    const node = this.processes[id % 100 - 1];
    if (node.kill('SIGKILL')) await once(node, 'exit');
  }

  address(id) {
    return this.urls[id % 100 - 1];
  }

  async get(path, id = 1) {
    return (await fetch(this.address(id) + path)).json();
  }

  async send(method, path, body, id = 1) {
    const answer = await fetch(this.address(id) + path, {
      method, headers: { 'content-type': 'application/json' }, body: typeof body === 'string' ? body : JSON.stringify(body),
    });
    if (!answer.ok) throw new Error(`${method} ${path}: ${await answer.text()}`);
    return answer.text();
  }
}
