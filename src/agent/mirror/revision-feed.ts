import { limits } from '../../base/index.ts';
import { grpcCodes, type WatchResponse } from '../../protocol/etcd/index.ts';
import { GrpcError, SnapshotNeeded } from './errors.ts';
import type { GrpcConnection } from './grpc.ts';
import { type Revision, RevisionQueue } from './revision-queue.ts';

/** The other fields of a key in a log entry. */
const keyOverheadBytes = 40;

/** Watches all keys, and queues whole revisions without gaps. */
export class RevisionFeed {
  readonly #cancel = new AbortController();
  readonly #queue = new RevisionQueue();
  /** The next fragment of a response may continue this revision. */
  #incomplete: Revision | null = null;
  #lastNumber: number;
  #failure: { readonly error: unknown } | null = null;
  #wakeReader = (): void => {};
  #wakeWatch = (): void => {};

  constructor(connection: GrpcConnection, after: number) {
    this.#lastNumber = after;
    this.#watch(connection, after).catch((error: unknown) => {
      this.#failure = { error };
      this.#wakeReader();
    });
  }

  /** Returns true if the watch has ended before it reached a revision after `revision`. */
  hasEndedBy(revision: number): boolean {
    return this.#failure !== null && this.#lastNumber <= revision;
  }

  /** Returns the oldest queued revisions, and waits up to `waitMs` for one. @throws once the watch has ended. */
  async take(waitMs: number): Promise<Revision[]> {
    if (this.#queue.isEmpty && this.#failure === null) {
      let timer: NodeJS.Timeout | undefined;
      await new Promise<void>((resolve) => {
        this.#wakeReader = resolve;
        timer = setTimeout(resolve, waitMs);
      });
      clearTimeout(timer);
    }
    const taken = this.#queue.take();
    if (taken.length === 0 && this.#failure !== null) throw this.#failure.error;
    this.#wakeWatch();
    return taken;
  }

  /** Makes a waiting `take` return. */
  interrupt(): void {
    this.#wakeReader();
  }

  close(): void {
    this.#cancel.abort();
    this.#queue.close();
    this.#wakeWatch();
  }

  async #watch(connection: GrpcConnection, after: number): Promise<void> {
    // Some releases of etcd omit the deletions of the compacted revision, so that one must not be needed.
    const createRequest = { key: '\0', rangeEnd: '\0', startRevision: after, fragment: true };
    const { signal } = this.#cancel;
    for await (const response of connection.stream(
      'watch',
      { createRequest },
      { signal, silenceMs: 0 },
    )) {
      if (signal.aborted) break;
      if (response.compactRevision > 0)
        throw new SnapshotNeeded(
          `etcd has compacted its history after revision ${this.#lastNumber}`,
        );
      if (response.canceled)
        throw new GrpcError(grpcCodes.unavailable, `${connection.url}: ${response.cancelReason}`);
      this.#add(response, after);
      while (this.#queue.isFull && !signal.aborted)
        await new Promise<void>((resolve) => {
          this.#wakeWatch = resolve;
        });
    }
    throw new GrpcError(grpcCodes.unavailable, `${connection.url}: it ended the watch`);
  }

  #add({ events, fragment }: WatchResponse, after: number): void {
    for (const { kv, type } of events) {
      if (kv === null || kv.modRevision <= after) continue;
      let revision = this.#incomplete;
      if (revision?.number !== kv.modRevision) {
        if (kv.modRevision !== this.#lastNumber + 1)
          throw new SnapshotNeeded(
            `etcd sent revision ${kv.modRevision} after ${this.#lastNumber}`,
          );
        this.#publish();
        revision = { number: ++this.#lastNumber, keys: [], bytes: 0 };
        this.#incomplete = revision;
      }
      revision.keys.push(type === 'DELETE' ? { ...kv, version: 0, lease: 0n } : kv);
      revision.bytes += kv.key.length + kv.value.length + keyOverheadBytes;
      if (revision.bytes > limits.etcdRequestBytesCeiling)
        throw new SnapshotNeeded(`revision ${revision.number} is too large for one log entry`);
    }
    if (!fragment) this.#publish();
  }

  #publish(): void {
    if (this.#incomplete === null) return;
    this.#queue.push(this.#incomplete);
    this.#incomplete = null;
    this.#wakeReader();
  }
}
