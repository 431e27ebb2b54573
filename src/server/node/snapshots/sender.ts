import {
  ClusterError,
  errorMessage,
  type LogIndex,
  limits,
  logIndex,
  type NodeId,
  noIndex,
} from '../../../base/index.ts';
import type { Message, ProgressView, SnapshotMeta } from '../../../core/raft/index.ts';
import type { Clock, SnapshotSource, SnapshotStore } from '../../../io/interfaces/index.ts';
import type { NodeMessage } from '../../../protocol/index.ts';
import { toBlockSnapshot, type Values } from '../../values/index.ts';
import type { CommonDeps } from '../common.ts';
import { getTimeoutScale, type Timing } from '../options.ts';

export type SnapshotMessage = Extract<Message, { kind: 'snapshot' }>;
type SnapshotAck = Extract<NodeMessage, { kind: 'snapshotAck' }>;

export type SnapshotSenderDeps = CommonDeps & {
  readonly timing: Timing;
  readonly applier: { readonly isFrozen: boolean };
  readonly snapshotStore: SnapshotStore;
  readonly values: Values;
  readonly snapshotWriter: {
    readonly writeFresh: () => void;
    readonly rewriteUnreadable: () => void;
  };
};

/** The maximum of unacknowledged bytes per stream. */
const windowBytes = 8 * limits.snapshotChunkBytesMax;
/**
 * Unacknowledged chunks are resent after this long without a response, since links can lose
 * messages.
 */
const resendMs = 1000;

/**
 * Returns how long a transfer may stall. The more has arrived, the longer the receiver may need for
 * one step, and the more it would cost to start again.
 */
export const stallMsMax = (transferredBytes: number, timing: Timing): number =>
  limits.requestTimeoutMs *
  getTimeoutScale(timing) *
  Math.min(6, 1 + Math.floor(transferredBytes / 2 ** 29));

class OutgoingTransfer {
  /**
   * The Raft message to send after the last chunk, or `null` if the core did not request this
   * stream.
   */
  finalRaftMessage: SnapshotMessage | null;
  /** The snapshot being sent, once it is open. */
  meta: SnapshotMeta | null = null;
  ackedBytes = 0;
  /** True if the follower keeps its values in memory, and has declined the block form. */
  wantsPortable = false;
  /**
   * True if the follower has reported that a slow message is still arriving, since this flag was
   * last reset.
   */
  hasLinkProgress = false;
  isEnded = false;
  done: Promise<void> = Promise.resolve();
  #wake: (() => void) | null = null;

  constructor(message: SnapshotMessage | null) {
    this.finalRaftMessage = message;
  }

  ack(position: number): void {
    if (position <= this.ackedBytes) return;
    this.ackedBytes = position;
    this.#wake?.();
  }

  declineBlockForm(): void {
    this.wantsPortable = true;
    this.#wake?.();
  }

  end(): void {
    this.isEnded = true;
    this.#wake?.();
  }

  /** Resolves when more bytes are acknowledged, the stream ends, or `ms` have passed. */
  waitForProgress(clock: Clock, ms: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        this.#wake = null;
        timer.cancel();
        resolve();
      };
      const timer = clock.after(ms, wake);
      this.#wake = wake;
    });
  }
}

/** A snapshot that was sent to a follower, which needs the log after `index`. */
export type SentSnapshot = { readonly index: LogIndex; readonly bytes: number };

/**
 * Streams the latest durable snapshot to followers that need compacted entries. Sends chunks within
 * a window of unacknowledged bytes, then the Raft snapshot message. Never sends a diverged state.
 */
export class SnapshotSender {
  readonly #deps: SnapshotSenderDeps;
  readonly #streams = new Map<NodeId, OutgoingTransfer>();
  /**
   * The last snapshot sent to each follower that has not caught up yet. The log must be retained
   * from there.
   */
  readonly #lastSentByFollower = new Map<NodeId, SentSnapshot>();

  constructor(deps: SnapshotSenderDeps) {
    this.#deps = deps;
  }

  /**
   * Streams a snapshot to `to`. The core's `message` is held back until all bytes have been sent.
   */
  send(to: NodeId, message: SnapshotMessage): void {
    const stream = this.#streams.get(to);
    // A leader that was deposed and re-elected continues its running stream.
    if (stream !== undefined) stream.finalRaftMessage = message;
    else this.#start(to, message, noIndex);
  }

  /**
   * Streams a snapshot at index `atLeast` or later to a diverged node, without involving the core.
   * Sends nothing if there is no such snapshot or too many streams are open; the node will retry.
   */
  onRequest(to: NodeId, atLeast: LogIndex): void {
    if (!this.#streams.has(to)) this.#start(to, null, atLeast);
  }

  #start(to: NodeId, message: SnapshotMessage | null, atLeast: LogIndex): void {
    const stream = new OutgoingTransfer(message);
    const isFull = this.#streams.size >= limits.snapshotStreamsMax;
    if (isFull || this.#deps.applier.isFrozen) return this.#onStreamEnded(to, stream, false);
    this.#streams.set(to, stream);
    stream.done = this.#run(to, stream, atLeast).then((delivered) => {
      this.#streams.delete(to);
      this.#onStreamEnded(to, stream, delivered);
    });
  }

  #onStreamEnded(
    to: NodeId,
    { finalRaftMessage: message, meta }: OutgoingTransfer,
    isDelivered: boolean,
  ): void {
    if (message === null) return;
    const { links, owner } = this.#deps;
    if (isDelivered && meta !== null) {
      links.send(to, { messages: [{ ...message, meta }], nodeMessages: [] });
    }
    owner.queueRaftInput({ kind: 'snapshotSent', to, index: message.meta.index, isDelivered });
  }

  /**
   * Returns the lowest index from which the log must be retained for followers that are catching up
   * from a snapshot, and the size of the largest such snapshot. `progress` is the leader's
   * replication progress.
   */
  logRetentionForFollowers(progress: readonly ProgressView[]): SentSnapshot | null {
    let index: LogIndex | null = null;
    let bytes = 0;
    for (const [id, sentSnapshot] of this.#lastSentByFollower) {
      const view = progress.find((p) => p.id === id);
      if (view === undefined ? !this.#streams.has(id) : view.caughtUp) {
        this.#lastSentByFollower.delete(id);
        continue;
      }
      const from = logIndex(Math.max(view?.matched ?? noIndex, sentSnapshot.index));
      if (index === null || from < index) index = from;
      bytes = Math.max(bytes, sentSnapshot.bytes);
    }
    return index === null ? null : { index, bytes };
  }

  onAck(from: NodeId, { index, term, position }: SnapshotAck): void {
    const stream = this.#streams.get(from);
    const meta = stream?.meta ?? null;
    // Ignore acknowledgements for an earlier stream.
    if (meta !== null && meta.index === index && meta.term === term) stream?.ack(position);
  }

  onPortableWanted(from: NodeId): void {
    this.#streams.get(from)?.declineBlockForm();
  }

  /**
   * Records that `to` is receiving a slow message: a chunk, or something that the chunks are queued
   * behind.
   */
  onLinkProgress(to: NodeId): void {
    const stream = this.#streams.get(to);
    if (stream !== undefined) stream.hasLinkProgress = true;
  }

  isSending(to: NodeId): boolean {
    return this.#streams.has(to);
  }

  endAll(): void {
    for (const stream of this.#streams.values()) stream.end();
  }

  /** Ends all streams, and resolves when their reads have finished. */
  async stop(): Promise<void> {
    this.endAll();
    await Promise.all([...this.#streams.values()].map(({ done }) => done));
  }

  async #run(to: NodeId, stream: OutgoingTransfer, atLeast: LogIndex): Promise<boolean> {
    const { clock, logger, snapshotWriter, values } = this.#deps;
    try {
      const { wantsPortable } = stream;
      const source = await this.#open(stream);
      if (source === null) {
        if (stream.finalRaftMessage === null) snapshotWriter.writeFresh();
        return false;
      }
      try {
        if (source.meta.index < atLeast) {
          snapshotWriter.writeFresh();
          return false;
        }
        const isDelivered = await this.#sendChunks(to, stream, source, wantsPortable);
        if (isDelivered || stream.wantsPortable === wantsPortable) return isDelivered;
      } finally {
        await source.close();
      }
      stream.meta = null;
      stream.ackedBytes = 0;
      return await this.#run(to, stream, atLeast);
    } catch (error) {
      // Not fatal: the follower can use the next snapshot, or another leader's.
      const text = errorMessage(error);
      logger.error({ to, error: text }, 'cannot read the snapshot to send');
      const isReplaced = error instanceof ClusterError && error.code === 'ERR_OVERLOADED';
      if (!isReplaced) snapshotWriter.rewriteUnreadable();
      // While a value is lost, each attempt sends everything before it in vain.
      stream.meta = null;
      if (values.lost.size > 0 && !stream.isEnded)
        await stream.waitForProgress(clock, limits.diskRetryMs);
      return false;
    }
  }

  async #open({ wantsPortable }: OutgoingTransfer): Promise<SnapshotSource | null> {
    const { snapshotStore, values } = this.#deps;
    if (wantsPortable || !values.hasValueFiles) return snapshotStore.openLatest();
    const stored = (await snapshotStore.openStored?.()) ?? null;
    return stored && toBlockSnapshot(stored, values);
  }

  /** Ends early if the follower declines the form of `source`. */
  async #sendChunks(
    to: NodeId,
    stream: OutgoingTransfer,
    source: SnapshotSource,
    wantedPortable: boolean,
  ): Promise<boolean> {
    const { clock, links } = this.#deps;
    const { meta, sizeBytes: size } = source;
    stream.meta = meta;
    // As much log as this may stay in memory for the follower.
    const bytes = Math.min(size, this.#deps.memory.quotaBytes);
    this.#lastSentByFollower.set(to, { index: meta.index, bytes });
    let position = 0;
    let idleIntervals = 0;
    while (stream.ackedBytes < size && !stream.isEnded) {
      if (stream.wantsPortable !== wantedPortable) return false;
      if (position < size && position - stream.ackedBytes < windowBytes) {
        const sent = await this.#sendChunk(to, stream, source, position);
        if (sent === 0) return false;
        position += sent;
        continue;
      }
      const before = stream.ackedBytes;
      stream.hasLinkProgress = false;
      await stream.waitForProgress(clock, resendMs);
      if (stream.ackedBytes > before || stream.hasLinkProgress) {
        idleIntervals = 0;
        if (position < stream.ackedBytes) position = stream.ackedBytes;
      } else {
        idleIntervals++;
        if (idleIntervals * resendMs >= stallMsMax(stream.ackedBytes, this.#deps.timing))
          return false;
        // Do not resend while a slow link still has bytes queued.
        if (links.unsentBytes(to) === 0) position = stream.ackedBytes;
      }
    }
    return !stream.isEnded && size > 0;
  }

  /** Sends one chunk and returns its length. */
  async #sendChunk(
    to: NodeId,
    stream: OutgoingTransfer,
    source: SnapshotSource,
    position: number,
  ): Promise<number> {
    const bytes = await source.read(position, limits.snapshotChunkBytesMax);
    if (stream.isEnded) return 0;
    const { meta, sizeBytes: size } = source;
    const { index, term } = meta;
    const header = { index, term, meta: position === 0 ? meta : null, position, size };
    const nodeMessages: NodeMessage[] = [{ kind: 'snapshotPiece', ...header, bytes }];
    this.#deps.links.send(to, { messages: [], nodeMessages });
    return bytes.length;
  }
}
