import { ClusterError, limits } from '../../../../base/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';
import type { NativeReply, NativeRequest } from '../../../../protocol/native/index.ts';
import type { Cancel, FeedPiece, Lane, NodeHandle, Slice, Task } from '../../../node/index.ts';
import type { Abandonable } from '../common/client-connection.ts';
import { knowsRules } from '../common/releases.ts';

export type LogReaderParts = {
  readonly node: NodeHandle;
  /** The connection's native protocol version. */
  readonly version: number;
  readonly clock: Clock;
  readonly lane: Lane;
  readonly request: Extract<NativeRequest, { readonly kind: 'entries' }>;
  /** `pinBytes` is the memory that only this reply retains. */
  readonly answer: (reply: NativeReply, pinBytes: number) => void;
  readonly refuse: (error: ClusterError) => void;
  /** Fails the request after an unexpected exception. */
  readonly threw: (error: unknown) => void;
  /** Returns false while the connection's send buffer is full. */
  readonly room: () => boolean;
  /** Called exactly once when the request ends, before any response is sent. */
  readonly ended: () => void;
};

/**
 * A long poll for the log entries after a given position. It responds once: with entries as soon as
 * some exist and the send buffer has space, or with none on timeout. Entries are read only when
 * they can be sent.
 */
export class LogReader implements Abandonable, Task {
  readonly #parts: LogReaderParts;
  #timer: Timer | null = null;
  /** What the reader is blocked on, other than its lane: buffer space or new entries. */
  #waitsFor: 'room' | 'news' | null = null;
  #cancelNews: Cancel | null = null;
  #isLate = false;
  #isOver = false;

  constructor(parts: LogReaderParts) {
    this.#parts = parts;
  }

  start(): void {
    const { clock, request, lane } = this.#parts;
    this.#timer = clock.after(Math.min(request.waitMs, limits.feedWaitMsMax), () => {
      this.#isLate = true;
      if (this.#waitsFor === 'news') this.#guard(() => this.#answer(nothing));
    });
    lane.start(this);
  }

  /** Called when the send buffer may have space again. */
  resume(): void {
    if (this.#waitsFor !== 'room') return;
    this.#waitsFor = null;
    this.#parts.lane.start(this);
  }

  abandon(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#timer?.cancel();
    this.#parts.lane.cancel(this);
    this.#cancelNews?.();
    this.#parts.ended();
  }

  /** Called only by the lane. One read of the log counts as a whole slice. */
  slice(slice: Slice): boolean {
    this.#guard(() => this.#read());
    slice.spend(limits.scanSliceSteps);
    return false;
  }

  #guard(task: () => void): void {
    try {
      task();
    } catch (error) {
      this.#parts.threw(error);
    }
  }

  #read(): void {
    const { node, request, room, lane } = this.#parts;
    if (!room()) {
      this.#waitsFor = 'room';
      return;
    }
    const { after, epochId, bytesMax } = request;
    const piece = node.feed.after({ ...after, epochId }, bytesMax, () => !this.#isOver);
    if (piece instanceof Promise) return void this.#answerLater(piece).catch(this.#parts.threw);
    if (piece !== null || this.#isLate) return this.#answer(piece ?? nothing);
    this.#waitsFor = 'news';
    this.#cancelNews = node.feed.whenAfter(after.index, () => {
      this.#waitsFor = null;
      lane.start(this);
    });
  }

  async #answerLater(piece: Promise<FeedPiece>): Promise<void> {
    try {
      this.#answer(await piece);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      if (this.#isOver) return;
      this.abandon();
      this.#parts.refuse(error);
    }
  }

  #answer({ outcome, entries, clock }: FeedPiece): void {
    if (this.#isOver) return;
    const { node, request, answer, refuse, version } = this.#parts;
    this.abandon();
    // Checked this late because the upgrade may have been finished while the request waited.
    if (request.replica !== null && !knowsRules(version, node.view().behaviourVersion)) {
      return refuse(replicaTooOld());
    }
    const { committed, digests } = node.feed;
    const ageMs = node.ageMs();
    const age = ageMs === null ? null : Math.ceil(ageMs);
    const { clusterName, id, lineage, raft, replica } = node.status();
    const via = replica === null ? [] : [id, ...replica.via];
    const cluster = { clusterName, lineage, leads: node.leads(), leader: raft.leader, via };
    const state = { committed, digests, clock, ageMs: age, ...cluster };
    const bytes = entries.reduce((sum, entry) => sum + entry.length, 0);
    answer({ kind: 'entries', tag: request.tag, outcome, entries, ...state }, bytes);
  }
}

/**
 * An outdated replica would compute a different state and not notice, because digests are not
 * compared across behaviour versions.
 */
const replicaTooOld = (): ClusterError =>
  new ClusterError(
    'ERR_BAD_ARGUMENT',
    "this replica's release does not support the cluster's behaviour version; install the release that the members run",
  );

const nothing: FeedPiece = { outcome: 'entries', entries: [], clock: null };
