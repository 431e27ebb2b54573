import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { assert, type InternalErrors, limits, programName } from '../../../base/index.ts';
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
  readonly unsent: UnsentBudget;
  readonly unfinished: PartialFrameBudget;
  /** The cache of formatted events, shared by all watches. */
  readonly texts: EventTextCache;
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
  /** This connection's share of `unsent.bytes`. */
  #unsentBytes = 0;
  /** Ends the current response if it is a watch, which would not end by itself. */
  #endWatch: (() => void) | null = null;
  isQuiet = false;
  #requestCount = 0;
  #program = '';

  constructor(
    deps: ConnectionDeps,
    socket: Socket,
    answer: (call: QueuedRequest, connection: HttpConnection) => Promise<void>,
  ) {
    this.#deps = deps;
    this.#socket = socket;
    this.#handler = answer;
    this.#partialBody = new PartialFrame(deps.unfinished, {
      paused: () => socket.isPaused(),
      drop: () => void socket.destroy(),
    });
    socket.on('drain', () => {
      this.updateUnsent();
      this.#session?.onDrain();
    });
    socket.once('close', () => this.#onClose());
  }

  get use(): ConnectionUsage {
    return {
      protocol: 'http',
      client: this.#session?.client ?? null,
      program: this.#program,
      requests: this.#requestCount,
      unsentBytes: this.#socket.writableLength,
    };
  }

  get clock(): Clock {
    return this.#deps.clock;
  }

  get texts(): EventTextCache {
    return this.#deps.texts;
  }

  enqueue(call: QueuedRequest): void {
    if (this.#queue.length >= limits.httpPipelinedMax) return void this.#socket.destroy();
    this.#queue.push(call);
    this.#requestCount += 1;
    this.#program ||= programName(call.request.headers['user-agent'] ?? '');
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
      this.updateUnsent();
      this.#queue.shift();
    }
    if (this.isQuiet) this.#socket.end();
  }

  /**
   * Returns a session authenticated with `secret`. Reuses the previous session if the secret is the
   * same.
   */
  async session(secret: string): Promise<HttpSession> {
    if (this.#session?.secret === secret) return this.#session;
    this.closeSession();
    const from = { address: this.#socket.remoteAddress ?? '', program: this.#program };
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
    this.#partialBody.update(bytes, false);
  }

  /** False while the socket's write buffer is full. */
  get hasCapacity(): boolean {
    return !this.#socket.writableNeedDrain;
  }

  /** Updates the count of unsent bytes. Call it after each write and on drain. */
  updateUnsent(): void {
    const { unsent } = this.#deps;
    const { destroyed, writableLength, writableNeedDrain } = this.#socket;
    const unread = writableNeedDrain && !destroyed ? writableLength : 0;
    unsent.bytes += unread - this.#unsentBytes;
    this.#unsentBytes = unread;
    assert(unsent.bytes >= 0, 'N3: the total of unsent bytes must not be negative');
    if (unread > 0 && unsent.bytes > 2 * unsent.bytesMax) this.#socket.destroy();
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

  get idle(): boolean {
    const isBusy = this.#queue.length > 0 && this.#endWatch === null;
    return !isBusy && this.#socket.writableLength === 0;
  }

  quiesce(): void {
    this.isQuiet = true;
  }

  end(): void {
    // A watch sends its final event first.
    if (this.#endWatch !== null) this.#endWatch();
    else this.#socket.end();
  }

  #onClose(): void {
    this.closeSession();
    this.#partialBody.close();
    this.updateUnsent();
  }
}
