// Three members in small pods, filled through the etcd API up to their default quotas.
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../../src/base/index.ts';
import { etcdErrors } from '../../src/protocol/etcd/index.ts';
import { DrillCluster } from '../support/cluster.ts';
import { GrpcClient } from '../support/etcd/grpc-client.ts';
import { formatMib, limitMemory, statusKib } from '../support/health.ts';
import { type Doozerd, freeAddresses, type Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, until } from '../support/wait.ts';

export type EtcdScenario = {
  readonly name: string;
  readonly limitMib: 256 | 512;
  readonly valueBytes: number;
  /** Leaves the heap at its size for the whole machine, as under the limit of a systemd slice. */
  readonly isLimitHidden?: boolean;
};

const members = [0, 1, 2];
const writers = 8;
const putsPerTransaction = 100;
const waitMaxMs = 60_000;
const allKeys = { key: '/registry/', rangeEnd: '/registry0' };

/** Returns the command prefix that gives a node the memory of a container. */
export const limitToPod = (limitMib: number): string[] => [
  'env',
  // The heap that V8 chooses in a container of 256 or 512 MiB. It does not see `ulimit -d`.
  `NODE_OPTIONS=--max-old-space-size=256 --max-semi-space-size=${Math.ceil(limitMib / 128)}`,
  ...limitMemory(limitMib),
];

/** Returns a key of 56 bytes. Consecutive ones are scattered over the namespaces. */
function toKey(n: number): string {
  const hash = Math.imul(n + 1, 0x9e3779b1) >>> 0;
  const team = String(hash % 499).padStart(3, '0');
  const service = `${hash.toString(16).padStart(8, '0')}-${String(n).padStart(7, '0')}`;
  return `/registry/small-things/team-${team}/service-${service}`;
}

export async function runEtcdScenario(
  scratch: Scratch,
  reporter: Reporter,
  { name, limitMib, valueBytes, isLimitHidden = false }: EtcdScenario,
): Promise<void> {
  const limit = isLimitHidden ? limitMemory : limitToPod;
  const pods = await Pods.start(scratch, reporter, limit(limitMib));
  const step = async (title: string, action: () => Promise<void>): Promise<void> => {
    await Promise.race([action(), pods.crashed]);
    reporter.result(`${name}: peak resident memory ${title}: ${pods.takePeaks()}`);
  };
  let transactions: number[] = [];
  const keyCount = () => transactions.length * putsPerTransaction;

  await step('while filling', async () => {
    transactions = await fill(pods, valueBytes);
    reporter.result(`${name}: ${keyCount()} keys, then "${etcdErrors.noSpace.message}"`);
    await pods.expectKeys(keyCount());
  });
  await step('while restarting', async () => {
    await pods.restart(members);
    await pods.expectKeys(keyCount());
  });
  await step('while the third receives a snapshot', async () => {
    const { logFile } = await pods.kill(2);
    const logBytes = statSync(logFile).size;
    await overwrite(pods, valueBytes, [...transactions, ...transactions]);
    pods.setLimit(2, limit(Math.floor(0.98 * limitMib)));
    await pods.restart([2]);
    await pods.expectKeys(keyCount());
    const isBySnapshot = readFileSync(logFile).includes('snapshot installed', logBytes);
    expect(isBySnapshot, 'the member installed a snapshot while its own tree was at the quota');
  });
  pods.setLimit(2, limit(limitMib));
  await step('while backing up', async () => {
    const store = mkdtempSync(join(scratch.folder, 'store-'));
    await pods.backUp(store);
    const storedBytes = readdirSync(store, { recursive: true, encoding: 'utf8' })
      .map((name) => statSync(join(store, name), { throwIfNoEntry: false })?.size ?? 0)
      .reduce((sum, size) => sum + size, 0);
    expect(
      storedBytes > keyCount() * valueBytes,
      `a backup of ${storedBytes} bytes has all values`,
    );
    await pods.expectKeys(keyCount());
    for (const index of members) {
      const bytes = await pods.withClient(index, countSnapshotBytes);
      expect(bytes > keyCount() * valueBytes, `a snapshot of ${bytes} bytes has all values`);
    }
  });
  await step('while deleting', async () => {
    await pods.withClient(0, (client) => client.call('deleteRange', allKeys));
    await pods.expectKeys(0);
    await until('a write to succeed again', waitMaxMs, () =>
      pods.withClient(0, (client) => put(client, 0, valueBytes)),
    );
    await pods.expectKeys(putsPerTransaction);
  });
  for (const index of members) await pods.kill(index);
}

const put = (client: GrpcClient, transaction: number, valueBytes: number) =>
  client.call('txn', {
    success: Array.from({ length: putsPerTransaction }, (_, i) => ({
      requestPut: {
        key: toKey(transaction * putsPerTransaction + i),
        value: randomBytes(valueBytes),
      },
    })),
  });

/** Reads a snapshot as `etcdctl snapshot save` does. */
async function countSnapshotBytes(client: GrpcClient): Promise<number> {
  const stream = client.stream('snapshot').send({}).halfClose();
  let bytes = 0;
  stream.raw.on('data', () => {
    for (const { blob } of stream.responses.splice(0)) bytes += blob.length;
  });
  const error = await stream.ended;
  if (error !== null) throw error;
  return bytes;
}

/** Runs the writers, spread over the given members. */
async function runWriters(
  pods: Pods,
  indexes: readonly number[],
  write: (client: GrpcClient) => Promise<void>,
): Promise<void> {
  const start = (_: unknown, i: number) => pods.withClient(indexes[i % indexes.length] ?? 0, write);
  await Promise.all(Array.from({ length: writers }, start));
}

/** Creates keys until every writer is refused, and returns the transactions that succeeded. */
async function fill(pods: Pods, valueBytes: number): Promise<number[]> {
  const accepted: number[] = [];
  let next = 0;
  await runWriters(pods, members, async (client) => {
    for (let isFull = false; !isFull;) {
      const transaction = next++;
      // A retry after an election may be refused although the first attempt took effect.
      const key = toKey(transaction * putsPerTransaction);
      await until('a write to succeed or be refused', waitMaxMs, async () => {
        try {
          await put(client, transaction, valueBytes);
        } catch (error) {
          if (errorMessage(error) !== etcdErrors.noSpace.message) throw error;
          isFull = true;
          if ((await client.call('range', { key })).count === 0) return false;
        }
        return accepted.push(transaction);
      });
    }
  });
  return accepted;
}

function overwrite(pods: Pods, valueBytes: number, transactions: number[]): Promise<void> {
  const remaining = transactions.values();
  return runWriters(pods, [0, 1], async (client) => {
    for (const transaction of remaining)
      await until('an overwrite at the quota', waitMaxMs, () =>
        put(client, transaction, valueBytes),
      );
  });
}

class Pods {
  readonly #cluster: DrillCluster;
  readonly #endpoints: readonly string[];
  readonly #nodes: Doozerd[] = [];
  /** The peak of each member's earlier processes since `takePeaks`. */
  readonly #peakKib = members.map(() => 0);
  #onCrash: (error: Error) => void = () => {};
  /** Rejects when a node exits by itself. */
  readonly crashed = new Promise<never>((_, reject) => {
    this.#onCrash = reject;
  });

  private constructor(cluster: DrillCluster, endpoints: readonly string[]) {
    this.#cluster = cluster;
    this.#endpoints = endpoints;
  }

  static async start(scratch: Scratch, reporter: Reporter, via: string[]): Promise<Pods> {
    const cluster = await DrillCluster.plan(scratch, 3, '--member-timeout', '0', '--log-kept', '0');
    const endpoints = await freeAddresses(3);
    for (const [index, endpoint] of endpoints.entries()) {
      cluster.argsAt.set(index, ['--etcd', endpoint]);
      cluster.viaAt.set(index, via);
    }
    const pods = new Pods(cluster, endpoints);
    for (const [index, node] of (await cluster.startThreeVoters(reporter)).entries())
      pods.#supervise(index, node);
    await pods.expectKeys(0);
    return pods;
  }

  async withClient<T>(index: number, action: (client: GrpcClient) => Promise<T>): Promise<T> {
    const client = new GrpcClient(this.#endpoints[index] ?? '');
    try {
      return await action(client);
    } finally {
      client.close();
    }
  }

  /** Waits until every member serves a linearizable read, and verifies its number of keys. */
  async expectKeys(expected: number): Promise<void> {
    for (const index of members) {
      const read = () =>
        this.withClient(index, (client) => client.call('range', { ...allKeys, countOnly: true }));
      const { count } = (await until(`member ${index} to serve`, waitMaxMs, read, 200)).value;
      expect(count === expected, `member ${index} has ${expected} keys, not ${count}`);
    }
  }

  async kill(index: number): Promise<Doozerd> {
    const node = this.#nodes[index] as Doozerd;
    if (node.isRunning) this.#recordPeak(index, node);
    await node.kill();
    return node;
  }

  /** Takes effect at the member's next start. */
  setLimit(index: number, via: string[]): void {
    this.#cluster.viaAt.set(index, via);
  }

  async restart(indexes: readonly number[]): Promise<void> {
    await Promise.all(indexes.map((index) => this.kill(index)));
    for (const index of indexes) this.#supervise(index, this.#cluster.start(index));
  }

  /** Restarts the members with a new backup store, and waits until it contains all data. */
  async backUp(store: string): Promise<void> {
    const cluster = this.#cluster;
    const { status, stderr } = await cluster.doozer([0], ['backup', 'init', store]);
    expect(status === 0, `the store is initialised (${stderr.trim()})`);
    for (const [index, args] of cluster.argsAt)
      cluster.argsAt.set(index, [...args, '--backup', store]);
    await this.restart(members);
    const readStatus = async () => {
      const { stdout } = await cluster.doozer(members, ['backup', 'status', '--json']);
      const { verdict, newest, behindMs } = JSON.parse(stdout);
      if (verdict !== 'healthy' || newest === null || behindMs !== 0) throw new Error(stdout);
      return true;
    };
    await until('a complete backup', waitMaxMs, readStatus, 1000);
  }

  /** Returns each member's peak since the last call. */
  takePeaks(): string {
    for (const [index, node] of this.#nodes.entries()) {
      this.#recordPeak(index, node);
      // This resets VmHWM to the current size.
      writeFileSync(`/proc/${node.pid}/clear_refs`, '5');
    }
    const peaks = this.#peakKib.map((kib) => formatMib(kib * 1024)).join(', ');
    this.#peakKib.fill(0);
    return peaks;
  }

  #recordPeak(index: number, { pid }: Doozerd): void {
    this.#peakKib[index] = Math.max(this.#peakKib[index] ?? 0, statusKib(pid, 'VmHWM'));
  }

  #supervise(index: number, node: Doozerd): void {
    this.#nodes[index] = node;
    void node.ended.then(() => {
      if (node.exitedUnexpectedly) this.#onCrash(new Error(`${node.address} exited by itself`));
    });
  }
}
