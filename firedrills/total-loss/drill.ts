import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, connect } from '../../src/client/connect/index.ts';
import { DrillCluster } from '../support/cluster.ts';
import { UsageError } from '../support/options.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import type { Story } from '../support/story.ts';
import { busyTimes, expect, nowMs, pause, until } from '../support/wait.ts';

const places = [0, 1, 2];
const writesEachSecond = 500;
const patienceMs = 30_000;
const filledTogether = 200;
/** An acknowledged write must be in the backup after 1.5 s, or longer on a busy machine. */
const lossMsMax = 1500 * busyTimes;

/** Loses every machine at once, and restores the cluster by running the same commands again. */
export async function drill(
  scratch: Scratch,
  story: Story,
  words: readonly string[],
): Promise<void> {
  const { store, files, seconds } = optionsOf(words);
  const cluster = await planned(scratch, store);
  let nodes = places.map((place) => cluster.start(place));
  await cluster.ready(0);
  const fillMs = await fill(cluster, files);
  story.tell(`${files} files were written in ${fillMs} ms`);

  const killed = await underLoad(cluster, seconds, async () => {
    const copiers = nodes.flatMap(childrenOf);
    for (const pid of [...nodes.map(({ pid }) => pid), ...copiers]) killNow(pid);
    await Promise.all(nodes.map((node) => node.ended));
  });
  nodes = await comeBack(scratch, cluster, story, files);
  const lost = await missing(cluster, killed);
  const oldestMs = Math.round(Math.max(0, ...lost.map((atMs) => killed.endMs - atMs)));
  story.figure(
    `kill -9 at ${Math.round(killed.acknowledged.size / seconds)} writes/s: ${lost.length} acknowledged writes are missing, the oldest ${oldestMs} ms old`,
  );
  expect(oldestMs <= lossMsMax, `nothing older than ${lossMsMax} ms is missing`);

  const stopped = await underLoad(cluster, seconds, async () => {
    for (const node of nodes) node.signal('SIGTERM');
    await Promise.all(nodes.map((node) => node.ended));
  });
  nodes = await comeBack(scratch, cluster, story, files);
  const lostByStop = await missing(cluster, stopped);
  expect(lostByStop.length === 0, `after SIGTERM nothing is missing, not ${lostByStop.length}`);
  story.figure(`SIGTERM: all ${stopped.acknowledged.size} acknowledged writes are present`);
}

async function planned(scratch: Scratch, given: string | null): Promise<DrillCluster> {
  const store = given ?? join(scratch.folder, 'store');
  const seeds = (await DrillCluster.plan(scratch, places.length)).addresses;
  const more = ['-c', 'prod', '-seed', seeds.join(), '-backup', store];
  const cluster = DrillCluster.at(scratch, seeds, ...more);
  if (given === null) mkdirSync(store);
  const { status, stderr } = await cluster.doozer([0], ['backup', 'init', store]);
  expect(status === 0, `the store is initialised (${stderr})`);
  return cluster;
}

type Options = { readonly store: string | null; readonly files: number; readonly seconds: number };

/** @throws UsageError */
function optionsOf(words: readonly string[]): Options {
  const given: Record<string, string> = {};
  for (let i = 0; i < words.length; i += 2) given[words[i] ?? ''] = words[i + 1] ?? '';
  const { '--store': store = null, '--files': files = '2000', '--seconds': seconds = '3' } = given;
  const options = { store, files: Number(files), seconds: Number(seconds) };
  const isKnown = Object.keys(given).every((name) =>
    ['--store', '--files', '--seconds'].includes(name),
  );
  if (isKnown && options.files >= 0 && options.seconds > 0) return options;
  throw new UsageError('the options are --seconds N, --files N and --store STORE');
}

const open = (
  cluster: DrillCluster,
  more: { readonly sessionLengthMs?: null } = {},
): Promise<Client> =>
  connect({
    ...more,
    addresses: cluster.addresses,
    openTimeoutMs: patienceMs,
    requestTimeoutMs: patienceMs,
  });

/** Writes `files` files of 100 bytes, and returns the elapsed time. */
async function fill(cluster: DrillCluster, files: number): Promise<number> {
  const client = await open(cluster, { sessionLengthMs: null });
  const startMs = nowMs();
  const body = 'x'.repeat(100);
  for (let at = 0; at < files; at += filledTogether) {
    const some = Array.from({ length: Math.min(filledTogether, files - at) }, (_, i) => at + i);
    await Promise.all(some.map((n) => client.set(`/fill/${n % 100}/${n}`, body, -1)));
  }
  await client.close();
  return Math.round(nowMs() - startMs);
}

type Load = {
  /** When each write was acknowledged. */
  readonly acknowledged: ReadonlyMap<string, number>;
  /** When the shutdown started. */
  readonly endMs: number;
};

/** Writes at a constant rate until `end` has shut the cluster down. */
async function underLoad(
  cluster: DrillCluster,
  seconds: number,
  end: () => Promise<void>,
): Promise<Load> {
  const client = await open(cluster);
  const acknowledged = new Map<string, number>();
  const run = Math.random().toString(36).slice(2);
  const startMs = nowMs();
  let isOver = false;
  let sent = 0;
  const writing = (async () => {
    while (!isOver) {
      for (const due = ((nowMs() - startMs) / 1000) * writesEachSecond; sent < due; sent++) {
        const path = `/load/${run}/${sent}`;
        client.set(path, 'x', -1).then(
          () => acknowledged.set(path, nowMs()),
          () => {},
        );
      }
      await pause(2);
    }
  })();
  await pause(seconds * 1000);
  const endMs = nowMs();
  await end();
  isOver = true;
  await writing;
  await client.close();
  return { acknowledged, endMs };
}

/** Deletes all data directories and starts the nodes with the same commands and addresses. */
async function comeBack(
  scratch: Scratch,
  cluster: DrillCluster,
  story: Story,
  files: number,
): Promise<Doozerd[]> {
  rmSync(join(scratch.folder, 'prod.doozer'), { recursive: true });
  const startMs = nowMs();
  const nodes = places.map((place) => cluster.start(place));
  // Any node may be the first to serve. The others join it.
  await until('the cluster to respond', patienceMs, () =>
    cluster.ask(places, (client) => client.rev()),
  );
  const took = Math.round(nowMs() - startMs);
  story.figure(`all data directories lost: restored ${files} files ${took} ms after the start`);
  await until('one cluster of three', 30_000, () =>
    cluster.ask([0], async (client) => {
      const { membership } = await client.members();
      return membership.addresses.size === places.length ? true : null;
    }),
  );
  return nodes;
}

/** Returns the acknowledgement times of the writes that were lost. */
async function missing(cluster: DrillCluster, { acknowledged }: Load): Promise<number[]> {
  const found = await cluster.files([0], '/load');
  return [...acknowledged].filter(([path]) => !found.has(path)).map(([, atMs]) => atMs);
}

/** Returns the pids of a node's child processes. */
function childrenOf({ pid }: Doozerd): number[] {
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
