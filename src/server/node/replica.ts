import {
  ClusterError,
  type LeaseId,
  logIndex,
  type MemoryBudget,
  type NodeId,
  type Revision,
  unlimitedBudget,
} from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import { decodeReply, leaseKey, memoryUsage, type Reply } from '../../core/tree/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import { encodeEnvelope, nilOrigin } from '../../protocol/index.ts';
import { Node } from './node.ts';
import type { NodeDeps, NodeOptions } from './options.ts';
import { CommitTracker } from './reads/state-age.ts';
import { nodeDivergedError, proposalTimeoutError } from './refusals.ts';
import type {
  Cancel,
  LeaseWaiter,
  NodeStatus,
  ProposalWaiter,
  ViewWaiter,
  Write,
} from './types.ts';
import { deferUntilSupported } from './writes/version-gate.ts';
import { withoutSession } from './writes/writes.ts';

/**
 * The requests that a replica sends to the cluster. Every promise settles within a bounded time.
 */
export type Upstream = {
  /** Forwards an encoded `CommandEnvelope`, and resolves with the tree's encoded reply. */
  readonly forwardCommand: (command: Uint8Array) => Promise<Uint8Array>;
  /** Resolves with the cluster's applied log index at some moment after the call. */
  readonly fetchAppliedIndex: () => Promise<number>;
  /**
   * Resolves with the remaining time of each lease in ms, and renews the leases if `renew` is true.
   * See `LeaseWaiter`.
   */
  readonly fetchLeaseRemainingMs: (
    leases: readonly LeaseId[],
    renew: boolean,
  ) => Promise<readonly number[]>;
};

/** The status reported by the node that a replica reads from. */
export type SourceStatus = {
  readonly address: string;
  readonly via: readonly NodeId[];
  readonly leader: NodeId | null;
  readonly committed: Position;
  /** How stale the source node's state may be, as reported at `atMs`. */
  readonly ageMs: number | null;
  readonly atMs: number;
};

/**
 * A node that is not a member: it counts in no quorum, and the leader does not track it. It
 * receives committed entries over its links. It forwards writes and read barriers to the cluster,
 * and replies once it has caught up with the result.
 */
export class Replica extends Node {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #upstream: Upstream;
  readonly memory: MemoryBudget;
  readonly #commitTracker = new CommitTracker();
  #sourceFreshAtMs = Number.NEGATIVE_INFINITY;
  #source: SourceStatus | null = null;
  /** Reads that have no barrier yet. */
  #queuedReads: ViewWaiter[] = [];

  constructor(options: NodeOptions, deps: NodeDeps, upstream: Upstream) {
    super({ ...options, isLogCommitted: true }, deps);
    this.#clock = deps.clock;
    this.#timeoutMs = options.requestTimeoutMs;
    this.#upstream = upstream;
    this.memory = options.memory ?? unlimitedBudget;
  }

  /** Records the source's status. Pass `null` when the replica has no source. */
  setSourceStatus(sourceStatus: SourceStatus | null): void {
    this.#source = sourceStatus;
    if (sourceStatus === null || sourceStatus.ageMs === null) return;
    const { index, term } = sourceStatus.committed;
    // Keep the later time, since a report with a higher age does not invalidate an earlier report.
    this.#sourceFreshAtMs = Math.max(this.#sourceFreshAtMs, sourceStatus.atMs - sourceStatus.ageMs);
    const beat = { kind: 'heartbeat', term, commit: index, newest: index, round: 0 } as const;
    this.#commitTracker.onLeaderMessage(beat, this.#sourceFreshAtMs);
  }

  override propose(write: Write): void {
    const { author, changeTag, command, inSession, waiter } = write;
    if (!this.isServing()) return waiter.onFailed(nodeDivergedError());
    if (deferUntilSupported(this, write)) return;
    const envelope = {
      origin: nilOrigin,
      ...(inSession ?? withoutSession),
      by: author ?? null,
      wallSeconds: 0,
      changeTag,
      command,
    };
    const answered = this.#upstream.forwardCommand(encodeEnvelope(envelope));
    answered.then(parseReply).then(
      (reply) => {
        if (reply.kind === 'etcd') return this.#completeEtcd(reply, waiter);
        // The write has taken effect, so reply even if this replica does not catch up in time.
        this.#waitForRevision(reply.revision, () =>
          this.#waitForLease(reply, () => waiter.onApplied(reply)),
        );
      },
      (error: unknown) => waiter.onFailed(toClusterError(error)),
    );
  }

  override read(waiter: ViewWaiter): void {
    if (!this.isServing()) return waiter.onFailed(nodeDivergedError());
    this.#queuedReads.push(waiter);
    if (this.#queuedReads.length === 1) this.#clock.soon(() => this.#requestBarrier());
  }

  override keepAlive(leases: readonly LeaseId[], renew: boolean, waiter: LeaseWaiter): void {
    if (!this.isServing()) return waiter.onFailed(nodeDivergedError());
    this.#upstream.fetchLeaseRemainingMs(leases, renew).then(
      (leftMs) => waiter.onRemainingMs(leftMs),
      (error: unknown) => waiter.onFailed(toClusterError(error)),
    );
  }

  /**
   * Returns the time since this replica last had every committed entry, according to the nodes
   * between it and the leader.
   */
  override stateAgeMs(): number | null {
    const atMs = this.#commitTracker.freshAtMs(this.feed.committed);
    return atMs === null ? null : Math.max(0, this.#clock.now() - atMs);
  }

  override status(): NodeStatus {
    const status = super.status();
    const { lineage, raft } = status;
    const source = this.#source;
    const { replicaTreeBytesMax: quotaBytes } = this.memory;
    const memory = {
      usedBytes: memoryUsage(this.view(), this.memory),
      quotaBytes,
      limitedBy: this.id,
    };
    return {
      ...status,
      memory: Number.isFinite(quotaBytes) ? memory : null,
      phase: status.phase === 'joining' && lineage !== null ? 'ready' : status.phase,
      raft: { ...raft, leader: source?.leader ?? null },
      replica: {
        sourceAddress: source?.address ?? null,
        relayChain: source?.via ?? [],
        clusterMemory: status.memory,
      },
    };
  }

  /** Sends one barrier request for all reads that arrived in the same event loop iteration. */
  #requestBarrier(): void {
    const readers = this.#queuedReads;
    this.#queuedReads = [];
    const over = (notify: (reader: ViewWaiter) => void): void => {
      for (const reader of readers) notify(reader);
    };
    const ended = (goal: string) => (isReached: boolean) =>
      over((reader) =>
        isReached ? reader.onReady(this.view()) : reader.onFailed(behindError(goal)),
      );
    const failed = (error: unknown) => over((reader) => reader.onFailed(toClusterError(error)));
    // A barrier covers everything that was committed before it, unless the cluster has lost that.
    const { appliedIndex } = this.view();
    // Etcd reads also depend on entries that take no revision: grants, revocations and compactions.
    this.#upstream.fetchAppliedIndex().then((at) => {
      if (at < appliedIndex) failed(aheadError(`index ${at}`));
      else this.#waitForIndex(at, ended(`index ${at}`));
    }, failed);
  }

  /** Completes an etcd command once this replica has applied it, since its response depends on that state. */
  #completeEtcd(reply: Extract<Reply, { kind: 'etcd' }>, waiter: ProposalWaiter): void {
    const complete = (isReached: boolean): void =>
      isReached
        ? waiter.onApplied(reply)
        : waiter.onFailed(proposalTimeoutError(true, this.#timeoutMs));
    if (reply.outcome.kind === 'decided') return this.#waitForRevision(reply.revision, complete);
    this.#upstream.fetchAppliedIndex().then(
      (index) => this.#waitForIndex(index, complete),
      () => complete(false),
    );
  }

  /** Like `#waitForRevision`, for a log index. */
  #waitForIndex(index: number, callback: (isReached: boolean) => void): void {
    if (this.feed.committed.index >= index) return callback(true);
    const timer = this.#clock.after(this.#timeoutMs, () => {
      cancel();
      callback(false);
    });
    const cancel = this.feed.waitForEntryAfter(logIndex(index - 1), () => {
      timer.cancel();
      callback(true);
    });
  }

  /**
   * Calls `callback` with true once this replica reaches `revision`, or with false after the
   * timeout.
   */
  #waitForRevision(revision: number, callback: (isReached: boolean) => void): void {
    if (this.view().revision >= revision) return callback(true);
    let cancel: Cancel | null = null;
    let isOver = false;
    const end = (isReached: boolean): void => {
      if (isOver) return;
      isOver = true;
      timer.cancel();
      cancel?.();
      callback(isReached);
    };
    const timer = this.#clock.after(this.#timeoutMs, () => end(false));
    cancel = this.waitForRevision(revision as Revision, {
      onReady: () => end(true),
      // If a snapshot skipped the revision, this replica is already past it.
      onFailed: ({ code }) => end(code === 'ERR_COMPACTED'),
    });
    if (isOver) cancel();
  }

  /**
   * Calls `callback` once this replica has the granted lease, or after the timeout. A grant creates
   * no revision to wait for.
   */
  #waitForLease(reply: Reply, callback: () => void): void {
    if (reply.kind !== 'granted') return callback();
    const key = leaseKey(reply.lease);
    let cancel: Cancel = () => {};
    const timer = this.#clock.after(this.#timeoutMs, () => {
      cancel();
      callback();
    });
    const check = (): void => {
      if (this.view().leases.has(key)) {
        timer.cancel();
        callback();
      } else cancel = this.feed.waitForEntryAfter(this.feed.committed.index, check);
    };
    check();
  }
}

const behindError = (goal: string): ClusterError =>
  new ClusterError(
    'ERR_TIMEOUT',
    `This replica is behind: it did not reach the cluster's ${goal} in time`,
  );

const aheadError = (position: string): ClusterError =>
  new ClusterError(
    'ERR_NO_LEADER',
    `This replica is ahead of the cluster's ${position}, so its data may be from a lost history; retry, or use another node`,
  );

function parseReply(bytes: Uint8Array): Reply {
  try {
    return decodeReply(bytes);
  } catch (error) {
    const message = `This release cannot decode the cluster's response: ${String(error)}`;
    throw new ClusterError('ERR_OUTCOME_UNKNOWN', message, { cause: error });
  }
}

function toClusterError(error: unknown): ClusterError {
  if (error instanceof ClusterError) return error;
  throw error;
}
