import { Agent, type ClientRequest, type ClientRequestArgs } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { limits } from '../../../base/index.ts';

/** Members of Node's `Agent` that its type declarations omit. */
type AgentInternals = {
  readonly addRequest: (request: ClientRequest, options: ClientRequestArgs) => void;
  freeSockets: NodeJS.ReadOnlyDict<Socket[]>;
};

/** How long Linux keeps the local port of a closed connection in TIME_WAIT. */
const timeWaitMs = 60_000;

/**
 * The connection pool of one instance. It never holds more connections than the instance recently had concurrent
 * requests, because many servers accept only a few (waitress: 100) and count the idle ones.
 */
export class InstancePool extends Agent {
  readonly #all = new Set<Duplex>();
  #isClosed = false;
  #needsNewConnection = false;
  #closes = { sinceMs: 0, count: 0 };

  constructor(idleMs: number) {
    super({
      keepAlive: true,
      maxFreeSockets: Number.MAX_SAFE_INTEGER,
      timeout: idleMs,
    });
  }

  /** The number of open connections, including upgraded ones. */
  get count(): number {
    return this.#all.size;
  }

  /**
   * Calls `make` and gives its request a new connection, which replaces the oldest idle one. The instance may be closing
   * an idle connection at this moment, and the outcome of a request sent on it would be unknown.
   */
  withNewConnection(make: () => ClientRequest): ClientRequest {
    const oldest = Object.values(this.freeSockets)
      .flat()
      .find((socket) => socket?.destroyed === false);
    if (oldest !== undefined) this.#discard(oldest);
    this.#needsNewConnection = true;
    try {
      return make();
    } finally {
      this.#needsNewConnection = false;
    }
  }

  addRequest(request: ClientRequest, options: ClientRequestArgs): void {
    const internals = this as unknown as AgentInternals;
    const kept = internals.freeSockets;
    if (this.#needsNewConnection) internals.freeSockets = {};
    (Agent.prototype as unknown as AgentInternals).addRequest.call(this, request, options);
    internals.freeSockets = kept;
  }

  override createConnection(
    ...args: Parameters<Agent['createConnection']>
  ): ReturnType<Agent['createConnection']> {
    const socket = super.createConnection(...args);
    if (socket) {
      this.#all.add(socket);
      socket.once('close', () => this.#all.delete(socket));
    }
    return socket;
  }

  // Node uses the return value to decide whether to keep the socket, although its types declare
  // none.
  override keepSocketAlive(socket: Socket): boolean {
    const isKept: unknown = super.keepSocketAlive(socket);
    let idle = 0;
    for (const name in this.freeSockets) idle += this.freeSockets[name]?.length ?? 0;
    if (!this.#isClosed && isKept !== false && idle < limits.proxyIdleMax) return true;
    this.#discard(socket);
    return false;
  }

  /** A normal close blocks one of about 28,000 local ports for a minute. A reset does not, but some servers log it. */
  #discard(socket: Socket): void {
    const nowMs = performance.now();
    if (nowMs - this.#closes.sinceMs > timeWaitMs) this.#closes = { sinceMs: nowMs, count: 0 };
    if (++this.#closes.count <= limits.proxyClosesPerMinuteMax) socket.destroy();
    else socket.resetAndDestroy();
  }

  close(): void {
    this.#isClosed = true;
    for (const socket of Object.values(this.freeSockets).flat()) socket?.destroy();
  }

  /** Destroys all connections, which fails their requests. */
  destroyAll(): void {
    for (const socket of this.#all) socket.destroy(new Error('the host is unreachable'));
  }
}
