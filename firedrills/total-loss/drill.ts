import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { must } from '../../src/base/index.ts';
import { type Client, connect } from '../../src/client/connect/index.ts';
import { DrillCluster } from '../support/cluster.ts';
import { UsageError } from '../support/options.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, nowMs, pause, slowMachineFactor, until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

const nodeIndexes = [0, 1, 2];
const writesPerSecond = 500;
/** The load continues until this many writes are acknowledged, so that a slow machine has some to lose. */
const acknowledgedMin = 100;
const timeoutMs = 30_000;
const fillConcurrency = 200;
/** An acknowledged write must be in the backup after 1.5 s, or longer on a busy machine. */
const lossMsMax = 1500 * slowMachineFactor;

/** Loses every machine at once, and restores the cluster by running the same commands again. */
export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const { store, files, seconds } = parseOptions(argv);
  const cluster = await planCluster(scratch, store);
  let nodes = nodeIndexes.map((nodeIndex) => cluster.start(nodeIndex));
  await cluster.waitUntilReady(0);
  const fillMs = await fill(cluster, files);
  reporter.log(`${files} files were written in ${fillMs} ms`);

  const killed = await underLoad(cluster, seconds, () => killWithChildren(nodes));
  nodes = await restartEmpty(scratch, cluster, reporter, files);
  await until('one cluster of three', 30_000, () =>
    cluster.withClient([0], async (client) => {
      const { membership } = await client.admin.members();
      return membership.addresses.size === nodeIndexes.length ? true : null;
    }),
  );
  const lost = await findLostWrites(cluster, killed);
  const oldestMs = Math.round(Math.max(0, ...lost.map((atMs) => killed.endMs - atMs)));
  reporter.result(
    `kill -9 at ${killed.perSecond} writes/s: ${lost.length} acknowledged writes are missing, the oldest ${oldestMs} ms old`,
  );
  expect(oldestMs <= lossMsMax, `nothing older than ${lossMsMax} ms is missing`);

  const stopped = await underLoad(cluster, seconds, async () => {
    for (const node of nodes) node.signal('SIGTERM');
    await Promise.all(nodes.map((node) => node.ended));
  });
  nodes = await restartEmpty(scratch, cluster, reporter, files);
  await loseLeaderAfterFirstWrite(cluster, nodes);
  reporter.result(
    'the restored cluster survived the loss of its leader just after the first write',
  );
  const lostByStop = await findLostWrites(cluster, stopped);
  expect(lostByStop.length === 0, `after SIGTERM nothing is missing, not ${lostByStop.length}`);
  reporter.result(`SIGTERM: all ${stopped.acknowledged.size} acknowledged writes are present`);
}

async function planCluster(scratch: Scratch, given: string | null): Promise<DrillCluster> {
  const store = given ?? join(scratch.folder, 'store');
  const seeds = (await DrillCluster.plan(scratch, nodeIndexes.length)).addresses;
  const more = ['-c', 'prod', '-seed', seeds.join(), '-backup', store, '--restore-wait', '3s'];
  const cluster = DrillCluster.at(scratch, seeds, ...more);
  if (given === null) mkdirSync(store);
  const { status, stderr } = await cluster.doozer([0], ['backup', 'init', store]);
  expect(status === 0, `the store is initialised (${stderr})`);
  return cluster;
}

type Options = { readonly store: string | null; readonly files: number; readonly seconds: number };

/** @throws UsageError */
function parseOptions(argv: readonly string[]): Options {
  const given: Record<string, string> = {};
  for (let i = 0; i < argv.length; i += 2) given[argv[i] ?? ''] = argv[i + 1] ?? '';
  const { '--store': store = null, '--files': files = '2000', '--seconds': seconds = '3' } = given;
  const options = { store, files: Number(files), seconds: Number(seconds) };
  const isKnown = Object.keys(given).every((name) =>
    ['--store', '--files', '--seconds'].includes(name),
  );
  if (isKnown && options.files >= 0 && options.seconds > 0) return options;
  throw new UsageError('the options are --seconds N, --files N and --store STORE');
}

const open = ({ addresses }: DrillCluster): Promise<Client> =>
  connect({ addresses, openTimeoutMs: timeoutMs, requestTimeoutMs: timeoutMs });

/** Writes `files` files of 100 bytes, and returns the elapsed time. */
async function fill(cluster: DrillCluster, files: number): Promise<number> {
  const client = await open(cluster);
  const startMs = nowMs();
  const body = 'x'.repeat(100);
  for (let at = 0; at < files; at += fillConcurrency) {
    const batch = Array.from({ length: Math.min(fillConcurrency, files - at) }, (_, i) => at + i);
    await Promise.all(batch.map((n) => client.set(`/fill/${n % 100}/${n}`, body)));
  }
  await client.close();
  return Math.round(nowMs() - startMs);
}

type LoadResult = {
  /** When each write was acknowledged. */
  readonly acknowledged: ReadonlyMap<string, number>;
  /** When the shutdown started. */
  readonly endMs: number;
  readonly perSecond: number;
};

/** Writes at a constant rate until `end` has shut the cluster down. */
async function underLoad(
  cluster: DrillCluster,
  seconds: number,
  end: () => Promise<void>,
): Promise<LoadResult> {
  const client = await open(cluster);
  const acknowledged = new Map<string, number>();
  const run = Math.random().toString(36).slice(2);
  const startMs = nowMs();
  let isOver = false;
  let sent = 0;
  const writing = (async () => {
    while (!isOver) {
      for (const due = ((nowMs() - startMs) / 1000) * writesPerSecond; sent < due; sent++) {
        const path = `/load/${run}/${sent}`;
        client.set(path, 'x').then(
          () => acknowledged.set(path, nowMs()),
          () => {},
        );
      }
      await pause(2);
    }
  })();
  let endMs: number;
  try {
    await pause(seconds * 1000);
    await until(
      'acknowledged writes',
      timeoutMs,
      () => acknowledged.size >= acknowledgedMin || null,
    );
    endMs = nowMs();
    await end();
  } finally {
    isOver = true;
  }
  await writing;
  await client.close();
  return {
    acknowledged,
    endMs,
    perSecond: Math.round((acknowledged.size * 1000) / (endMs - startMs)),
  };
}

/** Deletes all data directories and starts the nodes with the same commands and addresses. */
async function restartEmpty(
  scratch: Scratch,
  cluster: DrillCluster,
  reporter: Reporter,
  files: number,
): Promise<Doozerd[]> {
  rmSync(join(scratch.folder, 'prod.doozer'), { recursive: true });
  const startMs = nowMs();
  const nodes = nodeIndexes.map((nodeIndex) => cluster.start(nodeIndex));
  // Any node may be the first to serve. The others join it.
  await until('the cluster to respond', timeoutMs, () =>
    cluster.withClient(nodeIndexes, (client) => client.revision()),
  );
  const took = Math.round(nowMs() - startMs);
  reporter.result(`all data directories lost: restored ${files} files ${took} ms after the start`);
  return nodes;
}

/** The leader has restored the data, and was the only voter at first. */
async function loseLeaderAfterFirstWrite(
  cluster: DrillCluster,
  nodes: readonly Doozerd[],
): Promise<void> {
  const write = (path: string) =>
    until(`a write to ${path}`, timeoutMs, () =>
      cluster.withClient(nodeIndexes, (client) => client.set(path, 'x')),
    );
  await write('/first');
  const leader = must(nodes[await cluster.leader(nodeIndexes)], 'the leader is one of the nodes');
  await killWithChildren([leader]);
  await write('/second');
  expect((await cluster.get(nodeIndexes, '/first')) === 'x', 'the first write is present');
}

/** Returns the acknowledgement times of the writes that were lost. */
async function findLostWrites(
  cluster: DrillCluster,
  { acknowledged }: LoadResult,
): Promise<number[]> {
  const found = await cluster.files(nodeIndexes, '/load');
  return [...acknowledged].filter(([path]) => !found.has(path)).map(([, atMs]) => atMs);
}

async function killWithChildren(nodes: readonly Doozerd[]): Promise<void> {
  const copiers = nodes.flatMap(getChildPids);
  for (const pid of [...nodes.map(({ pid }) => pid), ...copiers]) killNow(pid);
  await Promise.all(nodes.map((node) => node.ended));
}

/** Returns the pids of a node's child processes. */
function getChildPids({ pid }: Doozerd): number[] {
  const tasks = readdirSync(`/proc/${pid}/task`);
  return tasks.flatMap((task) =>
    readFileSync(`/proc/${pid}/task/${task}/children`, 'utf8')
      .split(' ')
      .filter(Boolean)
      .map(Number),
  );
}

function killNow(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // The process has just exited.
  }
}
