import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { doozer } from '../../../../src/cli/doozer/main.ts';
import { openStore } from '../../../../src/io/object-store/index.ts';
import { initStore } from '../../../../src/server/backup/index.ts';
import { FakeTerminal } from '../../../cli/fake-terminal.ts';
import { rejectUnknownOptions } from '../../../support/options.ts';
import { eventually } from '../../../support/until.ts';
import { GrpcClient } from '../../api/etcd/support.ts';
import { damage, padUntilCompacted, sampleValue, shortLog, tinyValueCache } from './disk-values.ts';
import { TestNodes } from './test-nodes.ts';

const keyCount = 40;
const numbers = [...Array(keyCount).keys()];

/** Even values belong to files, and odd ones to the etcd keys `/kN`. */
export const pathOf = (n) => (n % 2 === 0 ? `/data/${n}` : `/etcd/k${n}=`);

/** Real nodes with sample values on disk, for tests that damage them. By default no log has a copy. */
export class DamagedCluster {
  nodes = new TestNodes();
  daemons = [];
  #grpcClients = [];

  static async start(
    { onTestFinished },
    size,
    { keepsLog = false, hasBackup = false, savesHistory = false, ...unknown } = {},
  ) {
    rejectUnknownOptions(unknown);
    const cluster = new DamagedCluster();
    onTestFinished(() => cluster.#end());
    cluster.options = {
      wal: { ...tinyValueCache.wal, reserveBytes: 65_536, ...(!keepsLog && shortLog) },
      snapshotEveryBytes: 50_000,
      catchUpLogBytes: 0,
      minVoters: 1,
      etcd: '127.0.0.1:0',
      ...(savesHistory && { eventSeconds: 86_400 }),
      ...(hasBackup && { backup: await createBackup(cluster.nodes.data('store')) }),
    };
    cluster.daemons = await cluster.nodes.voters(size, cluster.options);
    await cluster.#fill(keepsLog, hasBackup);
    return cluster;
  }

  async #fill(keepsLog, hasBackup) {
    const client = await this.client();
    await this.etcd();
    await Promise.all(numbers.map((n) => client.set(pathOf(n), sampleValue(n))));
    if (hasBackup)
      await eventually(async () =>
        expect(await this.run('backup', 'get', this.options.backup.url, pathOf(4))).toMatchObject({
          status: 0,
        }),
      );
    const directories = this.daemons.map((_, i) => this.data(i));
    await padUntilCompacted(client, directories, sampleValue(keyCount - 1), keepsLog);
  }

  data = (i = 0) => this.nodes.data(String(i));

  client = (i = 0) =>
    this.nodes.clientWith({ addresses: [this.daemons[i].address], onlyThese: true });

  async etcd(i = 0) {
    const etcd = new GrpcClient(this.daemons[i].etcdAddress);
    this.#grpcClients.push(etcd);
    await eventually(() => etcd.get('/'));
    return etcd;
  }

  /** The node then writes a snapshot only for a repair. */
  async restart(i = 0, whileStopped = () => {}) {
    await this.daemons[i].stop();
    await whileStopped();
    const options = {
      ...this.options,
      snapshotEveryBytes: 2 ** 26,
      listen: this.daemons[i].address,
    };
    this.daemons[i] = await this.nodes.start(String(i), options);
  }

  damageEverywhere(...damaged) {
    for (const i of this.daemons.keys())
      for (const n of damaged) damage(this.data(i), sampleValue(n));
  }

  async readiness(i = 0, query = '') {
    return (await (await fetch(`http://${this.daemons[i].address}/readyz${query}`)).text()).trim();
  }

  awaitReadiness = (expected, i = 0) =>
    eventually(async () => expect(await this.readiness(i)).toBe(expected));

  async run(...words) {
    const terminal = new FakeTerminal('', {});
    const status = await doozer(['--address', this.daemons[0].address, ...words], terminal);
    return { status, output: terminal.output, errors: terminal.errors };
  }

  async expectValues(i = 0, except = []) {
    const client = await this.client(i);
    const check = async (n) =>
      expect(Buffer.compare((await client.get(pathOf(n))).body, sampleValue(n)), pathOf(n)).toBe(0);
    await Promise.all(numbers.filter((n) => !except.includes(n)).map(check));
  }

  #end() {
    for (const client of this.#grpcClients) client.close();
    return this.nodes.end();
  }
}

async function createBackup(url) {
  mkdirSync(url);
  await initStore({ store: await openStore(url), key: null }, true);
  const program = join(import.meta.dirname, '../../../../bin/doozerd.js');
  return { url, keyFile: null, everyMs: 100, keep: { everyMs: 1e9, dailyMs: 1e9 }, program };
}
