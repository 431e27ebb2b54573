import { mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { createPrng, type Prng } from '../../src/base/index.ts';
import { DrillCluster } from '../support/cluster.ts';
import { parseDrillOptions } from '../support/options.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, nowMs, pause } from '../support/wait.ts';
import { KeyRanges } from './ranges.ts';
import { type KeyTally, takeSets } from './taker.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

const clients = 8;
/** The number of clients that stay with the old cluster after the restored one starts. */
const clientsLeft = 2;
const [oldNodes, newNodes] = [[0, 1, 2] as const, [3, 4, 5] as const];

/**
 * Takes keys under faults, restores an old state while the old cluster keeps running, and checks
 * that no key is issued twice.
 */
export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const { seconds, seed } = parseDrillOptions(argv);
  reporter.seed = seed;
  const random = createPrng(seed);
  const { cluster, store, link } = await planCluster(scratch);
  const nodes: Doozerd[] = await cluster.startThreeVoters(reporter);
  const tally: KeyTally = {
    ...{ ranges: new KeyRanges(), sets: 0, failed: 0 },
    ...{ lastSuccessMs: nowMs(), longestOutageMs: 0 },
  };
  const keyClients = new KeyClients(cluster, tally, seed);
  keyClients.start(oldNodes, clientsLeft);
  const moving = new AbortController();
  keyClients.start(oldNodes, clients - clientsLeft, moving.signal);

  const partMs = (seconds * 1000) / 4;
  let faults = await injectFaults(cluster, nodes, oldNodes, random, nowMs() + partMs);
  const revision = await cluster.withClient(oldNodes, (client) => client.revision());
  const oldMs = nowMs();
  faults += await injectFaults(cluster, nodes, oldNodes, random, nowMs() + partMs);

  rmSync(link);
  moving.abort();
  reporter.log('the old cluster has lost access to the store and keeps running');
  await restore(scratch, cluster, store, revision);
  const ageS = ((nowMs() - oldMs) / 1000).toFixed(1);
  reporter.log(`revision ${revision}, ${ageS} s old, was restored`);
  nodes[3] = cluster.start(3);
  await cluster.waitUntilReady(3);
  for (const nodeIndex of newNodes.slice(1)) nodes[nodeIndex] = cluster.start(nodeIndex, 3);
  for (const name of ['0', '1', '2']) await cluster.waitForSlot([3], name, 30_000);
  const left = await countSets(cluster, oldNodes);
  keyClients.start(newNodes, clients - clientsLeft);
  faults += await injectFaults(cluster, nodes, newNodes, random, nowMs() + 2 * partMs);
  const since = (await countSets(cluster, oldNodes)) - left;
  await keyClients.end();
  expect(since > 0, 'the old cluster issues keys until the end');
  reporter.result(
    `the old cluster issued ${since} sets of keys while the restored cluster was running`,
  );
  verify(reporter, tally, faults);
}

async function planCluster(scratch: Scratch) {
  const store = join(scratch.folder, 'store');
  // The old nodes reach the store through a symbolic link, which the drill can remove.
  const link = join(scratch.folder, 'store-of-old');
  mkdirSync(store);
  symlinkSync(store, link);
  const cluster = await DrillCluster.plan(scratch, 6, '-c', 'prod');
  for (const nodeIndex of oldNodes) cluster.argsAt.set(nodeIndex, ['-backup', link]);
  for (const nodeIndex of newNodes) cluster.argsAt.set(nodeIndex, ['-backup', store]);
  const { status, stderr } = await cluster.doozer([0], ['backup', 'init', store]);
  expect(status === 0, `the store is initialised (${stderr})`);
  return { cluster, store, link };
}

class KeyClients {
  readonly #cluster: DrillCluster;
  readonly #tally: KeyTally;
  readonly #seed: number;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>[] = [];

  constructor(cluster: DrillCluster, tally: KeyTally, seed: number) {
    this.#cluster = cluster;
    this.#tally = tally;
    this.#seed = seed;
  }

  start(nodeIndexes: readonly number[], count: number, signal = this.#stop.signal): void {
    const addresses = nodeIndexes.map((nodeIndex) => this.#cluster.address(nodeIndex));
    for (let i = 0; i < count; i++) {
      const n = this.#running.length;
      const how = { tally: this.#tally, prng: createPrng(this.#seed + n), isHttp: n % 2 === 0 };
      const running = takeSets(addresses, how, AbortSignal.any([signal, this.#stop.signal]));
      // `end` rethrows the error.
      running.catch(() => {});
      this.#running.push(running);
    }
  }

  async end(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#running);
  }
}

/** Kills or pauses one node at a time until `endMs`. All nodes are running when it returns. */
async function injectFaults(
  cluster: DrillCluster,
  nodes: Doozerd[],
  nodeIndexes: readonly number[],
  { below }: Prng,
  endMs: number,
): Promise<number> {
  let faults = 0;
  for (; nowMs() < endMs; faults++) {
    const nodeIndex = nodeIndexes[below(nodeIndexes.length)] as number;
    const node = nodes[nodeIndex] as Doozerd;
    if (below(3) === 0) {
      node.signal('SIGSTOP');
      await pause(200 + below(2000));
      node.signal('SIGCONT');
    } else {
      await node.kill();
      await pause(below(500));
      nodes[nodeIndex] = cluster.start(nodeIndex);
    }
    await cluster.waitUntilReady(nodeIndex);
    await pause(300 + below(1000));
  }
  return faults;
}

async function restore(
  scratch: Scratch,
  cluster: DrillCluster,
  store: string,
  revision: number,
): Promise<void> {
  const address = cluster.address(3);
  const directory = join(scratch.folder, 'prod.doozer', address.replace(':', '-'));
  const argv = ['restore', directory, '-from', store, '-c', 'prod', '-at', String(revision)];
  const command = scratch.doozerd('restore', [...argv, '-replace', '-force', '-l', address]);
  const status = await command.ended;
  expect(status === 0, `the restore succeeds (${command.output})`);
}

/** Returns the number of sets of keys that the cluster of these nodes has issued. */
async function countSets(cluster: DrillCluster, nodeIndexes: readonly number[]): Promise<number> {
  const spaces = [...(await cluster.files(nodeIndexes, '/ctl/keys')).values()];
  return spaces.reduce((sum, space) => sum + Number(JSON.parse(space).sets), 0);
}

function verify(reporter: Reporter, { ranges, ...tally }: KeyTally, faults: number): void {
  const duplicates = ranges.duplicates();
  reporter.row = {
    drill: 'keys',
    operations: tally.sets + tally.failed,
    faults,
    unknown: tally.failed,
    violations: duplicates.length,
    longestOutageMs: Math.round(tally.longestOutageMs),
  };
  reporter.result(
    `${clients} clients took ${tally.sets} sets with ${ranges.keys} keys; ${duplicates.length} ranges were duplicated; ${tally.failed} requests failed`,
  );
  expect(
    duplicates.length === 0,
    `no key is issued twice (duplicates: ${duplicates.slice(0, 5).join('; ')})`,
  );
}
