import { AsyncLocalStorage } from 'node:async_hooks';
import { ClusterError, createPrng, must } from '../../src/base/index.ts';
import { calendar } from '../../src/client/connect/calendar.ts';
import { connectOptionNames } from '../../src/client/connect/options.ts';
import { Client, type ClientDeps, type ClientOptions } from '../../src/client/index.ts';
import type { Dial, Socket } from '../../src/io/interfaces/index.ts';
import type { NativeRequest } from '../../src/protocol/native/index.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { rejectUnknownOptions } from '../support/options.ts';
import { FakeCluster } from './fake-cluster.ts';
import type { FakeNode, Fate } from './fake-node.ts';

/** Runs the event loop until all immediately runnable work is done. */
export async function settle(): Promise<void> {
  for (let i = 0; i < 12; i++) await new Promise((turn) => setImmediate(turn));
}

/** A fake clock whose `soon` callbacks run on the real event loop. */
class ClientClock extends FakeClock {
  override readonly soon = (then: () => void): void => {
    setImmediate(then);
  };

  override quiet(): Promise<void> {
    return settle();
  }

  /**
   * Advances time until `done` returns true or the limit is reached, and returns the elapsed time.
   */
  async runUntil(done: () => boolean, maxMs: number): Promise<number> {
    const startedAt = this.now();
    await settle();
    while (!done() && this.now() - startedAt < maxMs) await this.advance(10);
    return this.now() - startedAt;
  }
}

/** A cluster of fake nodes, and clients that use fake sockets and a fake clock. */
export class World {
  readonly clock = new ClientClock();
  readonly cluster = new FakeCluster();
  /** The Unix time at which the clock started. */
  originMs = Date.parse('2030-01-01T00:00:00Z');
  readonly nodes: readonly FakeNode[];
  /** Addresses dialled, in order. */
  readonly dialled: string[] = [];
  readonly dialMsByAddress = new Map<string, number>();

  constructor(count = 1) {
    this.nodes = Array.from({ length: count }, (_, i) => this.cluster.node(`n${i + 1}:1`));
  }

  client(options: Partial<ClientOptions> = {}, seed = 1, more: Partial<ClientDeps> = {}): Client {
    rejectUnknownOptions(options, connectOptionNames);
    const { clock } = this;
    const parts = {
      ...{ clock, dial: this.dial, prng: createPrng(seed), calendar: this.calendar() },
      ...{ lockContext: new AsyncLocalStorage(), ...more },
    };
    return new Client(parts, { addresses: ['n1:1'], ...options });
  }

  /** A calendar that follows the fake clock. */
  calendar(aheadMs = 0) {
    return { ...calendar, nowMs: () => this.originMs + this.clock.now() + aheadMs };
  }

  /** Advances time enough for several consecutive requests and a reconnect. */
  async settle(): Promise<void> {
    for (let i = 0; i < 8; i++) await this.clock.advance(20);
  }

  /** Returns the outcome of `promise` after `ms`. */
  async outcomeAfter<T>(ms: number, promise: Promise<T>): Promise<T | Error | 'pending'> {
    const outcome = outcomeOf(promise);
    await this.clock.advance(ms);
    return outcome.of();
  }

  /** Returns all attempts of one kind of request, across all nodes. */
  of<Kind extends NativeRequest['kind']>(kind: Kind) {
    return this.nodes.flatMap((node) => node.of(kind));
  }

  /**
   * Sets the faults to inject into the next attempts of one kind of request. Later attempts are
   * handled normally.
   */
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
    connect: async (address, timeoutMs) => {
      this.dialled.push(address);
      const delayMs = this.dialMsByAddress.get(address) ?? 0;
      if (delayMs > 0)
        await new Promise<void>((done) => this.clock.after(Math.min(delayMs, timeoutMs), done));
      if (delayMs > timeoutMs)
        throw new ClusterError('ERR_UNREACHABLE', `Cannot reach ${address}: no response`);
      const node = this.cluster.nodes.find((known) => known.address === address);
      if (node === undefined || node.mood === 'down') {
        throw new ClusterError('ERR_UNREACHABLE', `Cannot reach ${address}: connection refused`);
      }
      return socketTo(node);
    },
  };
}

type ClientArguments = Parameters<World['client']>;

/** Creates `count` nodes and a client that has not connected yet. */
export function begin(count = 1, ...args: ClientArguments) {
  const world = new World(count);
  return { world, client: world.client(...args), node: world.nodes[0] as FakeNode };
}

/**
 * Like `begin`, but also connects the client. `here` is its node, and `there` is the first of the
 * `others`.
 */
export async function opened(count = 1, ...args: ClientArguments) {
  const begun = begin(count, ...args);
  await begun.client.open();
  const here = must(begun.world.connected(), 'the client is connected');
  const others = begun.world.nodes.filter((node) => node !== here);
  return { ...begun, here, there: others[0] as FakeNode, others };
}

/** The interface that a fake socket needs from a node. */
type FakeEndpoint = {
  readonly connect: (connection: {
    readonly send: (bytes: Uint8Array) => void;
    readonly close: (reason: string) => void;
  }) => { readonly received: (bytes: Uint8Array) => void; readonly gone: () => void };
};

/** Creates a fake socket. Like a real one, it delivers asynchronously in both directions. */
export function socketTo(node: FakeEndpoint): Socket {
  let message: (bytes: Uint8Array) => void = () => undefined;
  let closed: (reason: string) => void = () => undefined;
  let isClosed = false;
  const session = node.connect({
    send: (bytes) => {
      setImmediate(() => isClosed || message(bytes));
    },
    close: (reason) => {
      setImmediate(() => {
        if (isClosed) return;
        isClosed = true;
        closed(reason);
      });
    },
  });
  return {
    send: (bytes) => {
      const copy = Uint8Array.from(bytes);
      setImmediate(() => isClosed || session.received(copy));
    },
    onMessage: (handler) => {
      message = handler;
    },
    onClose: (handler) => {
      closed = handler;
    },
    close: () => {
      if (isClosed) return;
      isClosed = true;
      session.gone();
    },
  };
}

/** Tracks a promise, so that its outcome can be read synchronously. */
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

/** Returns the error code with which a promise rejects. */
export async function codeOf(promise: Promise<unknown>): Promise<string> {
  try {
    return `no error but ${String(await promise)}`;
  } catch (error) {
    return error instanceof ClusterError ? error.code : String(error);
  }
}
