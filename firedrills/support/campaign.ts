import { createPrng, type Prng } from '../../src/base/index.ts';
import { connect } from '../../src/client/connect/index.ts';
import { DrillCluster } from './cluster.ts';
import { DoozerClient, verbs } from './doozer-client.ts';
import { CheckedLoad } from './history/load.ts';
import { Recorder } from './history/recorder.ts';
import { type DrillOptions, parseDrillOptions } from './options.ts';
import type { Doozerd, Scratch } from './processes.ts';
import type { Reporter } from './reporter.ts';
import { nowMs, pause, until } from './wait.ts';

/** The configuration of a drill's cluster and load. */
export type CampaignConfig = {
  readonly voters: number;
  /** The number of extra addresses to reserve for nodes that start later. */
  readonly spares?: number;
  /** The listen addresses of the nodes. Defaults to free local ports. */
  readonly addresses?: readonly string[];
  /** Extra flags for every node. */
  readonly args?: readonly string[];
  /** Called before any node starts. */
  readonly prepare?: (cluster: DrillCluster) => void;
  readonly clients?: number;
};

/** Retains the whole history, so that all of it can be checked. */
const fullHistoryArgs = ['-hist', '1000000'];
const clientsByDefault = 9;
const thinkMsMax = 12;

/** A cluster of real processes, its recorded load, and the faults injected into it. */
export class Campaign {
  readonly scratch: Scratch;
  readonly reporter: Reporter;
  readonly options: DrillOptions;
  readonly cluster: DrillCluster;
  readonly random: Prng;
  readonly recorder = new Recorder();
  /** By node index; `null` where no node is running. */
  readonly nodes: (Doozerd | null)[] = [];
  /** The addresses that clients connect to. The load shares this array. */
  readonly addresses: string[] = [];
  /** The number of faults of each kind. */
  readonly faults: Record<string, number> = {};
  /** Processes that the drill expects to exit on their own. */
  readonly expectedExits = new Set<Doozerd>();
  #deadlineMs = Number.POSITIVE_INFINITY;
  #baseline = 0;
  #load: CheckedLoad | null = null;

  private constructor(
    scratch: Scratch,
    reporter: Reporter,
    options: DrillOptions,
    cluster: DrillCluster,
  ) {
    this.scratch = scratch;
    this.reporter = reporter;
    this.options = options;
    this.cluster = cluster;
    this.random = createPrng(options.seed);
  }

  /**
   * Bootstraps the cluster and waits for all its voters. `argv` holds the command-line options.
   * @throws UsageError
   */
  static async bootstrap(
    scratch: Scratch,
    reporter: Reporter,
    argv: readonly string[],
    config: CampaignConfig,
  ): Promise<Campaign> {
    const options = parseDrillOptions(argv);
    reporter.seed = options.seed;
    const args = [...fullHistoryArgs, ...(config.args ?? [])];
    const nodeIndexes = config.voters + (config.spares ?? 0);
    const cluster =
      config.addresses === undefined
        ? await DrillCluster.plan(scratch, nodeIndexes, ...args)
        : DrillCluster.at(scratch, config.addresses, ...args);
    config.prepare?.(cluster);
    const campaign = new Campaign(scratch, reporter, options, cluster);
    await campaign.#startVoters(config.voters);
    return campaign;
  }

  get baseline(): number {
    return this.#baseline;
  }

  /** True once the period for injecting faults has ended. */
  get isOver(): boolean {
    return nowMs() >= this.#deadlineMs;
  }

  get nodeIndexes(): number[] {
    return this.nodes.flatMap((node, nodeIndex) => (node === null ? [] : [nodeIndex]));
  }

  async startLoad(clients = clientsByDefault): Promise<void> {
    const client = await connect({ addresses: this.addresses });
    this.#baseline = await client.revision();
    await client.close();
    const { addresses, recorder } = this;
    const { seed } = this.options;
    this.#load = new CheckedLoad(recorder, {
      seed,
      addresses,
      baseline: this.#baseline,
      clients,
      thinkMsMax,
    });
    const load = this.#load;
    this.scratch.atEnd(() => load.close());
    await load.start();
    this.startClock();
  }

  /** Starts the period for injecting faults. */
  startClock(): void {
    this.#deadlineMs = nowMs() + this.options.seconds * 1000;
  }

  /** Counts a fault and prints `text`. */
  recordFault(kind: string, text: string): void {
    this.faults[kind] = (this.faults[kind] ?? 0) + 1;
    this.reporter.log(text);
  }

  pick<T>(choices: readonly T[]): T {
    const choice = choices[this.random.below(choices.length)];
    if (choice === undefined) throw new Error('nothing to pick from');
    return choice;
  }

  between(min: number, max: number): number {
    return min + this.random.below(Math.max(1, max - min));
  }

  /** Sleeps for a random time, or until the fault period ends. */
  async sleep(minMs: number, maxMs: number): Promise<void> {
    const endMs = nowMs() + this.between(minMs, maxMs);
    while (nowMs() < endMs && !this.isOver) await pause(Math.min(20, endMs - nowMs()));
  }

  /**
   * Picks a random node. One time in three it picks the leader, if that can be determined quickly.
   */
  async pickVictim(): Promise<number> {
    const prefersLeader = this.random.below(3) === 0;
    const other = this.pick(this.nodeIndexes);
    return prefersLeader ? ((await this.leader()) ?? other) : other;
  }

  /** Returns the index of the leader, or `null` if no node reports one in time. */
  async leader(withinMs = 1500): Promise<number | null> {
    const slow = pause(withinMs).then(() => null);
    const query = this.cluster.leader(this.nodeIndexes).catch(() => null);
    return Promise.race([query, slow]);
  }

  node(nodeIndex: number): Doozerd {
    const node = this.nodes[nodeIndex];
    if (node === undefined || node === null) throw new Error(`node ${nodeIndex} is not running`);
    return node;
  }

  async kill(nodeIndex: number): Promise<void> {
    await this.node(nodeIndex).kill();
  }

  /** Starts a node with its existing data directory. */
  start(nodeIndex: number, attach?: number): void {
    this.nodes[nodeIndex] = this.cluster.start(nodeIndex, attach);
  }

  /** Waits until the node serves a linearizable read, and returns the elapsed time. */
  async waitUntilServing(nodeIndex: number, withinMs = 30_000): Promise<number> {
    const address = this.cluster.address(nodeIndex);
    const { tookMs } = await until(`the node at ${address} to respond`, withinMs, async () => {
      const node = this.nodes[nodeIndex];
      if (node?.exitedUnexpectedly === true && !this.expectedExits.has(node)) {
        throw new Error(`the process exited unexpectedly`);
      }
      const client = await DoozerClient.connect(address);
      try {
        const response = await client.request({ verb: verbs.get, path: '/ctl/name' }, 6000);
        return response.errCode === null ? true : null;
      } finally {
        client.close();
      }
    });
    return tookMs;
  }

  /** Waits for the next successful operation that needs a quorum, and returns the elapsed time. */
  async waitForProgress(withinMs = 30_000): Promise<number> {
    const sinceMs = nowMs();
    const { tookMs } = await until('an operation to succeed again', withinMs, () =>
      this.recorder.lastSuccessMs > sinceMs ? true : null,
    );
    return tookMs;
  }

  /**
   * Stops the load, makes a final write, and waits for every watch to reach it. Returns its
   * revision.
   */
  async finish(): Promise<number> {
    const load = this.#load;
    if (load === null) throw new Error('the load was not started');
    await load.stop();
    const client = await connect({ addresses: this.addresses, openTimeoutMs: 30_000 });
    try {
      const path = '/drill/hot/end';
      let last = 0;
      for (let n = 0; last === 0; n++) {
        const body = `lib-end.${n}`;
        const query = { kind: 'set', path, body, guard: -1 } as const;
        const told = await this.recorder.record('lib-end', query, async () => {
          return { kind: 'wrote', revision: await client.set(path, body) };
        });
        if (told.kind === 'wrote') last = told.revision ?? 0;
        else if (n >= 10) throw new Error('the final write never succeeded');
      }
      await this.#waitForWatches(last);
      return last;
    } finally {
      await client.close();
      await load.close();
    }
  }

  async #waitForWatches(revision: number): Promise<void> {
    const behind = () =>
      this.recorder.watches.flatMap(({ workload, receivedItems: notes }) => {
        const last = notes.at(-1);
        const told = last?.kind === 'event' ? last.event.revision : 0;
        const isOver = last !== undefined && last.kind !== 'event';
        return isOver || told >= revision ? [] : [`${workload} at ${told}`];
      });
    try {
      await until('every watch to reach the final revision', 30_000, () =>
        behind().length === 0 ? true : null,
      );
    } catch {
      // The checker reports the missing events.
      this.reporter.log(`watches stalled before revision ${revision}: ${behind().join(', ')}`);
    }
  }

  async #startVoters(voters: number): Promise<void> {
    this.start(0);
    await this.waitUntilServing(0);
    for (let nodeIndex = 1; nodeIndex < voters; nodeIndex++) this.start(nodeIndex, 0);
    const client = await connect({ addresses: [this.cluster.address(0)] });
    try {
      for (let slot = 1; slot < voters; slot++)
        await client.set(`/ctl/cal/${slot}`, '', { ifAbsent: true });
      await until('all slots to be filled', 30_000, async () => {
        const { membership } = await client.admin.members();
        return membership.voters.length === voters && membership.outgoing === null ? true : null;
      });
    } finally {
      await client.close();
    }
    for (let nodeIndex = 0; nodeIndex < voters; nodeIndex++) await this.waitUntilServing(nodeIndex);
    this.addresses.push(...this.cluster.addresses.slice(0, voters));
    this.reporter.log(
      `${voters} voters at ${this.addresses.join(', ')}; seed ${this.options.seed}`,
    );
  }
}
