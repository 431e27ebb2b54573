// Writes backups with several releases, and checks which releases can read them.

import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { expect, onTestFinished } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { eventually } from '../support/until.ts';
import { Sandbox } from './support.ts';

/** How each release reports a backup that it cannot read. */
const refusal = /state differs|makes another state|format \d/;

/** A single node that backs up to the directory `store`. */
export class BackedUpNode {
  #process;

  constructor(sandbox, name, [port, etcdPort]) {
    Object.assign(this, { sandbox, name, address: `127.0.0.1:${port}`, etcdPort });
  }

  static async create(name = 'prod', sandbox = undefined) {
    const node = new BackedUpNode(sandbox ?? new Sandbox(), name, await freePorts(2));
    if (sandbox !== undefined) return node;
    onTestFinished(() => node.sandbox.remove());
    mkdirSync(node.sandbox.path('store'));
    expect(await node.sandbox.run('current', 'doozer backup init store')).toMatchObject({
      code: 0,
    });
    return node;
  }

  #line(data) {
    return `doozerd -c ${this.name} -l ${this.address} -w false -data ${data} -backup store`;
  }

  async start(version) {
    const etcd = version === '0.2.0' ? '' : ` --etcd 127.0.0.1:${this.etcdPort}`;
    this.#process = this.sandbox.start(version, this.#line(this.name) + etcd);
    this.client = await this.sandbox.client(this.address, '');
  }

  /** A node uploads its last writes before it exits. */
  async stop() {
    await this.client.close();
    await this.#process.stop();
  }

  /** Waits until the backup has everything that the node has committed. */
  async backedUp() {
    const { commitIndex } = await this.client.health();
    const { clusterId } = (await this.client.members()).lineage;
    await eventually(() => {
      const names = readdirSync(this.sandbox.path('store', clusterId, '00000001-first/log'));
      const ends = names.map((name) => Number(/^\d+-(\d+)-/.exec(name)?.[1] ?? 0));
      expect(Math.max(...ends)).toBeGreaterThanOrEqual(commitIndex);
    });
  }

  /** Enables etcd's authentication, which needs behaviour version 5. */
  async enableAuth() {
    for (const [path, request] of [
      ['user/add', { name: 'root', password: 'secret' }],
      ['user/grant', { user: 'root', role: 'root' }],
      ['enable', {}],
    ]) {
      await eventually(async () => {
        const url = `http://127.0.0.1:${this.etcdPort}/v3/auth/${path}`;
        const response = await fetch(url, { method: 'POST', body: JSON.stringify(request) });
        expect(response.status, await response.text()).toBe(200);
      });
    }
  }

  get(version, path) {
    return this.sandbox.run(version, `doozer backup get -c ${this.name} store ${path}`);
  }

  restore(version, directory, flags = '') {
    const line = `doozerd restore ${directory} -from store -c ${this.name} -l ${this.address}`;
    return this.sandbox.run(version, line + flags);
  }

  /** Checks a restore, `backup get` and an automatic restore. The node must be stopped. */
  async expectRefusedBy(version) {
    const refused = { out: '', err: expect.stringMatching(refusal) };
    const empty = this.sandbox.start(version, this.#line(`empty-${version}`));
    expect(await this.restore(version, `refused-${version}`)).toMatchObject({
      ...refused,
      code: 1,
    });
    expect(existsSync(this.sandbox.path(`refused-${version}/node`))).toBe(false);
    expect(await this.get(version, '/file')).toMatchObject({ ...refused, code: 2 });
    await eventually(() => expect(empty.output).toMatch(refusal));
    await empty.stop();
  }
}
