import {
  ClusterError,
  type LeaseId,
  type MemoryBudget,
  type NodeId,
  noSession,
  type Revision,
  unlimitedBudget,
} from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import {
  type Author,
  type Command,
  decodeReply,
  type InSession,
  leaseKey,
  type Reply,
  treeUsage,
} from '../../core/tree/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import { encodeEnvelope, nilOrigin } from '../../protocol/index.ts';
import { CaughtUp } from './age.ts';
import { Node } from './node.ts';
import type { NodeOptions, NodeParts } from './options.ts';
import { diverged, overloaded } from './refusals.ts';
import type { Cancel, LeaseWaiter, NodeStatus, ProposalWaiter, ViewWaiter } from './types.ts';

/** The cluster, as a replica asks it. Every promise ends within a bounded time. */
export type Upstream = {
  /** Hands on an encoded `CommandEnvelope`; resolves with the encoded reply of the tree. */
  readonly relay: (command: Uint8Array) => Promise<Uint8Array>;
  /** The revision of the cluster at some moment after the question. */
  readonly revision: () => Promise<number>;
  /** See `LeaseWaiter`. */
  readonly leftOf: (leases: readonly LeaseId[], renew: boolean) => Promise<readonly number[]>;
};

/** What the node says from which a replica reads. */
export type SourceNews = {
  readonly address: string;
  readonly via: readonly NodeId[];
  readonly leader: NodeId | null;
  readonly committed: Position;
  /** How old its state may be, and when it said so. */
  readonly ageMs: number | null;
  readonly atMs: number;
};

/**
 * A node that is no member: it counts in no majority, and nobody remembers it. Its links hand it what is committed. What
 * clients want to change, or to read behind a barrier, it asks of the cluster, and answers once it is as far itself.
 */
export class Replica extends Node {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #upstream: Upstream;
  readonly memory: MemoryBudget;
  readonly #fresh = new CaughtUp();
  #freshAtMs = Number.NEGATIVE_INFINITY;
  #source: SourceNews | null = null;
  /** Those that no barrier was asked for yet. */
  #readers: ViewWaiter[] = [];
  #reads = 0;
  /** Writes that the cluster has not answered. */
  #relayed = 0;
  #relayedBytes = 0;

  constructor(options: NodeOptions, parts: NodeParts, upstream: Upstream) {
    super({ ...options, isLogCommitted: true }, parts);
    this.#clock = parts.clock;
    this.#timeoutMs = options.requestTimeoutMs;
    this.#upstream = upstream;
    this.memory = options.memory ?? unlimitedBudget;
  }

  /** `null`: nobody feeds it now. */
  sourceSaid(news: SourceNews | null): void {
    this.#source = news;
    if (news === null || news.ageMs === null) return;
    const { index, term } = news.committed;
    // What was fresh then still was when somebody less sure of it speaks.
    this.#freshAtMs = Math.max(this.#freshAtMs, news.atMs - news.ageMs);
    const beat = { kind: 'heartbeat', term, commit: index, newest: index, round: 0 } as const;
    this.#fresh.heard(beat, this.#freshAtMs);
  }

  override propose(
    command: Command,
    waiter: ProposalWaiter,
    inSession: InSession = { session: noSession, seq: 0, ackedBelow: 0 },
    by: Author | null = null,
  ): void {
    if (!this.serves()) return waiter.failed(diverged());
    if (this.#relayed >= this.memory.pendingRequests) {
      return waiter.failed(overloaded('proposals', this.memory.pendingRequests));
    }
    if (this.#relayedBytes >= this.memory.proposalBytes) {
      return waiter.failed(overloaded('bytes of writes', this.memory.proposalBytes));
    }
    const envelope = { origin: nilOrigin, ...inSession, by, wallSeconds: 0, command };
    const bytes = encodeEnvelope(envelope);
    this.#relayed += 1;
    this.#relayedBytes += bytes.length;
    const answered = this.#upstream.relay(bytes).finally(() => {
      this.#relayed -= 1;
      this.#relayedBytes -= bytes.length;
    });
    answered.then(readAnswer).then(
      // It is done, whether or not this node has heard of it.
      (reply) =>
        this.#reach(reply.revision, () => this.#holdLease(reply, () => waiter.applied(reply))),
      (error: unknown) => waiter.failed(clusterError(error)),
    );
  }

  override read(waiter: ViewWaiter): void {
    if (!this.serves()) return waiter.failed(diverged());
    if (this.#reads >= this.memory.pendingRequests) {
      return waiter.failed(overloaded('reads', this.memory.pendingRequests));
    }
    this.#reads += 1;
    this.#readers.push(waiter);
    if (this.#readers.length === 1) this.#clock.soon(() => this.#ask());
  }

  override keepAlive(leases: readonly LeaseId[], renew: boolean, waiter: LeaseWaiter): void {
    if (!this.serves()) return waiter.failed(diverged());
    this.#upstream.leftOf(leases, renew).then(
      (leftMs) => waiter.left(leftMs),
      (error: unknown) => waiter.failed(clusterError(error)),
    );
  }

  /** Since all that was committed anywhere was here, as far as the nodes know between this one and the leader. */
  override ageMs(): number | null {
    const atMs = this.#fresh.freshAtMs(this.feed.committed);
    return atMs === null ? null : Math.max(0, this.#clock.now() - atMs);
  }

  override status(): NodeStatus {
    const status = super.status();
    const { lineage, raft } = status;
    const source = this.#source;
    const { replicaBytes: quotaBytes } = this.memory;
    const memory = { usedBytes: treeUsage(this.view()), quotaBytes, limitedBy: this.id };
    return {
      ...status,
      memory: Number.isFinite(quotaBytes) ? memory : null,
      life: status.life === 'joining' && lineage !== null ? 'ready' : status.life,
      raft: { ...raft, leader: source?.leader ?? null },
      replica: { source: source?.address ?? null, via: source?.via ?? [] },
    };
  }

  /** All that came in one turn of the event loop waits for one answer. */
  #ask(): void {
    const readers = this.#readers;
    this.#readers = [];
    const over = (tell: (reader: ViewWaiter) => void): void => {
      this.#reads -= readers.length;
      for (const reader of readers) tell(reader);
    };
    this.#upstream.revision().then(
      (revision) =>
        this.#reach(revision, (isThere) =>
          over((reader) => (isThere ? reader.ready(this.view()) : reader.failed(behind(revision)))),
        ),
      (error: unknown) => over((reader) => reader.failed(clusterError(error))),
    );
  }

  /** Calls `then` once this node holds `revision`, or says after a while that it does not. */
  #reach(revision: number, then: (isThere: boolean) => void): void {
    if (this.view().revision >= revision) return then(true);
    let cancel: Cancel | null = null;
    let isOver = false;
    const end = (isThere: boolean): void => {
      if (isOver) return;
      isOver = true;
      timer.cancel();
      cancel?.();
      then(isThere);
    };
    const timer = this.#clock.after(this.#timeoutMs, () => end(false));
    cancel = this.whenRevision(revision as Revision, {
      ready: () => end(true),
      // A snapshot may jump over it: then this node is further.
      failed: ({ code }) => end(code === 'ERR_COMPACTED'),
    });
    if (isOver) cancel();
  }

  /** Calls `then` once this node has the lease that was granted, or after a while: that takes no revision. */
  #holdLease(reply: Reply, then: () => void): void {
    if (reply.kind !== 'granted') return then();
    const key = leaseKey(reply.lease);
    let cancel: Cancel = () => {};
    const timer = this.#clock.after(this.#timeoutMs, () => {
      cancel();
      then();
    });
    const look = (): void => {
      if (this.view().leases.has(key)) {
        timer.cancel();
        then();
      } else cancel = this.feed.whenAfter(this.feed.committed.index, look);
    };
    look();
  }
}

const behind = (revision: number): ClusterError =>
  new ClusterError(
    'ERR_TIMEOUT',
    `This replica is behind: the cluster is at revision ${revision}, which did not come here in time`,
  );

function readAnswer(bytes: Uint8Array): Reply {
  try {
    return decodeReply(bytes);
  } catch (error) {
    const words = `The cluster's answer is not known to this release: ${String(error)}`;
    throw new ClusterError('ERR_OUTCOME_UNKNOWN', words, { cause: error });
  }
}

function clusterError(error: unknown): ClusterError {
  if (error instanceof ClusterError) return error;
  throw error;
}
