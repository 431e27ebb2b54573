import { randomBytes } from 'node:crypto';
import { type Client, connect } from '../../src/client/connect/index.ts';
import { DrillCluster } from '../support/cluster.ts';
import { getMemberAddresses } from '../support/members.ts';
import { minuteMs } from '../support/plan.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import { expect, until } from '../support/wait.ts';

const voterCount = 3;
/** Small, so that each bug soon reaches a shared limit. */
const nodeArgs = '--quota 16M --clients-per-ip 200 --member-timeout 2 --min-voters 3'.split(' ');

/** Three voters with a secret, and the operator's client. */
export class Site {
  readonly scratch: Scratch;
  readonly client: Client;
  readonly #cluster: DrillCluster;
  readonly #secret: string;
  /** Oldest first. */
  readonly #nodes: Doozerd[];
  #startedCount = voterCount;

  private constructor(
    scratch: Scratch,
    cluster: DrillCluster,
    secret: string,
    nodes: Doozerd[],
    client: Client,
  ) {
    this.scratch = scratch;
    this.#cluster = cluster;
    this.#secret = secret;
    this.#nodes = nodes;
    this.client = client;
  }

  static async start(scratch: Scratch, replacementCount: number): Promise<Site> {
    const secret = randomBytes(16).toString('hex');
    const cluster = await DrillCluster.plan(scratch, voterCount + replacementCount, ...nodeArgs);
    const addresses = cluster.addresses.slice(0, voterCount);
    for (const index of cluster.addresses.keys())
      cluster.viaAt.set(index, ['env', `DOOZERD_SECRET=${secret}`]);
    const nodes = addresses.map((_, index) => {
      cluster.argsAt.set(index, ['--seed', addresses.join(',')]);
      return cluster.start(index);
    });
    const client = await connect({ addresses, secret, openTimeoutMs: minuteMs });
    const site = new Site(scratch, cluster, secret, nodes, client);
    await site.#waitForVoters();
    return site;
  }

  get addresses(): string[] {
    return this.#nodes.map(({ address }) => address);
  }

  /** Runs a `doozer` command, by default as the operator, and returns its output. */
  async run(args: readonly string[], secret = this.#secret): Promise<string> {
    const uri = `doozer:?${this.addresses.map((address) => `ca=${address}&`).join('')}sk=${secret}`;
    const { status, stdout, stderr } = await this.scratch.doozer(uri, args);
    expect(status === 0, `doozer ${args.join(' ')} succeeds (${stderr.trim()})`);
    return stdout;
  }

  /** Returns the account's secret. */
  async addAccount(name: string, ...globs: string[]): Promise<string> {
    const permissions = globs.flatMap((glob) => ['--read', glob, '--write', glob]);
    const output = await this.run(['access', 'add', name, '--json', ...permissions]);
    return (JSON.parse(output) as { secret: string }).secret;
  }

  /** Kills the oldest voter, starts an empty node, and returns the time until that votes. */
  async replaceVoter(): Promise<number> {
    await this.#nodes.shift()?.kill();
    const index = this.#startedCount++;
    this.#nodes.push(this.#cluster.start(index, index - 1));
    return this.#waitForVoters();
  }

  async #waitForVoters(): Promise<number> {
    const { tookMs } = await until('the running nodes to be the voters', 20_000, async () => {
      const { voters } = await getMemberAddresses(this.client);
      return voters.toSorted().join() === this.addresses.toSorted().join() || null;
    });
    return tookMs;
  }
}
