import { ClusterError, must, prng } from '../../src/base/index.ts';
import { Client, type ClientOptions, type ClientParts } from '../../src/client/index.ts';
import type { Dial, Socket } from '../../src/io/interfaces/index.ts';
import type { NativeRequest } from '../../src/protocol/native/index.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { FakeCluster } from './fake-cluster.ts';
import type { FakeNode, Fate } from './fake-node.ts';

/** Lets everything happen that waits for nothing but its turn. */
export async function settle(): Promise<void> {
  for (let i = 0; i < 12; i++) await new Promise((turn) => setImmediate(turn));
}

/** A clock for clients, whose turns come by themselves. */
class ClientClock extends FakeClock {
  override readonly soon = (then: () => void): void => {
    setImmediate(then);
  };

  override quiet(): Promise<void> {
    return settle();
  }

  /** Time goes on until `done`, at most `mostMs`; returns how long that took. */
  async runUntil(done: () => boolean, mostMs: number): Promise<number> {
    const startedAt = this.now();
    await settle();
    while (!done() && this.now() - startedAt < mostMs) await this.advance(10);
    return this.now() - startedAt;
  }
}

/** A cluster of fake nodes, and clients of it over made-up sockets and time. */
export class World {
  readonly clock = new ClientClock();
  readonly cluster = new FakeCluster();
  readonly nodes: readonly FakeNode[];
  /** Addresses dialled, in order. */
  readonly dialled: string[] = [];

  constructor(count = 1) {
    this.nodes = Array.from({ length: count }, (_, i) => this.cluster.node(`n${i + 1}:1`));
  }

  client(options: Partial<ClientOptions> = {}, seed = 1, more: Partial<ClientParts> = {}): Client {
    const { clock } = this;
    const parts = { clock, dial: this.dial, prng: prng(seed), ...more };
    return new Client(parts, { addresses: ['n1:1'], ...options });
  }

  /** Long enough for several requests after each other, and for another connection. */
  async settle(): Promise<void> {
    for (let i = 0; i < 8; i++) await this.clock.advance(20);
  }

  /** What `promise` has come to after `ms`. */
  async outcomeAfter<T>(ms: number, promise: Promise<T>): Promise<T | Error | 'pending'> {
    const outcome = outcomeOf(promise);
    await this.clock.advance(ms);
    return outcome.of();
  }

  /** All copies of requests of a kind, whichever node they came to. */
  of<Kind extends NativeRequest['kind']>(kind: Kind) {
    return this.nodes.flatMap((node) => node.of(kind));
  }

  /** What becomes of each copy of such a request, in the order in which they come; then they are answered. */
  fates(kind: NativeRequest['kind'], ...fates: Fate[]): void {
    for (const node of this.nodes) {
      node.fate = (request) => (request.kind === kind && fates.shift()) || 'answer';
    }
  }

  /** The node a client is connected to. */
  connected(): FakeNode | undefined {
    return this.cluster.nodes.find((node) => node.mood === 'up' && node.sessions.size > 0);
  }

  readonly dial: Dial = {
    connect: async (address) => {
      this.dialled.push(address);
      const node = this.cluster.nodes.find((known) => known.address === address);
      if (node === undefined || node.mood === 'down') {
        throw new ClusterError('ERR_UNREACHABLE', `Cannot reach ${address}: connection refused`);
      }
      return socketTo(node);
    },
  };
}

type Wanted = Parameters<World['client']>;

/** So many nodes, the first of them, and a client that has not asked anything yet. */
export function begin(count = 1, ...wanted: Wanted) {
  const world = new World(count);
  return { world, client: world.client(...wanted), node: world.nodes[0] as FakeNode };
}

/** The same with an open connection: to the node `here`, and not to `there`, the first of the `others`. */
export async function opened(count = 1, ...wanted: Wanted) {
  const begun = begin(count, ...wanted);
  await begun.client.open();
  const here = must(begun.world.connected(), 'the client is connected');
  const others = begun.world.nodes.filter((node) => node !== here);
  return { ...begun, here, there: others[0] as FakeNode, others };
}

/** A made-up node, as a socket sees it. */
type Listener = {
  readonly connect: (connection: {
    readonly send: (bytes: Uint8Array) => void;
    readonly close: (reason: string) => void;
  }) => { readonly received: (bytes: Uint8Array) => void; readonly gone: () => void };
};

/** Both directions take a turn, as real ones do. */
export function socketTo(node: Listener): Socket {
  let message: (bytes: Uint8Array) => void = () => undefined;
  let closed: (reason: string) => void = () => undefined;
  let over = false;
  const session = node.connect({
    send: (bytes) => {
      setImmediate(() => over || message(bytes));
    },
    close: (reason) => {
      setImmediate(() => {
        if (over) return;
        over = true;
        closed(reason);
      });
    },
  });
  return {
    send: (bytes) => {
      const copy = Uint8Array.from(bytes);
      setImmediate(() => over || session.received(copy));
    },
    onMessage: (handler) => {
      message = handler;
    },
    onClose: (handler) => {
      closed = handler;
    },
    close: () => {
      if (over) return;
      over = true;
      session.gone();
    },
  };
}

/** How a promise ended, as far as it has. */
export function outcomeOf<T>(promise: Promise<T>): { readonly of: () => T | Error | 'pending' } {
  let outcome: T | Error | 'pending' = 'pending';
  promise.then(
    (value) => {
      outcome = value;
    },
    (error: Error) => {
      outcome = error;
    },
  );
  return { of: () => outcome };
}

/** The code an operation fails with. */
export async function codeOf(promise: Promise<unknown>): Promise<string> {
  try {
    return `no error but ${String(await promise)}`;
  } catch (error) {
    return error instanceof ClusterError ? error.code : String(error);
  }
}
