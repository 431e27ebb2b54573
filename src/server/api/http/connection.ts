import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { sanitiseProgramName } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import { type ConnectionUsage, estimates, type Server } from '../rpc/index.ts';
import { type HttpSession, type HttpSessionDeps, openSession } from './session.ts';
import { getRequestMemory, type SocketMemory } from './socket-memory.ts';
import { runInTurn } from './turns.ts';
import type { EventTextCache } from './watch-formats.ts';

export type ConnectionDeps = HttpSessionDeps & {
  readonly server: Pick<Server, 'errors' | 'scheduler'>;
  /** The cache of formatted events, shared by all watches. */
  readonly eventTextCache: EventTextCache;
};

/** A connection to the HTTP API. Behind a proxy, it may carry requests from several clients. */
export class HttpConnection {
  readonly #deps: ConnectionDeps;
  readonly #socket: Socket;
  readonly memory: SocketMemory;
  #cachedSession: HttpSession | null = null;
  #runningRequestCount = 0;
  /** Ends the current response if it is a watch, which would not end by itself. */
  #endWatch: (() => void) | null = null;
  isShuttingDown = false;
  #requestCount = 0;
  #programName = '';

  constructor(deps: ConnectionDeps, firstRequest: IncomingMessage) {
    this.#deps = deps;
    this.#socket = firstRequest.socket;
    this.memory = getRequestMemory(firstRequest);
    this.memory.shares.streams.charge(estimates.httpSession);
    this.#socket.on('drain', () => this.#cachedSession?.onDrain());
    this.#socket.on('close', () => this.closeSession());
  }

  get usage(): ConnectionUsage {
    return {
      protocol: 'http',
      client: this.#cachedSession?.client ?? null,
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

  beginRequest({ headers }: IncomingMessage): void {
    this.#runningRequestCount += 1;
    this.#requestCount += 1;
    this.#programName ||= sanitiseProgramName(headers['user-agent'] ?? '');
  }

  endRequest(): void {
    this.#runningRequestCount -= 1;
    if (this.isShuttingDown) this.#socket.end();
  }

  /** See `runInTurn`. The task does not run if the connection closes first. */
  runInTurn<T>(bytes: number, task: () => T | Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      runInTurn(this.#deps.server.scheduler, bytes, () => {
        try {
          if (!this.#socket.destroyed) resolve(task());
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  /** Closes the connection after an exception that no response can report. */
  abortWithError(error: unknown): void {
    this.#deps.server.errors.report('http', error, 'connection');
    this.#socket.destroy();
  }

  /**
   * Returns a session authenticated with `secret`. Reuses the previous session if the secret is the
   * same.
   */
  async getSession(secret: string): Promise<HttpSession> {
    if (this.#cachedSession?.secret === secret) return this.#cachedSession;
    this.closeSession();
    const from = { address: this.#socket.remoteAddress ?? '', program: this.#programName };
    const session = await openSession(this.#deps, secret, from, this);
    if (this.#socket.destroyed) session.close();
    this.#cachedSession = session;
    return session;
  }

  /**
   * Closes the cached session, so that the next request authenticates again. The secret may have
   * been revoked.
   */
  closeSession(): void {
    this.#cachedSession?.close();
    this.#cachedSession = null;
  }

  /** False while the socket's write buffer is full. */
  get hasCapacity(): boolean {
    return !this.#socket.writableNeedDrain;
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
    const isBusy = this.#runningRequestCount > 0 && this.#endWatch === null;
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
}
