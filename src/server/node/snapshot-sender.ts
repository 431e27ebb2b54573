import {
  errorMessage,
  type LogIndex,
  limits,
  logIndex,
  type NodeId,
  noIndex,
} from '../../base/index.ts';
import type { Message, ProgressView, SnapshotMeta } from '../../core/raft/index.ts';
import type { Clock, SnapshotSource, SnapshotStore } from '../../io/interfaces/index.ts';
import type { NodeMessage } from '../../protocol/index.ts';
import type { Common } from './common.ts';

export type SnapshotMessage = Extract<Message, { kind: 'snapshot' }>;
type SnapshotAck = Extract<NodeMessage, { kind: 'snapshotAck' }>;

export type SnapshotSenderParts = Common & {
  readonly applier: { readonly isFrozen: boolean };
  readonly snapshotStore: SnapshotStore;
  readonly snapshotWriter: { readonly writeFresh: () => void; readonly writeAgain: () => void };
};

/** Pieces that may be on their way unacknowledged, per stream. */
const windowBytes = 8 * limits.snapshotPieceBytesMax;
/** Without an answer for so long, what is not acknowledged is sent again: links may lose. */
const resendMs = 1000;
/** A follower that acknowledges nothing new for so many of these has its stream ended. */
const resendsMax = Math.ceil(limits.requestTimeoutMs / resendMs);

class Stream {
  /** The core's, which follows the last piece; `null`: it has no part in this. */
  message: SnapshotMessage | null;
  /** What is being sent, once that is known. */
  meta: SnapshotMeta | null = null;
  acked = 0;
  /** The follower reported progress in a slow message since this was last reset. */
  isMoving = false;
  ended = false;
  done: Promise<void> = Promise.resolve();
  #wake: (() => void) | null = null;

  constructor(message: SnapshotMessage | null) {
    this.message = message;
  }

  ack(position: number): void {
    if (position <= this.acked) return;
    this.acked = position;
    this.#wake?.();
  }

  end(): void {
    this.ended = true;
    this.#wake?.();
  }

  /** Until something new was acknowledged, the stream was ended, or `ms` passed. */
  progress(clock: Clock, ms: number): Promise<void> {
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

/** What a follower is fed: its log goes on after `index`. */
export type Fed = { readonly index: LogIndex; readonly bytes: number };

/**
 * Streams the newest durable snapshot to followers whose place in the log is gone: pieces within a
 * window of acknowledged bytes, then the core's message. A diverged state is given to nobody.
 */
export class SnapshotSender {
  readonly #parts: SnapshotSenderParts;
  readonly #streams = new Map<NodeId, Stream>();
  /** What was sent last to whom, until it has caught up: the log is needed from there on. */
  readonly #fed = new Map<NodeId, Fed>();

  constructor(parts: SnapshotSenderParts) {
    this.#parts = parts;
  }

  /** `message` is the core's, held back until its bytes have been sent. */
  send(to: NodeId, message: SnapshotMessage): void {
    const stream = this.#streams.get(to);
    // A leader that lost its office and has it again goes on with what it was sending.
    if (stream !== undefined) stream.message = message;
    else this.#begin(to, message, noIndex);
  }

  /**
   * `to` replaces its wrong state, and asks for one of `atLeast` or later. The core has no part in it. When
   * there is none, or no room, nothing is sent: it asks again.
   */
  wanted(to: NodeId, atLeast: LogIndex): void {
    if (!this.#streams.has(to)) this.#begin(to, null, atLeast);
  }

  #begin(to: NodeId, message: SnapshotMessage | null, atLeast: LogIndex): void {
    const stream = new Stream(message);
    const isFull = this.#streams.size >= limits.snapshotStreamsMax;
    if (isFull || this.#parts.applier.isFrozen) return this.#ended(to, stream, false);
    this.#streams.set(to, stream);
    stream.done = this.#run(to, stream, atLeast).then((delivered) => {
      this.#streams.delete(to);
      this.#ended(to, stream, delivered);
    });
  }

  #ended(to: NodeId, { message, meta }: Stream, delivered: boolean): void {
    if (message === null) return;
    const { links, owner } = this.#parts;
    if (delivered && meta !== null) {
      links.send(to, { messages: [{ ...message, meta }], nodeMessages: [] });
    }
    owner.offer({ kind: 'snapshotSent', to, index: message.meta.index, delivered });
  }

  /**
   * The log must be kept from `index` on, for those that are being fed; `bytes`: the largest that one of them gets.
   * `progress` is the leader's.
   */
  pin(progress: readonly ProgressView[]): Fed | null {
    let index: LogIndex | null = null;
    let bytes = 0;
    for (const [id, fed] of this.#fed) {
      const view = progress.find((p) => p.id === id);
      if (view === undefined ? !this.#streams.has(id) : view.caughtUp) {
        this.#fed.delete(id);
        continue;
      }
      const from = logIndex(Math.max(view?.matched ?? noIndex, fed.index));
      if (index === null || from < index) index = from;
      bytes = Math.max(bytes, fed.bytes);
    }
    return index === null ? null : { index, bytes };
  }

  acked(from: NodeId, { index, term, position }: SnapshotAck): void {
    const stream = this.#streams.get(from);
    const meta = stream?.meta ?? null;
    // An acknowledgement of an earlier stream says nothing about this one.
    if (meta !== null && meta.index === index && meta.term === term) stream?.ack(position);
  }

  /** `to` is receiving a slow message: a piece, or something that the pieces are queued behind. */
  progressed(to: NodeId): void {
    const stream = this.#streams.get(to);
    if (stream !== undefined) stream.isMoving = true;
  }

  /** Ends all streams. */
  endAll(): void {
    for (const stream of this.#streams.values()) stream.end();
  }

  /** Ends all streams, and waits until nothing is read any more. */
  async stop(): Promise<void> {
    this.endAll();
    await Promise.all([...this.#streams.values()].map(({ done }) => done));
  }

  async #run(to: NodeId, stream: Stream, atLeast: LogIndex): Promise<boolean> {
    const { logger, snapshotStore, snapshotWriter } = this.#parts;
    try {
      const source = await snapshotStore.newest();
      if (source === null) {
        if (stream.message === null) snapshotWriter.writeFresh();
        return false;
      }
      try {
        if (source.meta.index < atLeast) {
          snapshotWriter.writeFresh();
          return false;
        }
        return await this.#feed(to, stream, source);
      } finally {
        await source.close();
      }
    } catch (error) {
      // Nothing durable depends on it: another leader, or the next snapshot, will do.
      const text = errorMessage(error);
      logger.error({ to, error: text }, 'snapshot cannot be read');
      snapshotWriter.writeAgain();
      return false;
    }
  }

  async #feed(to: NodeId, stream: Stream, source: SnapshotSource): Promise<boolean> {
    const { clock, links } = this.#parts;
    const { meta, bytes: size } = source;
    stream.meta = meta;
    this.#fed.set(to, { index: meta.index, bytes: size });
    let position = 0;
    let quietTimes = 0;
    while (stream.acked < size && !stream.ended) {
      if (position < size && position - stream.acked < windowBytes) {
        const sent = await this.#sendPiece(to, stream, source, position);
        if (sent === 0) return false;
        position += sent;
        continue;
      }
      const before = stream.acked;
      stream.isMoving = false;
      await stream.progress(clock, resendMs);
      if (stream.acked > before || stream.isMoving) {
        quietTimes = 0;
        if (position < stream.acked) position = stream.acked;
      } else {
        quietTimes++;
        if (quietTimes >= resendsMax) return false;
        // What a slow link has not taken yet is not lost.
        if (links.unsentBytes(to) === 0) position = stream.acked;
      }
    }
    return !stream.ended && size > 0;
  }

  /** @returns how many bytes were sent. */
  async #sendPiece(
    to: NodeId,
    stream: Stream,
    source: SnapshotSource,
    position: number,
  ): Promise<number> {
    const bytes = await source.read(position, limits.snapshotPieceBytesMax);
    if (stream.ended) return 0;
    const { meta, bytes: size } = source;
    const { index, term } = meta;
    const place = { index, term, meta: position === 0 ? meta : null, position, size };
    const nodeMessages: NodeMessage[] = [{ kind: 'snapshotPiece', ...place, bytes }];
    this.#parts.links.send(to, { messages: [], nodeMessages });
    return bytes.length;
  }
}
