import { type LeaseId, limits, type NodeId } from '../../base/index.ts';
import { leaseKey, type TreeState } from '../../core/tree/index.ts';
import type { NodeMessage } from '../../protocol/index.ts';
import type { Common } from './common.ts';
import type { Leases } from './leases.ts';
import { overloaded, unserved } from './refusals.ts';
import type { LeaseWaiter } from './types.ts';

type Asked = {
  readonly leases: readonly LeaseId[];
  readonly renew: boolean;
  readonly waiter: LeaseWaiter;
  readonly askedAtMs: number;
  readonly deadlineMs: number;
  to: NodeId | null;
  sentAtMs: number;
};

type KeepAlive = Extract<NodeMessage, { kind: 'keepAlive' }>;
type KeptAlive = Extract<NodeMessage, { kind: 'keptAlive' }>;

/** `leases` handles the keep-alives while this node is leader. */
export type KeepAlivesParts = Common & {
  readonly leases: Leases;
  readonly applier: { readonly state: TreeState };
};

/**
 * Keep-alives are idempotent, so one is resent after this long without a response, or as soon as
 * the leader changes.
 */
const againMs = 500;
/** A node that knows no leader may be cut off, so it fails the request early and the client tries another node. */
const leaderlessMsMax = 1000;
/** The range of request numbers for one boot. */
const perBoot = 2 ** 32;

/**
 * Forwards this node's keep-alives to the leader and, on the leader, handles those that other nodes
 * forward.
 */
export class KeepAlives {
  readonly #parts: KeepAlivesParts;
  readonly #asked = new Map<number, Asked>();
  #count = 0;

  constructor(parts: KeepAlivesParts) {
    this.#parts = parts;
  }

  add(
    leases: readonly LeaseId[],
    renew: boolean,
    waiter: LeaseWaiter,
    nowMs: number,
    deadlineMs: number,
  ): void {
    const { core, boot, outbox } = this.#parts;
    if (core.role === 'leader') return this.#parts.leases.keepAlive(leases, renew, waiter);
    if (this.#asked.size >= limits.keepAlivesMax) {
      return waiter.failed(overloaded('keep-alives', limits.keepAlivesMax));
    }
    this.#count = (this.#count + 1) % perBoot;
    const n = boot * perBoot + this.#count;
    const endMs = Math.min(deadlineMs, nowMs + this.#longestMs(leases));
    const asked = {
      leases,
      renew,
      waiter,
      askedAtMs: nowMs,
      deadlineMs: endMs,
      to: null,
      sentAtMs: nowMs,
    };
    this.#asked.set(n, asked);
    this.#send(n, asked, nowMs);
    outbox.flush();
  }

  /**
   * Handles a forwarded keep-alive. A node that is not the leader ignores it, and the sender
   * retries.
   */
  arrived(from: NodeId, { n, renew, leases }: KeepAlive): void {
    const { core, outbox } = this.#parts;
    if (core.role !== 'leader') return;
    this.#parts.leases.keepAlive(leases, renew, {
      left: (leftMs) => {
        outbox.add(from, { kind: 'keptAlive', term: core.term, n, leftMs });
        outbox.flush();
      },
      failed: () => {},
    });
  }

  answered({ n, leftMs }: KeptAlive): void {
    const asked = this.#asked.get(n);
    if (asked === undefined || asked.leases.length !== leftMs.length) return;
    this.#asked.delete(n);
    asked.waiter.left(leftMs);
  }

  /** Fails requests that have timed out and resends the others when due. Call periodically. */
  expire(nowMs: number): void {
    if (this.#asked.size === 0) return;
    const { leader } = this.#parts.core;
    for (const [n, asked] of this.#asked) {
      const isLeaderless = leader === null && nowMs - asked.askedAtMs >= leaderlessMsMax;
      if (asked.deadlineMs <= nowMs || isLeaderless) {
        this.#asked.delete(n);
        asked.waiter.failed(unserved('quorum'));
      } else {
        this.#send(n, asked, nowMs);
      }
    }
    this.#parts.outbox.flush();
  }

  failAll(): void {
    const all = [...this.#asked.values()];
    this.#asked.clear();
    for (const { waiter } of all) waiter.failed(unserved('stopped'));
  }

  /**
   * Returns the longest length of the leases. A later response is useless, and a later retry would
   * extend the leases of a dead holder.
   */
  #longestMs(leases: readonly LeaseId[]): number {
    const { state } = this.#parts.applier;
    // A follower that lags may not know a lease yet.
    const lengthOf = (id: LeaseId): number =>
      state.leases.get(leaseKey(id))?.lengthMs ?? Number.POSITIVE_INFINITY;
    return Math.max(...leases.map(lengthOf));
  }

  #send(n: number, asked: Asked, nowMs: number): void {
    const { core, outbox } = this.#parts;
    const { role, leader, term } = core;
    const { leases, renew } = asked;
    if (role === 'leader') {
      // This node was elected while the request was pending.
      this.#asked.delete(n);
      return this.#parts.leases.keepAlive(leases, renew, asked.waiter);
    }
    if (leader === null || (leader === asked.to && nowMs - asked.sentAtMs < againMs)) return;
    asked.to = leader;
    asked.sentAtMs = nowMs;
    outbox.add(leader, { kind: 'keepAlive', term, n, renew, leases });
  }
}
