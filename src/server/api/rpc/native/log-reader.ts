import { ClusterError, limits } from '../../../../base/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';
import type { NativeReply, NativeRequest } from '../../../../protocol/native/index.ts';
import type { Cancel, FeedChunk, Lane, NodeHandle, Slice, Task } from '../../../node/index.ts';
import type { AbandonableWait } from '../common/client-connection.ts';
import { supportsBehaviourVersion } from '../common/releases.ts';

export type LogReaderDeps = {
  readonly node: NodeHandle;
  /** The connection's native protocol version. */
  readonly protocolVersion: number;
  readonly clock: Clock;
  readonly lane: Lane;
  readonly request: Extract<NativeRequest, { readonly kind: 'entries' }>;
  /** `pinBytes` is the memory that only this reply retains. */
  readonly sendReply: (reply: NativeReply, pinBytes: number) => void;
  readonly sendError: (error: ClusterError) => void;
  /** Fails the request after an unexpected exception. */
  readonly onException: (error: unknown) => void;
  /** Returns false while the connection's send buffer is full. */
  readonly hasCapacity: () => boolean;
  /** Called exactly once when the request ends, before any response is sent. */
  readonly onEnded: () => void;
};

/**
 * A long poll for the log entries after a given position. It responds once: with entries as soon as
 * some exist and the send buffer has space, or with none on timeout. Entries are read only when
 * they can be sent.
 */
export class LogReader implements AbandonableWait, Task {
  readonly #deps: LogReaderDeps;
  #timer: Timer | null = null;
  /**
   * What the reader is waiting for: buffer space or new entries. `null` if it waits for neither.
   */
  #waitsFor: 'capacity' | 'entries' | null = null;
  #cancelEntryWait: Cancel | null = null;
  #isTimedOut = false;
  #isDone = false;

  constructor(deps: LogReaderDeps) {
    this.#deps = deps;
  }

  start(): void {
    const { clock, request, lane } = this.#deps;
    this.#timer = clock.after(Math.min(request.waitMs, limits.feedWaitMsMax), () => {
      this.#isTimedOut = true;
      if (this.#waitsFor === 'entries') this.#runGuarded(() => this.#respond(emptyChunk));
    });
    lane.start(this);
  }

  /** Called when the send buffer may have space again. */
  resume(): void {
    if (this.#waitsFor !== 'capacity') return;
    this.#waitsFor = null;
    this.#deps.lane.start(this);
  }

  abandon(): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.#timer?.cancel();
    this.#deps.lane.cancel(this);
    this.#cancelEntryWait?.();
    this.#deps.onEnded();
  }

  /** Called only by the scheduler. One read of the log uses up a whole time slice. */
  runSlice(slice: Slice): boolean {
    this.#runGuarded(() => this.#read());
    slice.spend(limits.scanSliceSteps);
    return false;
  }

  #runGuarded(task: () => void): void {
    try {
      task();
    } catch (error) {
      this.#deps.onException(error);
    }
  }

  #read(): void {
    const { node, request, hasCapacity, lane } = this.#deps;
    if (!hasCapacity()) {
      this.#waitsFor = 'capacity';
      return;
    }
    const { after, epochId, bytesMax } = request;
    const chunk = node.feed.readAfter({ ...after, epochId }, bytesMax, () => !this.#isDone);
    if (chunk instanceof Promise)
      return void this.#respondLater(chunk).catch(this.#deps.onException);
    if (chunk !== null || this.#isTimedOut) return this.#respond(chunk ?? emptyChunk);
    this.#waitsFor = 'entries';
    this.#cancelEntryWait = node.feed.waitForEntryAfter(after.index, () => {
      this.#waitsFor = null;
      lane.start(this);
    });
  }

  async #respondLater(chunk: Promise<FeedChunk>): Promise<void> {
    try {
      this.#respond(await chunk);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      if (this.#isDone) return;
      this.abandon();
      this.#deps.sendError(error);
    }
  }

  #respond({ outcome, entries, clock }: FeedChunk): void {
    if (this.#isDone) return;
    const { node, request, sendReply, sendError, protocolVersion } = this.#deps;
    this.abandon();
    // Check the reader's version only now, because `finish-upgrade` may have raised the behaviour
    // version while the request was waiting.
    if (
      request.replica !== null &&
      !supportsBehaviourVersion(protocolVersion, node.view().behaviourVersion)
    ) {
      return sendError(replicaTooOld());
    }
    const { committed, agreedDigests } = node.feed;
    const ageMs = node.stateAgeMs();
    const age = ageMs === null ? null : Math.ceil(ageMs);
    const { clusterName, id, lineage, raft, replica } = node.status();
    const via = replica === null ? [] : [id, ...replica.relayChain];
    const cluster = { clusterName, lineage, leads: node.isLeader(), leader: raft.leader, via };
    const state = { committed, digests: agreedDigests, clock, ageMs: age, ...cluster };
    const bytes = entries.reduce((sum, entry) => sum + entry.length, 0);
    sendReply({ kind: 'entries', tag: request.tag, outcome, entries, ...state }, bytes);
  }
}

/**
 * The error for a replica whose release is too old. Such a replica would compute a different state
 * and not notice, because state digests are not compared across behaviour versions.
 */
const replicaTooOld = (): ClusterError =>
  new ClusterError(
    'ERR_BAD_ARGUMENT',
    "this replica's release does not support the cluster's behaviour version; install the release that the members run",
  );

const emptyChunk: FeedChunk = { outcome: 'entries', entries: [], clock: null };
