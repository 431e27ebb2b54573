import { ClusterError, limits } from '../../base/index.ts';
import { offAbort, onAbort } from '../../io/async/index.ts';
import type { Clock, Timer } from '../../io/interfaces/index.ts';
import type { NativeReply, NativeRequest } from '../../protocol/native/index.ts';
import type { Connection, PendingRequest } from './connection.ts';
import type { ConnectionManager } from './connection-manager.ts';
import { toClusterError } from './reply-errors.ts';
import { startDeadline } from './with-timeout.ts';

type ChunkReply = Extract<NativeReply, { readonly kind: 'piece' }>;

type SnapshotDownloadDeps = {
  readonly connections: ConnectionManager;
  readonly clock: Clock;
  /** The timeout of an ordinary request, which is added to each wait. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
};

/**
 * The maximum number of buffered chunks. The node sends only as many chunks as the client has
 * granted credits for.
 */
const bufferedChunksMax = 8;
const action = 'Cannot read a snapshot';

/**
 * Streams a snapshot from one node. It cannot resume after a lost connection, because another node
 * has a different snapshot.
 */
export class SnapshotDownload implements PendingRequest {
  readonly expectsPromptReply = false;
  readonly sizeBytes = 0;
  readonly #deps: SnapshotDownloadDeps;
  readonly #unreadChunks: ChunkReply[] = [];
  #inFlight: { readonly connection: Connection; readonly tag: number } | null = null;
  #receivedBytes = 0;
  #error: ClusterError | null = null;
  /** Wakes the reader when a chunk arrives or the stream ends. */
  #wakeReader: () => void = () => undefined;

  constructor(deps: SnapshotDownloadDeps) {
    this.#deps = deps;
  }

  /** Resolves when the first chunk has arrived. */
  async open(): Promise<LogState> {
    const { connections, signal } = this.#deps;
    if (signal?.aborted === true) this.#onAbort();
    else {
      onAbort(signal, this.#onAbort);
      connections.submit(this);
    }
    const first = await this.#nextChunk(limits.feedSnapshotTimeoutMs);
    const meta = new Uint8Array(first.meta ?? []);
    return { meta, bytes: first.size, pieces: this.#readChunks(first) };
  }

  async *#readChunks(first: ChunkReply): AsyncGenerator<Uint8Array, void> {
    try {
      for (let chunk = first; ; chunk = await this.#nextChunk(limits.feedIdleTimeoutMs)) {
        yield chunk.bytes;
        if (chunk.position + chunk.bytes.length >= chunk.size) return;
        this.#inFlight?.connection.sendWithoutReply({
          kind: 'credit',
          tag: this.#inFlight.tag,
          more: 1,
        });
      }
    } finally {
      this.#end(new ClusterError('ERR_CANCELLED', `${action}: the caller stopped reading`));
    }
  }

  createRequest(tag: number, connection: Connection): NativeRequest {
    this.#inFlight = { connection, tag };
    return { kind: 'state', tag, credits: bufferedChunksMax };
  }

  onReply(reply: NativeReply): 'more' | 'done' {
    if (reply.kind === 'piece' && reply.position === this.#receivedBytes) {
      this.#receivedBytes += reply.bytes.length;
      this.#unreadChunks.push(reply);
      const isLast = this.#receivedBytes >= reply.size;
      if (isLast) this.#inFlight = null;
      this.#wakeReader();
      return isLast ? 'done' : 'more';
    }
    this.#inFlight = null;
    const problem =
      reply.kind === 'piece' ? 'a chunk is missing' : `unexpected response "${reply.kind}"`;
    this.#end(
      reply.kind === 'error'
        ? toClusterError(reply, action)
        : new ClusterError('ERR_BAD_FRAME', `${action}: ${problem}`),
    );
    return 'done';
  }

  onConnectionLost(error: ClusterError): void {
    this.#inFlight = null;
    this.#end(new ClusterError(error.code, `${action}: ${error.message}`, { cause: error }));
  }

  onRefused(error: ClusterError): void {
    this.onConnectionLost(error);
  }

  async #nextChunk(withinMs: number): Promise<ChunkReply> {
    const { clock, connections, timeoutMs } = this.#deps;
    const ms = withinMs + timeoutMs;
    const timer: Timer = startDeadline(clock, ms, () => {
      const message = `${action}: no response within ${ms} ms`;
      this.#end(new ClusterError('ERR_TIMEOUT', message, { cause: connections.lastFailure }));
    });
    try {
      for (;;) {
        const chunk = this.#unreadChunks.shift();
        if (chunk !== undefined) return chunk;
        if (this.#error !== null) throw this.#error;
        await new Promise<void>((resolve) => {
          this.#wakeReader = resolve;
        });
      }
    } finally {
      timer.cancel();
    }
  }

  readonly #onAbort = (): void => {
    const cause: unknown = this.#deps.signal?.reason;
    this.#unreadChunks.length = 0;
    this.#end(new ClusterError('ERR_CANCELLED', `${action}: cancelled`, { cause, effect: 'none' }));
  };

  #end(error: ClusterError): void {
    if (this.#error !== null) return;
    this.#error = error;
    const { connections, signal } = this.#deps;
    offAbort(signal, this.#onAbort);
    connections.withdraw(this);
    const inFlight = this.#inFlight;
    this.#inFlight = null;
    inFlight?.connection.abandonRequest(inFlight.tag);
    this.#wakeReader();
  }
}

/** The latest snapshot of one node, as a stream of chunks. */
export type LogState = {
  /** The encoded metadata of the snapshot: index, term, time and membership. */
  readonly meta: Uint8Array;
  /** The total size of all chunks. */
  readonly bytes: number;
  readonly pieces: AsyncIterable<Uint8Array>;
};
