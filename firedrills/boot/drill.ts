import { randomInt } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createPrng, type Prng } from '../../src/base/index.ts';
import { type Client, connect } from '../../src/client/connect/index.ts';
import { DrillCluster } from '../support/cluster.ts';
import { UsageError } from '../support/options.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, median, nowMs, pause, until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

/** How the nodes of a round find each other. */
type DiscoveryMode = 'seed' | 'b';

const roundsByDefault = 2;
const nodesMin = 3;
const nodesMax = 5;
/** The maximum delay between nodes that do not start simultaneously. */
const betweenMsMax = 1200;
/** The maximum delay from a node's start to its kill, and from the kill to its restart. */
const killedWithinMs = 2500;
const restartWithinMs = 400;
const withinMs = 90_000;

export async function drill(scratch: Scratch, reporter: Reporter, argv: readonly string[]) {
  const { rounds, seed, ways } = parseOptions(argv);
  reporter.seed = seed;
  const random = createPrng(seed);
  const bootPlan = await DrillCluster.plan(scratch, 1, '-c', 'names', '--data-dir', 'none');
  bootPlan.start(0);
  await bootPlan.waitUntilReady(0);
  for (const way of ways) {
    const formedMs: number[] = [];
    for (let round = 0; round < rounds; round++) {
      const attempt = new Round(
        scratch,
        reporter,
        random,
        way,
        `${way}${round}`,
        bootPlan.address(0),
      );
      formedMs.push(await attempt.run());
    }
    const [typical, longest] = [median(formedMs), Math.max(...formedMs)];
    reporter.result(
      `-${way}: ${rounds} of ${rounds} rounds formed one cluster; all nodes were voters ${typical} ms after the last start (median), ${longest} ms at most`,
    );
  }
}

/** Bootstraps one cluster and writes through each of its nodes. */
class Round {
  readonly #scratch: Scratch;
  readonly #reporter: Reporter;
  readonly #random: Prng;
  readonly #way: DiscoveryMode;
  readonly #name: string;
  readonly #bootAddress: string;
  readonly #count: number;
  readonly #nodes: Doozerd[] = [];
  #kills = 0;

  constructor(
    scratch: Scratch,
    reporter: Reporter,
    random: Prng,
    way: DiscoveryMode,
    name: string,
    bootAddress: string,
  ) {
    this.#scratch = scratch;
    this.#reporter = reporter;
    this.#random = random;
    this.#way = way;
    this.#name = name;
    this.#bootAddress = bootAddress;
    this.#count = nodesMin + random.below(nodesMax - nodesMin + 1);
  }

  /** Returns the time from the last start until all nodes were voters. */
  async run(): Promise<number> {
    const cluster = await this.#plan();
    const nodeIndexes = this.#shuffled();
    const atOnce = this.#random.below(3) === 0;
    const killed = new Set(
      this.#random.below(2) === 0 ? nodeIndexes.slice(this.#random.below(2)) : [],
    );
    const starts = nodeIndexes.map((nodeIndex, i) => {
      const afterMs = atOnce || i === 0 ? 0 : this.#random.below(betweenMsMax);
      const kill = killed.has(nodeIndex)
        ? {
            afterMs: this.#random.below(killedWithinMs),
            againMs: this.#random.below(restartWithinMs),
          }
        : null;
      return { place: nodeIndex, afterMs, kill };
    });
    const startups: Promise<void>[] = [];
    for (const { place: nodeIndex, afterMs, kill } of starts) {
      await pause(afterMs);
      startups.push(this.#start(cluster, nodeIndex, kill));
    }
    await Promise.all(startups);
    const startMs = nowMs();
    const id = await this.#verifySingleCluster(cluster);
    const tookMs = Math.round(nowMs() - startMs);
    const again = this.#random.below(3) === 0;
    if (again) await this.#killAndRestartAll(cluster, id);
    await this.#killAll();
    this.#reporter.log(
      `${this.#name}: ${this.#count} nodes started ${atOnce ? 'at once' : 'one by one'}, ${this.#kills} killed during startup: one cluster, all voters after ${tookMs} ms${again ? '; unchanged after killing all nodes' : ''}`,
    );
    return tookMs;
  }

  async #plan(): Promise<DrillCluster> {
    const { addresses } = await DrillCluster.plan(this.#scratch, this.#count);
    const argv =
      this.#way === 'b'
        ? ['-b', `doozer:?ca=${this.#bootAddress}`]
        : [
            '-seed',
            this.#shuffled()
              .map((nodeIndex) => addresses[nodeIndex])
              .join(),
          ];
    return DrillCluster.at(this.#scratch, addresses, '-c', this.#name, ...argv);
  }

  #shuffled(): number[] {
    const left = Array.from({ length: this.#count }, (_, nodeIndex) => nodeIndex);
    const order: number[] = [];
    while (left.length > 0) order.push(...left.splice(this.#random.below(left.length), 1));
    return order;
  }

  /** Starts a node. If `kill` is given, resolves after the node has been killed and restarted. */
  async #start(
    cluster: DrillCluster,
    nodeIndex: number,
    kill: { readonly afterMs: number; readonly againMs: number } | null,
  ): Promise<void> {
    this.#nodes[nodeIndex] = cluster.start(nodeIndex);
    if (kill === null) return;
    await pause(kill.afterMs);
    await this.#nodes[nodeIndex]?.kill();
    this.#kills++;
    await pause(kill.againMs);
    this.#nodes[nodeIndex] = cluster.start(nodeIndex);
  }

  /**
   * Verifies that all nodes vote in one cluster, that each accepts a write, and that no other
   * cluster was ever bootstrapped. Returns the cluster id.
   */
  async #verifySingleCluster(cluster: DrillCluster): Promise<string> {
    const clients = await Promise.all(
      cluster.addresses.map((address) => connectWhenJoined(address)),
    );
    try {
      const [first] = clients;
      if (first === undefined) throw new Error('the cluster has no nodes');
      // With `-seed`, the bootstrapping node has already created the slots.
      if (this.#way === 'b') {
        for (let slot = 1; slot < this.#count; slot++) await ensureSlot(first, `/ctl/cal/${slot}`);
      }
      const ids = new Set<string>();
      for (const client of clients) ids.add(await this.#waitForVoters(client, cluster));
      expect(ids.size === 1, `one cluster id, not ${[...ids].join()}`);
      for (const [i, client] of clients.entries()) {
        const path = `/from/${i}`;
        const revision = await client.set(path, this.#name);
        for (const other of clients) {
          expect(
            (await other.get(path))?.revision === revision,
            `${path} is readable through every node`,
          );
        }
      }
      const bootstrapped = new Set(
        cluster.addresses.flatMap((_, nodeIndex) => this.#bootstrappedBy(nodeIndex)),
      );
      expect(
        bootstrapped.size === 1,
        `exactly one cluster was bootstrapped, not ${[...bootstrapped].join()}`,
      );
      return [...ids].join();
    } finally {
      await Promise.all(clients.map((client) => client.close()));
    }
  }

  async #waitForVoters(client: Client, cluster: DrillCluster): Promise<string> {
    const { value } = await until(
      `${this.#count} voters of "${this.#name}"`,
      withinMs,
      async () => {
        const { lineage, membership } = await client.admin.members();
        const held = new Set<string>();
        let slots = 0;
        for await (const { body } of client.walk('/ctl/cal/*')) {
          slots++;
          held.add(Buffer.from(body).toString());
        }
        const voters = membership.voters.map((id) => membership.addresses.get(id) ?? '').sort();
        const isRight =
          slots === this.#count &&
          membership.voters.every((id) => held.has(id)) &&
          membership.outgoing === null &&
          membership.learners.length === 0 &&
          voters.join() === [...cluster.addresses].sort().join();
        return isRight && lineage !== null ? lineage.clusterId : null;
      },
    );
    return value;
  }

  /** Returns the ids of the clusters that this node bootstrapped, according to its log. */
  #bootstrappedBy(nodeIndex: number): string[] {
    const log = readFileSync(this.#nodes[nodeIndex]?.logFile ?? '', 'utf8');
    return log
      .split('\n')
      .filter((line) => line.includes('"cluster bootstrapped"'))
      .map((line) => String(JSON.parse(line).clusterId));
  }

  async #killAndRestartAll(cluster: DrillCluster, id: string): Promise<void> {
    await this.#killAll();
    for (const nodeIndex of this.#shuffled()) this.#nodes[nodeIndex] = cluster.start(nodeIndex);
    const after = await this.#verifySingleCluster(cluster);
    expect(after === id, `the cluster id is still ${id} after killing all nodes, not ${after}`);
  }

  async #killAll(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.kill()));
  }
}

/** Returns a client of the node at `address` once that node belongs to a cluster. */
async function connectWhenJoined(address: string): Promise<Client> {
  const { value } = await until(`${address} to be in a cluster`, withinMs, async () => {
    const client = await connect({ addresses: [address], openTimeoutMs: 2000 });
    const { belongs } = await client.admin.home();
    if (belongs) return client;
    await client.close();
    return null;
  });
  return value;
}

async function ensureSlot(client: Client, path: string): Promise<void> {
  await until(`the slot ${path}`, withinMs, async () => {
    if ((await client.get(path)) === null) await client.set(path, '', { ifAbsent: true });
    return true;
  });
}

function parseOptions(argv: readonly string[]): {
  readonly rounds: number;
  readonly seed: number;
  readonly ways: readonly DiscoveryMode[];
} {
  const given: Record<string, number> = {};
  let ways: readonly DiscoveryMode[] = ['seed', 'b'];
  for (let i = 0; i < argv.length; i += 2) {
    const [name = '', value] = [argv[i], Number(argv[i + 1])];
    const way = ways.find((each) => each === argv[i + 1]);
    if (name === '--way' && way !== undefined) {
      ways = [way];
      continue;
    }
    const isKnown = name === '--rounds' || name === '--seed';
    if (!isKnown || !Number.isInteger(value) || value < 0) {
      throw new UsageError(
        `invalid option "${name} ${argv[i + 1] ?? ''}": use --rounds N, --seed N or --way seed|b`,
      );
    }
    given[name] = value;
  }
  const { '--rounds': rounds = roundsByDefault, '--seed': seed = randomInt(1_000_000) } = given;
  if (rounds < 1 || rounds > 1000)
    throw new UsageError(`--rounds ${rounds}: must be from 1 to 1000`);
  return { rounds, seed, ways };
}
