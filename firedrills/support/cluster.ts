import { type Client, connect } from '../../src/client/connect/index.ts';
import { type Doozerd, freePorts, type Scratch } from './processes.ts';
import type { Reporter } from './reporter.ts';
import { expect, until } from './wait.ts';

const formatUri = (...addresses: readonly string[]): string =>
  `doozer:?${addresses.map((a) => `ca=${a}`).join('&')}`;

/** Allows for retries while a node is starting or paused. */
const openTimeoutMs = 4000;

/**
 * The cluster of a drill. Operator actions go through the `doozer` command, and polling uses the
 * library.
 */
export class DrillCluster {
  readonly #scratch: Scratch;
  readonly addresses: readonly string[];
  readonly extraArgs: readonly string[];
  /** Extra arguments and a command prefix, by node index. */
  readonly argsAt = new Map<number, readonly string[]>();
  readonly viaAt = new Map<number, readonly string[]>();
  /** The package directory of each node that runs another release. */
  readonly releaseAt = new Map<number, string>();

  private constructor(
    scratch: Scratch,
    addresses: readonly string[],
    extraArgs: readonly string[],
  ) {
    this.#scratch = scratch;
    this.addresses = addresses;
    this.extraArgs = extraArgs;
  }

  /** Reserves free addresses for all the nodes that the drill will start. */
  static async plan(
    scratch: Scratch,
    nodeIndexes: number,
    ...extraArgs: string[]
  ): Promise<DrillCluster> {
    const ports = await freePorts(nodeIndexes);
    return DrillCluster.at(
      scratch,
      ports.map((port) => `127.0.0.1:${port}`),
      ...extraArgs,
    );
  }

  /** Creates a cluster at the given addresses. */
  static at(scratch: Scratch, addresses: readonly string[], ...extraArgs: string[]): DrillCluster {
    return new DrillCluster(scratch, addresses, extraArgs);
  }

  address(nodeIndex: number): string {
    const address = this.addresses[nodeIndex];
    if (address === undefined) throw new Error(`no address was reserved for node ${nodeIndex}`);
    return address;
  }

  /** Starts a node. If `attach` is given, the node joins through that node. */
  start(nodeIndex: number, attach?: number): Doozerd {
    const address = this.address(nodeIndex);
    const own = this.argsAt.get(nodeIndex) ?? [];
    const argv = ['-l', address, '-w', 'false', ...this.extraArgs, ...own];
    if (attach !== undefined) argv.push('-a', this.address(attach));
    const via = this.viaAt.get(nodeIndex) ?? [];
    return this.#scratch.doozerd(address, argv, via, this.releaseAt.get(nodeIndex));
  }

  /** Runs `doozer ARGS` against the given nodes. */
  doozer(nodeIndexes: readonly number[], args: readonly string[], stdin: string | Uint8Array = '') {
    return this.#scratch.doozer(
      formatUri(...nodeIndexes.map((nodeIndex) => this.address(nodeIndex))),
      args,
      stdin,
    );
  }

  watch(nodeIndex: number, glob: string) {
    return this.#scratch.client(formatUri(this.address(nodeIndex)), ['watch', glob]);
  }

  /** Calls `action` with a client that connects only to the given nodes. */
  async withClient<T>(
    nodeIndexes: readonly number[],
    action: (client: Client) => Promise<T>,
  ): Promise<T> {
    const addresses = nodeIndexes.map((nodeIndex) => this.address(nodeIndex));
    await using client = await connect({
      addresses,
      onlyThese: true,
      sessionLengthMs: null,
      openTimeoutMs,
    });
    return await action(client);
  }

  async get(nodeIndexes: readonly number[], path: string): Promise<string> {
    const file = await this.withClient(nodeIndexes, (client) => client.get(path));
    if (file === null) throw new Error(`${path} does not exist`);
    return Buffer.from(file.body).toString();
  }

  /** Returns all files below a directory, with their contents. */
  files(nodeIndexes: readonly number[], path: string): Promise<ReadonlyMap<string, string>> {
    return this.withClient(nodeIndexes, async (client) => {
      const found = new Map<string, string>();
      for await (const { path: file, body } of client.walk(`${path}/**`)) {
        found.set(file, Buffer.from(body).toString());
      }
      return found;
    });
  }

  /** Waits until the node serves a linearizable read. */
  async waitUntilReady(nodeIndex: number, withinMs = 30_000): Promise<void> {
    await until(`the node at ${this.address(nodeIndex)} to respond`, withinMs, () =>
      this.withClient([nodeIndex], (client) => client.revision()),
    );
  }

  id(nodeIndex: number): Promise<string> {
    return this.withClient([nodeIndex], (client) => client.self());
  }

  /**
   * Waits until slot `name` is filled, by `holder` if given. Returns the holder and the elapsed
   * time.
   */
  waitForSlot(nodeIndexes: readonly number[], name: string, withinMs: number, holder?: string) {
    return until(`slot ${name} to hold ${holder ?? 'a member'}`, withinMs, async () => {
      const body = await this.get(nodeIndexes, `/ctl/cal/${name}`);
      if (holder === undefined) return body === '' ? null : body;
      return body === holder ? body : null;
    });
  }

  /** Starts three voters, following the steps in node-failure/drill.md. */
  async startThreeVoters(reporter: Reporter): Promise<[Doozerd, Doozerd, Doozerd]> {
    const first = this.start(0);
    await this.waitUntilReady(0);
    const second = this.start(1, 0);
    const third = this.start(2, 0);
    for (const name of ['1', '2']) {
      const { status, stderr } = await this.doozer([0], ['add', `/ctl/cal/${name}`]);
      expect(status === 0, `doozer add /ctl/cal/${name} succeeds (${stderr.trim()})`);
      const { tookMs, value } = await this.waitForSlot([0], name, 30_000);
      reporter.log(`slot ${name} went to ${value} after ${tookMs} ms`);
    }
    return [first, second, third];
  }

  /** Returns every slot and its holder on one line. */
  async slots(nodeIndexes: readonly number[]): Promise<string> {
    const slots = await this.files(nodeIndexes, '/ctl/cal');
    return [...slots].map(([path, holder]) => `${path}=${holder}`).join(' ');
  }

  /** Returns the name of the slot that holds `id`. */
  async findSlot(nodeIndexes: readonly number[], id: string): Promise<string> {
    const found = (await this.slots(nodeIndexes))
      .split(' ')
      .find((slot) => slot.endsWith(`=${id}`));
    if (found === undefined) throw new Error(`no slot holds ${id}`);
    return found.slice('/ctl/cal/'.length, found.indexOf('='));
  }

  /** Returns the index of the leader. */
  async leader(nodeIndexes: readonly number[]): Promise<number> {
    await using client = await connect({
      addresses: nodeIndexes.map((nodeIndex) => this.address(nodeIndex)),
    });
    const { value } = await until('a leader', 30_000, async () => {
      const { leader } = await client.admin.status();
      const { membership } = await client.admin.members();
      const address = leader === null ? undefined : membership.addresses.get(leader);
      const nodeIndex = this.addresses.indexOf(address ?? '');
      return nodeIndex < 0 ? null : nodeIndex;
    });
    return value;
  }
}
