import { ClusterError, type LeaseId, limits, type NodeId } from '../../../base/index.ts';
import { leaseKey, type TreeState } from '../../../core/tree/index.ts';
import type { NodeMessage } from '../../../protocol/index.ts';
import type { CommonDeps } from '../common.ts';
import { overloadedError, unavailableError } from '../refusals.ts';
import type { LeaseWaiter } from '../types.ts';
import type { LeaderLeases } from './leases.ts';

type PendingKeepAlive = {
  readonly leases: readonly LeaseId[];
  readonly renew: boolean;
  readonly waiter: LeaseWaiter;
  readonly requestedAtMs: number;
  deadlineMs: number;
  sentTo: NodeId | null;
  sentAtMs: number;
};

type KeepAliveRequest = Extract<NodeMessage, { kind: 'keepAlive' }>;
type KeepAliveResponse = Extract<NodeMessage, { kind: 'keptAlive' }>;

/** `leases` handles the keep-alives while this node is leader. */
export type KeepAlivesDeps = CommonDeps & {
  readonly leases: LeaderLeases;
  readonly applier: { readonly state: TreeState };
};

/**
 * Keep-alives are idempotent, so one is resent after this long without a response, or as soon as
 * the leader changes.
 */
const resendMs = 500;
/** A node that knows no leader may be cut off, so it fails the request early and the client tries another node. */
const leaderlessMsMax = 1000;
/** The range of request numbers for one boot. */
const requestsPerBoot = 2 ** 32;

const slowLeaderError = (): ClusterError =>
  new ClusterError('ERR_TIMEOUT', 'The leader did not confirm the keep-alive in time; retry');

/**
 * Forwards this node's keep-alives to the leader and, on the leader, handles those that other nodes
 * forward.
 */
export class KeepAliveForwarder {
  readonly #deps: KeepAlivesDeps;
  readonly #pending = new Map<number, PendingKeepAlive>();
  #lastRequestNumber = 0;

  constructor(deps: KeepAlivesDeps) {
    this.#deps = deps;
  }

  add(
    leases: readonly LeaseId[],
    renew: boolean,
    waiter: LeaseWaiter,
    nowMs: number,
    deadlineMs: number,
  ): void {
    const pending = {
      leases,
      renew,
      waiter,
      requestedAtMs: nowMs,
      deadlineMs,
      sentTo: null,
      sentAtMs: nowMs,
    };
    if (this.#deps.raft.role === 'leader') return this.#serveLocally(pending);
    const n = this.#enqueue(pending);
    if (n === null) return;
    this.#dispatchIfDue(n, pending, nowMs);
    this.#deps.outbox.flush();
  }

  /** Returns the request's number, or `null` if it was rejected. */
  #enqueue(pending: PendingKeepAlive): number | null {
    const { leases, waiter, requestedAtMs } = pending;
    if (this.#pending.size >= limits.keepAlivesMax) {
      waiter.onFailed(overloadedError('keep-alives', limits.keepAlivesMax));
      return null;
    }
    if (!waiter.waitsForLeader) {
      const endMs = requestedAtMs + this.#longestLeaseMs(leases);
      pending.deadlineMs = Math.min(pending.deadlineMs, endMs);
    }
    this.#lastRequestNumber = (this.#lastRequestNumber + 1) % requestsPerBoot;
    const n = this.#deps.boot * requestsPerBoot + this.#lastRequestNumber;
    this.#pending.set(n, pending);
    return n;
  }

  /** If this node loses its leadership meanwhile, `expire` forwards the request to its successor. */
  #serveLocally(pending: PendingKeepAlive): void {
    const { leases, renew, waiter } = pending;
    this.#deps.leases.keepAlive(leases, renew, {
      onRemainingMs: (leftMs) => waiter.onRemainingMs(leftMs),
      onFailed: (error) => {
        if (error.code === 'ERR_NO_LEADER') this.#enqueue(pending);
        else waiter.onFailed(error);
      },
    });
  }

  /**
   * Handles a forwarded keep-alive. A node that is not the leader ignores it, and the sender
   * retries.
   */
  onRequest(from: NodeId, { n, renew, leases }: KeepAliveRequest): void {
    const { raft, outbox } = this.#deps;
    if (raft.role !== 'leader') return;
    this.#deps.leases.keepAlive(leases, renew, {
      onRemainingMs: (leftMs) => {
        outbox.add(from, { kind: 'keptAlive', term: raft.term, n, leftMs });
        outbox.flush();
      },
      onFailed: () => {},
    });
  }

  onResponse({ n, leftMs }: KeepAliveResponse): void {
    const pending = this.#pending.get(n);
    if (pending === undefined || pending.leases.length !== leftMs.length) return;
    this.#pending.delete(n);
    pending.waiter.onRemainingMs(leftMs);
  }

  /** Fails requests that have timed out and resends the others when due. Call periodically. */
  expireAndResend(nowMs: number): void {
    if (this.#pending.size === 0) return;
    const { leader } = this.#deps.raft;
    for (const [n, pending] of [...this.#pending]) {
      const { waiter, requestedAtMs, deadlineMs } = pending;
      const { waitsForLeader = false } = waiter;
      const isLeaderless = leader === null && nowMs - requestedAtMs >= leaderlessMsMax;
      if (deadlineMs <= nowMs || (isLeaderless && !waitsForLeader)) {
        this.#pending.delete(n);
        const isSlow = waitsForLeader && leader !== null;
        waiter.onFailed(isSlow ? slowLeaderError() : unavailableError('quorum'));
      } else {
        this.#dispatchIfDue(n, pending, nowMs);
      }
    }
    this.#deps.outbox.flush();
  }

  failAll(): void {
    const all = [...this.#pending.values()];
    this.#pending.clear();
    for (const { waiter } of all) waiter.onFailed(unavailableError('stopped'));
  }

  /**
   * Returns the duration of the longest of these leases. A response after that time is useless, and
   * a retry after it would extend the leases of a client that may be dead.
   */
  #longestLeaseMs(leases: readonly LeaseId[]): number {
    const { state } = this.#deps.applier;
    // A follower that lags may not know a lease yet.
    const lengthOf = (id: LeaseId): number =>
      state.leases.get(leaseKey(id))?.lengthMs ?? Number.POSITIVE_INFINITY;
    return Math.max(...leases.map(lengthOf));
  }

  #dispatchIfDue(n: number, pending: PendingKeepAlive, nowMs: number): void {
    const { raft, outbox } = this.#deps;
    const { role, leader, term } = raft;
    const { leases, renew } = pending;
    if (role === 'leader') {
      // This node was elected while the request was pending.
      this.#pending.delete(n);
      return this.#serveLocally(pending);
    }
    if (leader === null || (leader === pending.sentTo && nowMs - pending.sentAtMs < resendMs))
      return;
    pending.sentTo = leader;
    pending.sentAtMs = nowMs;
    outbox.add(leader, { kind: 'keepAlive', term, n, renew, leases });
  }
}
