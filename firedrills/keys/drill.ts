import { mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { type Prng, prng } from '../../src/base/index.ts';
import { DrillCluster } from '../support/cluster.ts';
import { drillOptions } from '../support/options.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import type { Story } from '../support/story.ts';
import { expect, nowMs, pause } from '../support/wait.ts';
import { KeyRanges } from './ranges.ts';
import { type Tally, takeSets } from './taker.ts';

const clients = 8;
/** These clients stay with the old cluster after its successor starts. */
const clientsLeft = 2;
const [oldPlaces, newPlaces] = [[0, 1, 2] as const, [3, 4, 5] as const];

/**
 * Takes keys under faults, restores an old state while the old cluster keeps running, and checks
 * that no key is issued twice.
 */
export async function drill(
  scratch: Scratch,
  story: Story,
  words: readonly string[],
): Promise<void> {
  const { seconds, seed } = drillOptions(words);
  story.seed = seed;
  const chance = prng(seed);
  const { cluster, store, link } = await planned(scratch);
  const nodes: Doozerd[] = await cluster.three(story);
  const tally: Tally = {
    ...{ ranges: new KeyRanges(), sets: 0, failed: 0 },
    ...{ lastSuccessMs: nowMs(), longestSilenceMs: 0 },
  };
  const takers = new Takers(cluster, tally, seed);
  takers.start(oldPlaces, clientsLeft);
  const moving = new AbortController();
  takers.start(oldPlaces, clients - clientsLeft, moving.signal);

  const partMs = (seconds * 1000) / 4;
  let faults = await breakNodes(cluster, nodes, oldPlaces, chance, nowMs() + partMs);
  const revision = await cluster.ask(oldPlaces, (client) => client.rev());
  const oldMs = nowMs();
  faults += await breakNodes(cluster, nodes, oldPlaces, chance, nowMs() + partMs);

  rmSync(link);
  moving.abort();
  story.tell('the old cluster has lost access to the store and keeps running');
  await restore(scratch, cluster, store, revision);
  const ageS = ((nowMs() - oldMs) / 1000).toFixed(1);
  story.tell(`revision ${revision}, ${ageS} s old, was restored`);
  nodes[3] = cluster.start(3);
  await cluster.ready(3);
  for (const place of newPlaces.slice(1)) nodes[place] = cluster.start(place, 3);
  for (const name of ['0', '1', '2']) await cluster.slot([3], name, 30_000);
  const left = await setsOf(cluster, oldPlaces);
  takers.start(newPlaces, clients - clientsLeft);
  faults += await breakNodes(cluster, nodes, newPlaces, chance, nowMs() + 2 * partMs);
  const since = (await setsOf(cluster, oldPlaces)) - left;
  await takers.end();
  expect(since > 0, 'the old cluster issues keys until the end');
  story.figure(`the old cluster issued ${since} sets while its successor was running`);
  judge(story, tally, faults);
}

async function planned(scratch: Scratch) {
  const store = join(scratch.folder, 'store');
  // The old nodes reach the store through a symbolic link, which the drill can remove.
  const link = join(scratch.folder, 'store-of-old');
  mkdirSync(store);
  symlinkSync(store, link);
  const cluster = await DrillCluster.plan(scratch, 6, '-c', 'prod');
  for (const place of oldPlaces) cluster.argsAt.set(place, ['-backup', link]);
  for (const place of newPlaces) cluster.argsAt.set(place, ['-backup', store]);
  const { status, stderr } = await cluster.doozer([0], ['backup', 'init', store]);
  expect(status === 0, `the store is initialised (${stderr})`);
  return { cluster, store, link };
}

class Takers {
  readonly #cluster: DrillCluster;
  readonly #tally: Tally;
  readonly #seed: number;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>[] = [];

  constructor(cluster: DrillCluster, tally: Tally, seed: number) {
    this.#cluster = cluster;
    this.#tally = tally;
    this.#seed = seed;
  }

  start(places: readonly number[], count: number, signal = this.#stop.signal): void {
    const addresses = places.map((place) => this.#cluster.address(place));
    for (let i = 0; i < count; i++) {
      const n = this.#running.length;
      const how = { tally: this.#tally, chance: prng(this.#seed + n), isHttp: n % 2 === 0 };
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
async function breakNodes(
  cluster: DrillCluster,
  nodes: Doozerd[],
  places: readonly number[],
  { below }: Prng,
  endMs: number,
): Promise<number> {
  let faults = 0;
  for (; nowMs() < endMs; faults++) {
    const place = places[below(places.length)] as number;
    const node = nodes[place] as Doozerd;
    if (below(3) === 0) {
      node.signal('SIGSTOP');
      await pause(200 + below(2000));
      node.signal('SIGCONT');
    } else {
      await node.kill();
      await pause(below(500));
      nodes[place] = cluster.start(place);
    }
    await cluster.ready(place);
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
  const folder = join(scratch.folder, 'prod.doozer', address.replace(':', '-'));
  const words = ['restore', folder, '-from', store, '-c', 'prod', '-at', String(revision)];
  const command = scratch.doozerd('restore', [...words, '-replace', '-force', '-l', address]);
  const status = await command.ended;
  expect(status === 0, `the restore succeeds (${readFileSync(command.logFile, 'utf8')})`);
}

/** Returns the number of sets that the cluster of these nodes has issued. */
async function setsOf(cluster: DrillCluster, places: readonly number[]): Promise<number> {
  const spaces = [...(await cluster.files(places, '/ctl/keys')).values()];
  return spaces.reduce((sum, space) => sum + Number(JSON.parse(space).sets), 0);
}

function judge(story: Story, { ranges, ...tally }: Tally, faults: number): void {
  const twice = ranges.twice();
  story.row = {
    drill: 'keys',
    operations: tally.sets + tally.failed,
    faults,
    unknown: tally.failed,
    violations: twice.length,
    longestSilenceMs: Math.round(tally.longestSilenceMs),
  };
  story.figure(
    `${clients} clients took ${tally.sets} sets with ${ranges.keys} keys; ${twice.length} ranges were duplicated; ${tally.failed} requests failed`,
  );
  expect(
    twice.length === 0,
    `no key is issued twice, but these were: ${twice.slice(0, 5).join('; ')}`,
  );
}
