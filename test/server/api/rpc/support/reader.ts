import { createPrng } from '../../../../../src/base/index.ts';
import { Client } from '../../../../../src/client/index.ts';
import type { Socket } from '../../../../../src/io/interfaces/index.ts';
import { systemRandom } from '../../../../../src/io/system/index.ts';
import { NativeConnection, Server, type Wire } from '../../../../../src/server/api/rpc/index.ts';
import type { Cluster } from '../../../../support/cluster.ts';
import { sha256 } from './accounts.ts';
import { silentLogger } from './silent.ts';

/**
 * An in-memory connection between a client and a node. While `isFull` is set, it buffers the node's
 * output until `drain`.
 */
export class MemoryConnection {
  isFull = false;
  readonly #held: Uint8Array[] = [];
  #message: (bytes: Uint8Array) => void = () => {};
  #closed: (reason: string) => void = () => {};
  #isClosed = false;
  readonly #connection: NativeConnection;
  readonly socket: Socket;

  constructor(cluster: Cluster, server: Server) {
    const { clock } = cluster;
    const line = this;
    const over = (reason: string) => {
      if (line.#isClosed) return;
      line.#isClosed = true;
      clock.soon(() => {
        line.#connection.onClosed();
        line.#closed(reason);
      });
    };
    const wire: Wire = {
      address: '127.0.0.1',
      get unsentBytes() {
        return line.#held.reduce((sum, { length }) => sum + length, 0);
      },
      get isSendBufferFull() {
        return line.isFull;
      },
      get isClosed() {
        return line.#isClosed;
      },
      isPaused: () => false,
      send: (bytes) => {
        if (line.isFull) line.#held.push(bytes);
        else clock.soon(() => line.#isClosed || line.#message(Uint8Array.from(bytes)));
      },
      pause: () => {},
      resume: () => {},
      close: (_, reason) => clock.soon(() => over(reason)),
      destroy: () => over('cut'),
    };
    this.#connection = new NativeConnection({ server, clock, logger: silentLogger }, wire);
    this.socket = {
      send: (bytes) =>
        clock.soon(() => line.#isClosed || line.#connection.onData(Uint8Array.from(bytes))),
      onMessage: (handler) => {
        line.#message = handler;
      },
      onClose: (handler) => {
        line.#closed = handler;
      },
      close: () => over('the client closes'),
    };
  }

  /** Closes the connection as a stopping node does. */
  end(): void {
    this.#connection.stopReadingRequests();
    this.#connection.end();
  }

  /** Delivers the buffered output. */
  drain(): void {
    this.isFull = false;
    for (const bytes of this.#held.splice(0)) this.#message(Uint8Array.from(bytes));
    this.#connection.onDrained();
  }
}

/**
 * Runs a server on a node of `cluster`, and creates library clients that each have their own
 * connection.
 */
export class ServedNode {
  readonly #cluster: Cluster;
  readonly server: Server;
  readonly lines: MemoryConnection[] = [];

  constructor(cluster: Cluster, letter = 'A', secrets = { rw: '', ro: '' }, clientBudget = {}) {
    this.#cluster = cluster;
    this.server = new Server({
      node: cluster.node(letter),
      clock: cluster.clock,
      random: systemRandom(),
      logger: silentLogger,
      secrets,
      sha256,
      clientBudget,
      nodeInfo: { address: () => 'a:1', version: 'test' },
    });
  }

  client(secret = ''): Client {
    const connect = async () => {
      const line = new MemoryConnection(this.#cluster, this.server);
      this.lines.push(line);
      return line.socket;
    };
    const parts = { clock: this.#cluster.clock, dial: { connect }, prng: createPrng(1) };
    return new Client(parts, { addresses: ['a:1'], onlyThese: true, secret });
  }

  /** Advances simulated time until the promise settles, and returns its result. */
  async settle<T>(promise: Promise<T>): Promise<T> {
    let isOver = false;
    const over = () => {
      isOver = true;
    };
    promise.then(over, over);
    await this.#cluster.until(() => isOver, 'a response', 60_000);
    return promise;
  }
}
