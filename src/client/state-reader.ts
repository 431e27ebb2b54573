import { ClusterError, limits } from '../base/index.ts';
import { offAbort, onAbort } from '../io/async/index.ts';
import type { Clock, Timer } from '../io/interfaces/index.ts';
import type { NativeReply, NativeRequest } from '../protocol/native/index.ts';
import { errorOf } from './answer-errors.ts';
import type { Connection, PendingRequest } from './connection.ts';
import type { ConnectionManager } from './connection-manager.ts';
import { deadline } from './deadline.ts';
import type { LogState } from './types.ts';

type Piece = Extract<NativeReply, { readonly kind: 'piece' }>;

type StateReaderParts = {
  readonly connections: ConnectionManager;
  readonly clock: Clock;
  /** The timeout of an ordinary request, which is added to each wait. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
};

/** The maximum number of buffered chunks, enforced by the node's credit. */
const piecesMax = 8;
const action = 'Cannot read a snapshot';

/**
 * Streams a snapshot from one node. It cannot resume after a lost connection, because another node
 * has a different snapshot.
 */
export class StateReader implements PendingRequest {
  readonly prompt = false;
  readonly size = 0;
  readonly #parts: StateReaderParts;
  readonly #pieces: Piece[] = [];
  #sentAs: { readonly connection: Connection; readonly tag: number } | null = null;
  #received = 0;
  #why: ClusterError | null = null;
  /** Wakes the reader when a chunk arrives or the stream ends. */
  #news: () => void = () => undefined;

  constructor(parts: StateReaderParts) {
    this.#parts = parts;
  }

  /** Resolves when the first chunk has arrived. */
  async open(): Promise<LogState> {
    const { connections, signal } = this.#parts;
    if (signal?.aborted === true) this.#abort();
    else {
      onAbort(signal, this.#abort);
      connections.submit(this);
    }
    const first = await this.#next(limits.feedStateMs);
    const meta = new Uint8Array(first.meta ?? []);
    return { meta, bytes: first.size, pieces: this.#rest(first) };
  }

  async *#rest(first: Piece): AsyncGenerator<Uint8Array, void> {
    try {
      for (let piece = first; ; piece = await this.#next(limits.feedQuietMs)) {
        yield piece.bytes;
        if (piece.position + piece.bytes.length >= piece.size) return;
        this.#sentAs?.connection.notify({ kind: 'credit', tag: this.#sentAs.tag, more: 1 });
      }
    } finally {
      this.#end(new ClusterError('ERR_CANCELLED', `${action}: the caller stopped reading`));
    }
  }

  request(tag: number, connection: Connection): NativeRequest {
    this.#sentAs = { connection, tag };
    return { kind: 'state', tag, credits: piecesMax };
  }

  reply(reply: NativeReply): 'more' | 'done' {
    if (reply.kind === 'piece' && reply.position === this.#received) {
      this.#received += reply.bytes.length;
      this.#pieces.push(reply);
      const isLast = this.#received >= reply.size;
      if (isLast) this.#sentAs = null;
      this.#news();
      return isLast ? 'done' : 'more';
    }
    this.#sentAs = null;
    const what =
      reply.kind === 'piece' ? 'a chunk is missing' : `unexpected response "${reply.kind}"`;
    this.#end(
      reply.kind === 'error'
        ? errorOf(reply, action)
        : new ClusterError('ERR_BAD_FRAME', `${action}: ${what}`),
    );
    return 'done';
  }

  lost(why: ClusterError): void {
    this.#sentAs = null;
    this.#end(new ClusterError(why.code, `${action}: ${why.message}`, { cause: why }));
  }

  refused(why: ClusterError): void {
    this.lost(why);
  }

  async #next(withinMs: number): Promise<Piece> {
    const { clock, connections, timeoutMs } = this.#parts;
    const ms = withinMs + timeoutMs;
    const timer: Timer = deadline(clock, ms, () => {
      const words = `${action}: no response within ${ms} ms`;
      this.#end(new ClusterError('ERR_TIMEOUT', words, { cause: connections.lastFailure }));
    });
    try {
      for (;;) {
        const piece = this.#pieces.shift();
        if (piece !== undefined) return piece;
        if (this.#why !== null) throw this.#why;
        await new Promise<void>((resolve) => {
          this.#news = resolve;
        });
      }
    } finally {
      timer.cancel();
    }
  }

  readonly #abort = (): void => {
    const cause: unknown = this.#parts.signal?.reason;
    this.#pieces.length = 0;
    this.#end(new ClusterError('ERR_CANCELLED', `${action}: cancelled`, { cause, effect: 'none' }));
  };

  #end(why: ClusterError): void {
    if (this.#why !== null) return;
    this.#why = why;
    const { connections, signal } = this.#parts;
    offAbort(signal, this.#abort);
    connections.withdraw(this);
    const sentAs = this.#sentAs;
    this.#sentAs = null;
    sentAs?.connection.forget(sentAs.tag);
    this.#news();
  }
}
