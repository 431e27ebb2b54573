import { type Client, connect } from '../../src/client/connect/index.ts';
import { type Doozerd, freePorts, type Scratch } from './processes.ts';
import type { Story } from './story.ts';
import { expect, until } from './wait.ts';

const uriOf = (...addresses: readonly string[]): string =>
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
    places: number,
    ...extraArgs: string[]
  ): Promise<DrillCluster> {
    const ports = await freePorts(places);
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

  address(place: number): string {
    const address = this.addresses[place];
    if (address === undefined) throw new Error(`no address was reserved for node ${place}`);
    return address;
  }

  /** Starts a node. If `attach` is given, the node joins through that node. */
  start(place: number, attach?: number): Doozerd {
    const address = this.address(place);
    const own = this.argsAt.get(place) ?? [];
    const words = ['-l', address, '-w', 'false', ...this.extraArgs, ...own];
    if (attach !== undefined) words.push('-a', this.address(attach));
    const via = this.viaAt.get(place) ?? [];
    return this.#scratch.doozerd(address, words, via, this.releaseAt.get(place));
  }

  /** Runs `doozer ARGS` against the given nodes. */
  doozer(places: readonly number[], args: readonly string[], stdin: string | Uint8Array = '') {
    return this.#scratch.doozer(uriOf(...places.map((place) => this.address(place))), args, stdin);
  }

  watch(place: number, glob: string) {
    return this.#scratch.client(uriOf(this.address(place)), ['watch', glob]);
  }

  /** Calls `action` with a client that connects only to the given nodes. */
  async ask<T>(places: readonly number[], question: (client: Client) => Promise<T>): Promise<T> {
    const addresses = places.map((place) => this.address(place));
    const client = await connect({
      addresses,
      onlyThese: true,
      sessionLengthMs: null,
      openTimeoutMs,
    });
    try {
      return await question(client);
    } finally {
      await client.close();
    }
  }

  async get(places: readonly number[], path: string): Promise<string> {
    const file = await this.ask(places, (client) => client.get(path));
    if (file === null) throw new Error(`${path} does not exist`);
    return Buffer.from(file.body).toString();
  }

  /** Returns all files below a directory, with their contents. */
  files(places: readonly number[], path: string): Promise<ReadonlyMap<string, string>> {
    return this.ask(places, async (client) => {
      const found = new Map<string, string>();
      for await (const { path: file, body } of client.walk(`${path}/**`)) {
        found.set(file, Buffer.from(body).toString());
      }
      return found;
    });
  }

  /** Waits until the node serves a linearizable read. */
  async ready(place: number, withinMs = 30_000): Promise<void> {
    await until(`the node at ${this.address(place)} to respond`, withinMs, () =>
      this.ask([place], (client) => client.rev()),
    );
  }

  id(place: number): Promise<string> {
    return this.ask([place], (client) => client.self());
  }

  /**
   * Waits until slot `name` is filled, by `holder` if given. Returns the holder and the elapsed
   * time.
   */
  slot(places: readonly number[], name: string, withinMs: number, holder?: string) {
    return until(`slot ${name} to hold ${holder ?? 'a member'}`, withinMs, async () => {
      const body = await this.get(places, `/ctl/cal/${name}`);
      if (holder === undefined) return body === '' ? null : body;
      return body === holder ? body : null;
    });
  }

  /** Starts three voters, following the steps in node-failure/drill.md. */
  async three(story: Story): Promise<[Doozerd, Doozerd, Doozerd]> {
    const first = this.start(0);
    await this.ready(0);
    const second = this.start(1, 0);
    const third = this.start(2, 0);
    for (const name of ['1', '2']) {
      const { status, stderr } = await this.doozer([0], ['add', `/ctl/cal/${name}`]);
      expect(status === 0, `doozer add /ctl/cal/${name} succeeds (${stderr.trim()})`);
      const { tookMs, value } = await this.slot([0], name, 30_000);
      story.tell(`slot ${name} went to ${value} after ${tookMs} ms`);
    }
    return [first, second, third];
  }

  /** Returns every slot and its holder on one line. */
  async slots(places: readonly number[]): Promise<string> {
    const slots = await this.files(places, '/ctl/cal');
    return [...slots].map(([path, holder]) => `${path}=${holder}`).join(' ');
  }

  /** Returns the name of the slot that holds `id`. */
  async slotOf(places: readonly number[], id: string): Promise<string> {
    const found = (await this.slots(places)).split(' ').find((slot) => slot.endsWith(`=${id}`));
    if (found === undefined) throw new Error(`no slot holds ${id}`);
    return found.slice('/ctl/cal/'.length, found.indexOf('='));
  }

  /** Returns the index of the leader. */
  async leader(places: readonly number[]): Promise<number> {
    const client = await connect({ addresses: places.map((place) => this.address(place)) });
    try {
      const { value } = await until('a leader', 30_000, async () => {
        const { leader } = await client.status();
        const { membership } = await client.members();
        const address = leader === null ? undefined : membership.addresses.get(leader);
        const place = this.addresses.indexOf(address ?? '');
        return place < 0 ? null : place;
      });
      return value;
    } finally {
      await client.close();
    }
  }
}
