import { connect, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import type { Clock, Host } from '../../../../../src/io/interfaces/index.ts';
import { systemRandom } from '../../../../../src/io/system/index.ts';
import {
  DoozerFramer,
  type DoozerResponse,
  decodeDoozerResponse,
} from '../../../../../src/protocol/legacy/index.ts';
import {
  ClientListener,
  type ClientListenerDeps,
} from '../../../../../src/server/api/listeners/index.ts';
import { Server, type ServerDeps } from '../../../../../src/server/api/rpc/index.ts';
import { findFreeAddress } from '../../../../support/free-addresses.ts';
import { rejectUnknownOptions, splitNames } from '../../../../support/options.ts';
import { sha256 } from '../../rpc/support/accounts.ts';
import { describe } from '../../rpc/support/doozer.ts';
import { FakeNode } from '../../rpc/support/fake-node.ts';
import { silentLogger } from '../../rpc/support/silent.ts';

export const realClock: Clock = {
  now: () => performance.now(),
  after: (ms, then) => {
    const timer = setTimeout(then, ms);
    return { cancel: () => clearTimeout(timer) };
  },
  soon: (then) => {
    setImmediate(then);
  },
};

/** Its timers fire, but a deadline never passes. */
export const frozenClock: Clock = { ...realClock, now: () => 0 };

export type ServedNodeOptions = Partial<
  Pick<
    ClientListenerDeps,
    'browserRules' | 'handlePeerUpgrade' | 'limiter' | 'partialMessageTimeoutMs' | 'metricSources'
  >
> &
  Partial<
    Pick<
      ServerDeps,
      'secrets' | 'limits' | 'shouldRethrow' | 'clientBudget' | 'isMemberMachine' | 'isLinkedFrom'
    >
  > & {
    readonly host?: Host;
    readonly clock?: Clock;
    /** For a node whose main port is not started. */
    readonly nodeAddress?: () => string;
  };

const optionNames = splitNames(`
  browserRules handlePeerUpgrade limiter partialMessageTimeoutMs metricSources secrets limits
  shouldRethrow clientBudget isMemberMachine isLinkedFrom host clock nodeAddress`);

/** A fake node behind a real listener on a free loopback port. */
export class ServedNode {
  readonly node = new FakeNode();
  readonly server: Server;
  readonly listener: ClientListener;

  constructor(options: ServedNodeOptions = {}, address = '127.0.0.1:0') {
    rejectUnknownOptions(options, optionNames);
    const { clock = realClock } = options;
    this.server = new Server({
      node: this.node,
      clock,
      random: systemRandom(),
      logger: silentLogger,
      secrets: options.secrets ?? { rw: '', ro: '' },
      sha256,
      isLinkedFrom: options.isLinkedFrom,
      isMemberMachine: options.isMemberMachine,
      shouldRethrow: options.shouldRethrow ?? true,
      nodeInfo: {
        address: options.nodeAddress ?? (() => this.listener.address()),
        version: 'test',
        ...(options.host && { host: options.host }),
      },
      clientBudget: options.clientBudget,
      limits: options.limits ?? {},
    });
    this.listener = new ClientListener({
      address,
      server: this.server,
      clock,
      logger: silentLogger,
      handlePeerUpgrade: options.handlePeerUpgrade ?? (() => '404 Not Found'),
      ...(options.metricSources && { metricSources: options.metricSources }),
      ...(options.browserRules && { browserRules: options.browserRules }),
      ...(options.limiter && { limiter: options.limiter }),
      ...(options.partialMessageTimeoutMs !== undefined && {
        partialMessageTimeoutMs: options.partialMessageTimeoutMs,
      }),
    });
  }

  /** Starts the listener, and stops it when the test ends. */
  static async open(options: ServedNodeOptions = {}): Promise<ServedNode> {
    const served = new ServedNode(options, await findFreeAddress());
    await served.listener.start();
    onTestFinished(() => served.listener.stop());
    return served;
  }

  get port(): number {
    return Number(this.listener.address().split(':').at(-1));
  }

  /** Connects a legacy client. A `from` address other than the node's simulates a remote client. */
  async dial(from = '127.0.0.1'): Promise<RawLegacyClient> {
    const socket = connect({
      port: this.port,
      host: '127.0.0.1',
      localAddress: from,
      noDelay: true,
    });
    await new Promise<void>((resolve, reject) => {
      socket.once('connect', resolve);
      socket.once('error', reject);
    });
    return new RawLegacyClient(socket);
  }
}

/** A legacy client that records its responses and the chunks in which they arrive. */
export class RawLegacyClient {
  readonly socket: Socket;
  readonly chunks: Buffer[] = [];
  readonly responses: DoozerResponse[] = [];
  closed = false;
  readonly #framer = new DoozerFramer();
  #changed: () => void = () => {};

  constructor(socket: Socket) {
    this.socket = socket;
    socket.on('data', (chunk: Buffer) => {
      this.chunks.push(chunk);
      for (const frame of this.#framer.push(chunk)) {
        const response = decodeDoozerResponse(frame);
        if (response === null) throw new Error('cannot decode a response');
        this.responses.push(response);
      }
      this.#changed();
    });
    socket.on('close', () => {
      this.closed = true;
      this.#changed();
    });
    socket.on('error', () => {});
  }

  get answers(): string[] {
    return this.responses.map(describe);
  }

  get bytes(): Buffer {
    return Buffer.concat(this.chunks);
  }

  write(bytes: Uint8Array): void {
    this.socket.write(bytes);
  }

  async until(reached: (client: RawLegacyClient) => boolean): Promise<void> {
    while (!reached(this)) {
      await new Promise<void>((resolve) => {
        this.#changed = resolve;
      });
    }
  }

  /** Waits for at least `count` responses, or for the connection to close, and returns them. */
  async got(count: number): Promise<string[]> {
    await this.until((client) => client.responses.length >= count || client.closed);
    return this.answers;
  }
}
