import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { assert, type InternalErrors, limits, sanitiseProgramName } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import {
  type ConnectionUsage,
  PartialFrame,
  type PartialFrameBudget,
  type UnsentBudget,
} from '../rpc/index.ts';
import { type HttpSession, type HttpSessionDeps, openSession } from './session.ts';
import type { EventTextCache } from './watch-formats.ts';

export type ConnectionDeps = HttpSessionDeps & {
  /** The budget for unsent response bytes, shared with all other client connections. */
  readonly unsentBudget: UnsentBudget;
  readonly partialFrameBudget: PartialFrameBudget;
  /** The cache of formatted events, shared by all watches. */
  readonly eventTextCache: EventTextCache;
  readonly errors: InternalErrors;
};

export type QueuedRequest = {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
};

/**
 * An HTTP client connection. Requests are handled one at a time, because responses must be sent in
 * order. Behind a proxy, one connection may carry requests from several clients.
 */
export class HttpConnection {
  readonly #deps: ConnectionDeps;
  readonly #socket: Socket;
  readonly #handler: (call: QueuedRequest, connection: HttpConnection) => Promise<void>;
  /** The request queue. The first entry is being handled. */
  readonly #queue: QueuedRequest[] = [];
  #session: HttpSession | null = null;
  /** Tracks the request body that is being received. */
  readonly #partialBody: PartialFrame;
  /** This connection's share of `unsentBudget.usedBytes`. */
  #unsentBytes = 0;
  /** Ends the current response if it is a watch, which would not end by itself. */
  #endWatch: (() => void) | null = null;
  isShuttingDown = false;
  #requestCount = 0;
  #programName = '';

  constructor(
    deps: ConnectionDeps,
    socket: Socket,
    answer: (call: QueuedRequest, connection: HttpConnection) => Promise<void>,
  ) {
    this.#deps = deps;
    this.#socket = socket;
    this.#handler = answer;
    this.#partialBody = new PartialFrame(deps.partialFrameBudget, {
      isPaused: () => socket.isPaused(),
      dropConnection: () => void socket.destroy(),
    });
    socket.on('drain', () => {
      this.updateUnsentBytes();
      this.#session?.onDrain();
    });
    socket.once('close', () => this.#onClose());
  }

  get usage(): ConnectionUsage {
    return {
      protocol: 'http',
      client: this.#session?.client ?? null,
      program: this.#programName,
      requestCount: this.#requestCount,
      unsentBytes: this.#socket.writableLength,
    };
  }

  get clock(): Clock {
    return this.#deps.clock;
  }

  get eventTextCache(): EventTextCache {
    return this.#deps.eventTextCache;
  }

  enqueue(call: QueuedRequest): void {
    if (this.#queue.length >= limits.httpPipelinedMax) return void this.#socket.destroy();
    this.#queue.push(call);
    this.#requestCount += 1;
    this.#programName ||= sanitiseProgramName(call.request.headers['user-agent'] ?? '');
    if (this.#queue.length === 1)
      this.#processQueue().catch((error: unknown) => this.abortWithError(error));
  }

  /** Closes the connection after an exception that no response can report. */
  abortWithError(error: unknown): void {
    this.#deps.errors.report('http', error, 'connection');
    this.#socket.destroy();
  }

  async #processQueue(): Promise<void> {
    for (let call = this.#queue[0]; call !== undefined; call = this.#queue[0]) {
      await this.#handler(call, this);
      this.updateUnsentBytes();
      this.#queue.shift();
    }
    if (this.isShuttingDown) this.#socket.end();
  }

  /**
   * Returns a session authenticated with `secret`. Reuses the previous session if the secret is the
   * same.
   */
  async getSession(secret: string): Promise<HttpSession> {
    if (this.#session?.secret === secret) return this.#session;
    this.closeSession();
    const from = { address: this.#socket.remoteAddress ?? '', program: this.#programName };
    const session = await openSession(this.#deps, secret, from, () => this.hasCapacity);
    if (this.#socket.destroyed) session.close();
    this.#session = session;
    return session;
  }

  /**
   * Closes the cached session, so that the next request authenticates again. The secret may have
   * been revoked.
   */
  closeSession(): void {
    this.#session?.close();
    this.#session = null;
  }

  /** Records how many body bytes are buffered. Pass 0 when the body is complete or discarded. */
  setBufferedBytes(bytes: number): void {
    this.#partialBody.setBufferedBytes(bytes, false);
  }

  /** False while the socket's write buffer is full. */
  get hasCapacity(): boolean {
    return !this.#socket.writableNeedDrain;
  }

  /** Updates the count of unsent bytes. Call it after each write and on drain. */
  updateUnsentBytes(): void {
    const { unsentBudget } = this.#deps;
    const { destroyed, writableLength, writableNeedDrain } = this.#socket;
    const unread = writableNeedDrain && !destroyed ? writableLength : 0;
    unsentBudget.usedBytes += unread - this.#unsentBytes;
    this.#unsentBytes = unread;
    assert(unsentBudget.usedBytes >= 0, 'N3: the total of unsent bytes must not be negative');
    if (unread > 0 && unsentBudget.usedBytes > 2 * unsentBudget.bytesMax) this.#socket.destroy();
  }

  /**
   * Registers the callback that ends the current watch on shutdown. Pass `null` when the watch has
   * ended.
   */
  setWatchCanceller(end: (() => void) | null): void {
    this.#endWatch = end;
    // A watching client may stay idle indefinitely.
    if (end !== null) this.#socket.setTimeout(0);
  }

  // The members below are used during shutdown, and match those of native and legacy connections.

  get isIdle(): boolean {
    const isBusy = this.#queue.length > 0 && this.#endWatch === null;
    return !isBusy && this.#socket.writableLength === 0;
  }

  stopReadingRequests(): void {
    this.isShuttingDown = true;
  }

  end(): void {
    // A watch sends its final event first.
    if (this.#endWatch !== null) this.#endWatch();
    else this.#socket.end();
  }

  #onClose(): void {
    this.closeSession();
    this.#partialBody.close();
    this.updateUnsentBytes();
  }
}
