// Native and legacy clients without sockets, which read and send exactly when a test says so.
import { systemRandom } from '../../../../../src/io/system/index.ts';
import {
  DoozerFramer,
  decodeDoozerResponse,
  encodeDoozerRequest,
} from '../../../../../src/protocol/legacy/index.ts';
import {
  decodeReplies,
  encodeClientHello,
  encodeRequests,
  nativeProtocol,
} from '../../../../../src/protocol/native/index.ts';
import {
  LegacyConnection,
  NativeConnection,
  Server,
} from '../../../../../src/server/api/rpc/index.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { FakeNode } from './fake-node.ts';
import { silentLogger } from './silent.ts';

export function createServer(clientBudget = {}, node = new FakeNode(), clock = new FakeClock()) {
  const logged = [];
  const logger = { ...silentLogger, info: (fields) => logged.push(fields) };
  const server = new Server({
    ...{ node, clock, logger, clientBudget },
    random: systemRandom(),
    secrets: { rw: '', ro: '' },
    shouldRethrow: true,
    nodeInfo: { address: () => '127.0.0.1:8046', version: 'test' },
  });
  const connect = (protocol = 'native', address = '127.0.0.1') =>
    new PipedClient({ server, clock, logger }, protocol, address);
  return { server, node, clock, logged, connect, pools: server.memory.pools };
}

/** A client that is also the node's `Wire` to it. */
class PipedClient {
  readonly address: string;
  readonly connection: NativeConnection | LegacyConnection;
  readonly replies = [];
  /** While true, the client reads only in `read`. */
  isFrozen = false;
  isClosed = false;
  unsentBytes = 0;
  readProgress = 0;
  readonly #unread: Uint8Array[] = [];
  readonly #isNative: boolean;
  #isPaused = false;
  #expectsHello = false;

  constructor(deps, protocol: string, address: string) {
    this.address = address;
    this.#isNative = protocol === 'native';
    this.connection = new (this.#isNative ? NativeConnection : LegacyConnection)(deps, this);
    if (!this.#isNative) return;
    this.#expectsHello = true;
    const hello = { version: nativeProtocol.newest, clusterName: null, secret: '', client: 'test' };
    this.connection.onData(encodeClientHello(hello));
  }

  request(requests): void {
    this.connection.onData(
      this.#isNative
        ? Uint8Array.from(encodeRequests(requests))
        : Buffer.concat(requests.map((request) => encodeDoozerRequest(request))),
    );
  }

  read(): void {
    for (const bytes of this.#unread.splice(0)) this.#receive(bytes);
    this.unsentBytes = 0;
    this.readProgress += 1;
    if (!this.isClosed) this.connection.onDrained();
  }

  thaw(): void {
    this.isFrozen = false;
    this.read();
  }

  get isSendBufferFull(): boolean {
    return this.unsentBytes > 0;
  }

  isPaused(): boolean {
    return this.#isPaused;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
  }

  send(bytes: Uint8Array): void {
    if (!this.isFrozen) return this.#receive(bytes);
    this.#unread.push(bytes);
    this.unsentBytes += bytes.length;
  }

  close(): void {
    this.destroy();
  }

  destroy(): void {
    if (!this.isClosed) queueMicrotask(() => this.connection.onClosed());
    this.isClosed = true;
  }

  #receive(bytes: Uint8Array): void {
    if (this.#expectsHello) this.#expectsHello = false;
    else if (this.#isNative) this.replies.push(...decodeReplies(bytes));
    else this.replies.push(...new DoozerFramer().push(bytes).map(decodeDoozerResponse));
  }
}
