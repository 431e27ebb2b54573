import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { assert, type InternalErrors, limits, programName } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import { HalfFrame, type Unfinished, type Unsent, type Use } from '../rpc/index.ts';
import { openSession, type Session, type SessionParts } from './session.ts';
import type { Texts } from './watch-forms.ts';

export type ConnectionParts = SessionParts & {
  /** Shared with all other client connections. */
  readonly unsent: Unsent;
  readonly unfinished: Unfinished;
  /** Shared by all watches. */
  readonly texts: Texts;
  readonly errors: InternalErrors;
};

export type Call = { readonly request: IncomingMessage; readonly response: ServerResponse };

/**
 * An HTTP client connection. Requests are handled one at a time, because responses must be sent in
 * order. Behind a proxy, one connection may carry requests from several clients.
 */
export class HttpConnection {
  readonly #parts: ConnectionParts;
  readonly #socket: Socket;
  readonly #answer: (call: Call, connection: HttpConnection) => Promise<void>;
  /** The request queue. The first entry is being handled. */
  readonly #calls: Call[] = [];
  #session: Session | null = null;
  /** Tracks the request body that is being received. */
  readonly #half: HalfFrame;
  /** This connection's share of `unsent.bytes`. */
  #unread = 0;
  /** Ends the current response if it is a watch, which would not end by itself. */
  #endWatch: (() => void) | null = null;
  isQuiet = false;
  #asked = 0;
  #program = '';

  constructor(
    parts: ConnectionParts,
    socket: Socket,
    answer: (call: Call, connection: HttpConnection) => Promise<void>,
  ) {
    this.#parts = parts;
    this.#socket = socket;
    this.#answer = answer;
    this.#half = new HalfFrame(parts.unfinished, {
      paused: () => socket.isPaused(),
      drop: () => void socket.destroy(),
    });
    socket.on('drain', () => {
      this.wrote();
      this.#session?.roomAgain();
    });
    socket.once('close', () => this.#closed());
  }

  get use(): Use {
    return {
      protocol: 'http',
      client: this.#session?.client ?? null,
      program: this.#program,
      requests: this.#asked,
      unsentBytes: this.#socket.writableLength,
    };
  }

  get clock(): Clock {
    return this.#parts.clock;
  }

  get texts(): Texts {
    return this.#parts.texts;
  }

  take(call: Call): void {
    if (this.#calls.length >= limits.httpPipelinedMax) return void this.#socket.destroy();
    this.#calls.push(call);
    this.#asked += 1;
    this.#program ||= programName(call.request.headers['user-agent'] ?? '');
    if (this.#calls.length === 1) this.#work().catch((error: unknown) => this.threw(error));
  }

  /** Closes the connection after an exception that no response can report. */
  threw(error: unknown): void {
    this.#parts.errors.report('http', error, 'connection');
    this.#socket.destroy();
  }

  async #work(): Promise<void> {
    for (let call = this.#calls[0]; call !== undefined; call = this.#calls[0]) {
      await this.#answer(call, this);
      this.wrote();
      this.#calls.shift();
    }
    if (this.isQuiet) this.#socket.end();
  }

  /**
   * Returns a session authenticated with `secret`. Reuses the previous session if the secret is the
   * same.
   */
  async session(secret: string): Promise<Session> {
    if (this.#session?.secret === secret) return this.#session;
    this.forgetSession();
    const from = { address: this.#socket.remoteAddress ?? '', program: this.#program };
    const session = await openSession(this.#parts, secret, from, () => this.room);
    if (this.#socket.destroyed) session.close();
    this.#session = session;
    return session;
  }

  /**
   * Closes the cached session, so that the next request authenticates again. The secret may have
   * been revoked.
   */
  forgetSession(): void {
    this.#session?.close();
    this.#session = null;
  }

  /** Records how many body bytes are buffered. Pass 0 when the body is complete or discarded. */
  holds(bytes: number): void {
    this.#half.holds(bytes, false);
  }

  /** False while the socket's write buffer is full. */
  get room(): boolean {
    return !this.#socket.writableNeedDrain;
  }

  /** Updates the count of unsent bytes. Call it after each write and on drain. */
  wrote(): void {
    const { unsent } = this.#parts;
    const { destroyed, writableLength, writableNeedDrain } = this.#socket;
    const unread = writableNeedDrain && !destroyed ? writableLength : 0;
    unsent.bytes += unread - this.#unread;
    this.#unread = unread;
    assert(unsent.bytes >= 0, 'N3: unsent bytes are counted exactly once');
    if (unread > 0 && unsent.bytes > 2 * unsent.bytesMax) this.#socket.destroy();
  }

  /**
   * Registers the callback that ends the current watch on shutdown. Pass `null` when the watch has
   * ended.
   */
  watches(end: (() => void) | null): void {
    this.#endWatch = end;
    // A watching client may stay idle indefinitely.
    if (end !== null) this.#socket.setTimeout(0);
  }

  // Shutdown: the same interface as the other client connections.

  get idle(): boolean {
    const isBusy = this.#calls.length > 0 && this.#endWatch === null;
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

  #closed(): void {
    this.forgetSession();
    this.#half.close();
    this.wrote();
  }
}
