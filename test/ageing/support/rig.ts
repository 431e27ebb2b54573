// Two voters with the budgets of 256 MiB, and any other processes of a row. Clients use the follower.
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'vitest';
import { freeAddresses } from '../../../firedrills/support/processes.ts';
import { Subprocess } from '../../../firedrills/support/subprocess.ts';
import {
  createProbeEnv,
  measureOwnUsage,
  measureProbes,
} from '../../../firedrills/support/usage.ts';
import { connect, del, put } from '../../../src/client/connect/index.ts';
import { eventually, until } from '../../support/until.ts';

export const program = fileURLToPath(new URL('program.mjs', import.meta.url));
export const operatorSecret = 'the-secret-of-the-operator';
const [kib, mib] = [2 ** 10, 2 ** 20];

/** The history and the log are as short as possible, so that they do not count as growth. */
const nodeOptions = {
  clusterName: 'ageing',
  bootUri: null,
  tls: null,
  version: '1.2.3',
  logLevel: 'error',
  secrets: { rw: operatorSecret, ro: '' },
  isWebAddressExplicit: true,
  webEdit: true,
  minVoters: 2,
  pulseMs: 1000,
  silenceMs: 0,
  promoteAfterMs: 50,
  timing: { tickMs: 50, heartbeatTicks: 2, electionTimeoutTicks: 1200 },
  memoryLimits: { heapBytes: 128 * mib, processBytes: 256 * mib },
  historyRevisions: 10_000,
  historySeconds: 1,
  eventSeconds: 0,
  snapshotEveryBytes: mib,
  catchUpLogBytes: 0,
  etcdBcryptCost: 4,
  wal: {
    segmentBytes: 4 * mib,
    firstSegmentBytes: 4 * mib,
    reserveBytes: 0,
    readableBytes: 0,
    valueCacheBytes: 16 * kib,
    valueFileBytesMin: mib,
  },
};

export const connectTo = (address, secret, options = {}) =>
  connect({
    addresses: [address],
    onlyThese: true,
    secret,
    openTimeoutMs: 60_000,
    requestTimeoutMs: 60_000,
    ...options,
  });

export class Rig {
  readonly directory = mkdtempSync(join(tmpdir(), 'doozer-ageing-'));
  /** The addresses of each node. */
  readonly nodes = {};
  /** An operator's client of the leader. */
  operator;
  accountSecret;
  readonly #processes = new Map();
  readonly #cleanups = [];

  async open(leaderOptions = {}) {
    for (const name of ['probes', 'disks'])
      mkdirSync(join(this.directory, name), { recursive: true });
    await this.startNode('leader', { attach: [], ...leaderOptions });
    this.operator = await connectTo(this.nodes.leader.listen, operatorSecret);
    this.atEnd(() => this.operator.close());
    await this.startNode('follower');
    await this.operator.set('/ctl/cal/1', '');
    await until(async () => (await this.operator.get('/ctl/cal/1')).text() !== '');
    this.accountSecret = await this.addAccount('app');
    // A client that may read only a part of the tree takes other paths through the node.
    await this.operator.set('/hidden', '');
    await this.untilServing('follower');
  }

  async addAccount(name, limits = undefined) {
    const secret = `${name}.${'A'.repeat(32)}`;
    const secrets = [
      { salt: 'salt', sha256: createHash('sha256').update(`salt${secret}`).digest('hex') },
    ];
    const write = ['/app', '/etcd', '/service', '/ctl/keys'].flatMap((path) => [
      path,
      `${path}/**`,
    ]);
    await this.operator.setJson(`/ctl/access/${name}`, { read: [], write, secrets, limits });
    return secret;
  }

  /** Returns the path of a directory whose files are counted. */
  disk(name) {
    return join(this.directory, 'disks', name);
  }

  async startNode(name, options = {}) {
    const [listen, web, etcd] = await freeAddresses(3);
    this.nodes[name] = { listen, web, etcd };
    const own = { attach: [this.nodes.leader.listen], dataDirectory: this.disk(name) };
    const all = { ...nodeOptions, ...this.nodes[name], ...own, ...options };
    this.start(name, ['node'], { DAEMON_OPTIONS: JSON.stringify(all) });
    await this.untilServing(name);
  }

  async untilServing(name) {
    await until(() => {
      this.#processes.get(name).running.expectRunning();
      return connectTo(this.nodes[name].listen, operatorSecret, { openTimeoutMs: 2000 })
        .then((client) => client.revision().finally(() => client.close()))
        .then(Boolean, () => false);
    });
  }

  start(name, args, variables = {}) {
    const env = {
      PATH: process.env.PATH,
      HOME: this.disk(name),
      DRILL_HOST: name,
      DOOZER_URI: `doozer:?ca=${this.nodes.leader?.listen}&sk=${operatorSecret}`,
      // A supervisor's watchdog would kill it during a snapshot.
      USAGE_SNAPSHOTS: name !== 'supervisor' ? process.env.USAGE_SNAPSHOTS : '',
      ...createProbeEnv(join(this.directory, 'probes')),
      ...variables,
    };
    const options = { env, logFile: join(this.directory, `${name}.log`), isTethered: true };
    const running = new Subprocess([process.execPath, program, ...args], options);
    this.#processes.set(name, { running, args, variables });
    return running;
  }

  async stop(name, signal = 'SIGTERM') {
    await this.#processes.get(name).running.stop(signal);
    this.#processes.delete(name);
  }

  async restart(name, signal = 'SIGTERM') {
    const { args, variables } = this.#processes.get(name);
    await this.stop(name, signal);
    this.start(name, args, variables);
    if (name in this.nodes) await this.untilServing(name);
  }

  /** Creates and deletes a file in a new directory. */
  changeTree(name) {
    const path = `/app/${name}-change/file`;
    return this.operator.transact({ ifTrue: [put(path, ''), del(path)] });
  }

  /** Returns every figure that must not grow, as in `follower node: bytes`. */
  async measure() {
    await this.#flush();
    const figures = {};
    const add = (name, value) => {
      figures[name] = (figures[name] ?? 0) + value;
    };
    const usages = await measureProbes(join(this.directory, 'probes'));
    for (const [name, usage] of usages.set('library 0', await measureOwnUsage())) {
      const role = name.replace(/ \d+$/, '');
      add(`${role}: bytes`, usage.heapBytes + usage.bufferBytes);
      add(`${role}: descriptors`, usage.descriptors);
    }
    for (const [name, { running }] of this.#processes) {
      running.expectRunning();
      expect(Object.keys(figures).join()).toContain(`${name} `);
    }
    const files = await eventually(() => readdirSync(this.disk(''), { recursive: true }));
    for (const file of files) {
      const [owner] = file.split('/');
      add(`${owner}: files`, 1);
      add(
        `${owner}: bytes on disk`,
        statSync(this.disk(file), { throwIfNoEntry: false })?.size ?? 0,
      );
    }
    add('tree: files', (await this.operator.admin.usage('/', 0))[0].files);
    add('tree: leases', (await this.operator.admin.leases()).length);
    return figures;
  }

  /** Causes a snapshot, and waits until the history is empty. */
  async #flush() {
    const { operator } = this;
    await operator.set('/flush', new Uint8Array(nodeOptions.snapshotEveryBytes));
    await operator.delete('/flush');
    const revision = await operator.set('/flush', '');
    await operator.set('/flush', '');
    const isCompacted = ({ code }) => code === 'ERR_COMPACTED';
    for (const name of Object.keys(this.nodes).filter((one) => this.#processes.has(one))) {
      const client = await connectTo(this.nodes[name].listen, operatorSecret);
      await until(
        () => client.wait('/flush', revision).then(() => false, isCompacted),
        'a compaction',
        100,
      );
      // A local read drops the node's record of earlier commits.
      await client.get('/flush', { local: true });
      await client.close();
    }
  }

  atEnd(cleanup) {
    this.#cleanups.unshift(cleanup);
  }

  readLogs() {
    return [...this.#processes]
      .map(([name, { running }]) => `${name}:\n${running.tail()}`)
      .join('\n');
  }

  async close() {
    for (const cleanup of this.#cleanups) await cleanup();
    for (const [name, { running }] of [...this.#processes].reverse())
      await (name in this.nodes ? running.kill() : running.end());
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 10 });
  }
}
