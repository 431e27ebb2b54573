import { ClusterError, limits } from '../../../../base/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';
import type { NativeReply, NativeRequest } from '../../../../protocol/native/index.ts';
import type { Cancel, FeedChunk, Lane, NodeHandle, Slice, Task } from '../../../node/index.ts';
import type { AbandonableWait } from '../common/client-connection.ts';
import { supportsBehaviourVersion } from '../common/releases.ts';
import { type ResponseGate, ResponseSlot } from '../flow/response-gate.ts';

export type LogReaderDeps = {
  readonly node: NodeHandle;
  /** The connection's native protocol version. */
  readonly protocolVersion: number;
  readonly clock: Clock;
  readonly lane: Lane;
  readonly request: Extract<NativeRequest, { readonly kind: 'entries' }>;
  readonly sendReply: (reply: NativeReply) => void;
  readonly sendError: (error: ClusterError) => void;
  /** Fails the request after an unexpected exception. */
  readonly onException: (error: unknown) => void;
  readonly responseGate: ResponseGate;
  /** Called exactly once when the request ends, before any response is sent. */
  readonly onEnded: () => void;
};

/**
 * A long poll for the log entries after a given position. It responds once: with entries as soon as
 * some exist and there is memory for them, or with none on timeout.
 */
export class LogReader implements AbandonableWait, Task {
  readonly #deps: LogReaderDeps;
  #timer: Timer | null = null;
  readonly #slot: ResponseSlot;
  #waitsForEntries = false;
  #cancelEntryWait: Cancel | null = null;
  #isTimedOut = false;
  #isDone = false;

  constructor(deps: LogReaderDeps) {
    this.#deps = deps;
    this.#slot = new ResponseSlot(deps.responseGate, () => deps.lane.start(this));
  }

  start(): void {
    const { clock, request, lane } = this.#deps;
    this.#timer = clock.after(Math.min(request.waitMs, limits.feedWaitMsMax), () => {
      this.#isTimedOut = true;
      if (this.#waitsForEntries) this.#runGuarded(() => this.#respond(emptyChunk));
    });
    lane.start(this);
  }

  abandon(): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.#timer?.cancel();
    this.#slot.release();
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
    const { node, request, lane } = this.#deps;
    if (!this.#slot.reserve(0)) return;
    const { after, epochId } = request;
    const bytesMax = Math.min(request.bytesMax, this.#slot.reservedBytes || Infinity);
    const chunk = node.feed.readAfter({ ...after, epochId }, bytesMax, () => !this.#isDone);
    if (chunk instanceof Promise)
      return void this.#respondLater(chunk).catch(this.#deps.onException);
    if (chunk !== null || this.#isTimedOut) return this.#respond(chunk ?? emptyChunk);
    this.#slot.release();
    this.#waitsForEntries = true;
    this.#cancelEntryWait = node.feed.waitForEntryAfter(after.index, () => {
      this.#waitsForEntries = false;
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
    const bytes = entries.reduce((sum, entry) => sum + entry.length, 0);
    // A second read may slightly exceed the size of the first. It must not wait again.
    if (bytes > 0 && this.#slot.reservedBytes === 0 && !this.#slot.reserve(bytes)) return;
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
    sendReply({ kind: 'entries', tag: request.tag, outcome, entries, ...state });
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
