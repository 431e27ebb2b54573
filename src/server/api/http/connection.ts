import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { assert, type InternalErrors, limits, programName } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import { HalfFrame, type Unfinished, type Unsent, type Use } from '../rpc/index.ts';
import { openSession, type Session, type SessionParts } from './session.ts';
import type { Texts } from './watch-forms.ts';

export type ConnectionParts = SessionParts & {
  /** Shared with the connections of all other clients. */
  readonly unsent: Unsent;
  readonly unfinished: Unfinished;
  /** Shared by all that watch. */
  readonly texts: Texts;
  readonly errors: InternalErrors;
};

/** A request, and what its answer goes to. */
export type Call = { readonly request: IncomingMessage; readonly response: ServerResponse };

/**
 * A client's connection that speaks HTTP. Requests are done one after the other, as their answers have to leave;
 * a proxy may send those of several clients.
 */
export class HttpConnection {
  readonly #parts: ConnectionParts;
  readonly #socket: Socket;
  readonly #answer: (call: Call, connection: HttpConnection) => Promise<void>;
  /** The first one is being answered. */
  readonly #calls: Call[] = [];
  #session: Session | null = null;
  /** The body that is on its way. */
  readonly #half: HalfFrame;
  /** What it counts for among what clients do not read. */
  #unread = 0;
  /** Ends what is being answered now, if that has no end of its own. */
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

  /** What whoever shows `secret` may do. The same session as before, for the same secret. */
  async session(secret: string): Promise<Session> {
    if (this.#session?.secret === secret) return this.#session;
    this.forgetSession();
    const from = { address: this.#socket.remoteAddress ?? '', program: this.#program };
    const session = await openSession(this.#parts, secret, from, () => this.room);
    if (this.#socket.destroyed) session.close();
    this.#session = session;
    return session;
  }

  /** The next request has to show its secret anew: this one counts no more, perhaps. */
  forgetSession(): void {
    this.#session?.close();
    this.#session = null;
  }

  /** So many bytes of a body have come; 0: it is whole, or nobody wants it. */
  holds(bytes: number): void {
    this.#half.holds(bytes, false);
  }

  /** False while too much of what was written is still here. */
  get room(): boolean {
    return !this.#socket.writableNeedDrain;
  }

  /** After each write, and when something has left. */
  wrote(): void {
    const { unsent } = this.#parts;
    const { destroyed, writableLength, writableNeedDrain } = this.#socket;
    const unread = writableNeedDrain && !destroyed ? writableLength : 0;
    unsent.bytes += unread - this.#unread;
    this.#unread = unread;
    assert(unsent.bytes >= 0, 'N3: what clients do not read is counted once');
    if (unread > 0 && unsent.bytes > 2 * unsent.bytesMax) this.#socket.destroy();
  }

  /** `end` is called when this node stops. `null`: it has ended. */
  watches(end: (() => void) | null): void {
    this.#endWatch = end;
    // It may say nothing for as long as it likes.
    if (end !== null) this.#socket.setTimeout(0);
  }

  // --- As for other clients, when this node stops ---

  get idle(): boolean {
    const isBusy = this.#calls.length > 0 && this.#endWatch === null;
    return !isBusy && this.#socket.writableLength === 0;
  }

  quiesce(): void {
    this.isQuiet = true;
  }

  end(): void {
    // Its last words are still to come.
    if (this.#endWatch !== null) this.#endWatch();
    else this.#socket.end();
  }

  #closed(): void {
    this.forgetSession();
    this.#half.close();
    this.wrote();
  }
}
