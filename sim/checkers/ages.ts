import type { Membership, NodeId } from '../../src/base/index.ts';
import { Violation } from '../witness.ts';
import type { Counts } from './counts.ts';
import { countThrough } from './naive/tree.ts';

/**
 * The staleness that a node reported, with the facts needed to check it. Times are on the node's
 * clock, except for `nowMs`.
 */
export type StalenessSample = {
  readonly node: NodeId;
  /** The age that the node would report to a client. */
  readonly ageMs: number | null;
  readonly revision: number;
  /** The leader according to this node. */
  readonly leader: NodeId | null;
  readonly membership: Membership;
  readonly localMs: number;
  /** How far the clock of a machine with simulated CPU delays may run ahead of simulated time. */
  readonly clockAheadMsMax: number;
  readonly nowMs: number;
  /**
   * How much older than the reported age the state may be, in simulated ms. It is `null` while
   * there are network faults between nodes.
   */
  readonly allowedLagMs: number | null;
};

/** Allows for rounding to whole ms and for the clock advancing between two readings. */
const slackMs = 2;

/**
 * Checks the rule `age`. The staleness that a node reports is at least the time since it last heard
 * from its leader or, for a leader, from a majority. The node's own stalls count, because the
 * cluster keeps running and a queued message dates from its arrival. Without network faults, the
 * state is also no older than reported, apart from messages in flight. Its true age is the time
 * since any node first applied a newer revision.
 */
export class StalenessChecker {
  readonly #counts: Pick<Counts, 'ages'>;
  readonly #lastContactMsByNode = new Map<NodeId, Map<NodeId, number>>();
  /** The time at which each new highest revision was first applied, in order. */
  readonly #firstApplied: { readonly revision: number; readonly atMs: number }[] = [];

  constructor(counts: Pick<Counts, 'ages'>) {
    this.#counts = counts;
  }

  /** Resets the contact times, because a new node instance has not heard from any peer. */
  onStarted(node: NodeId): void {
    this.#lastContactMsByNode.delete(node);
  }

  onReceive(node: NodeId, from: NodeId, localMs: number): void {
    const heard = this.#lastContactMsByNode.getOrInsert(node, new Map());
    heard.set(from, localMs);
  }

  onApplied(revision: number, nowMs: number): void {
    if (revision <= (this.#firstApplied.at(-1)?.revision ?? 0)) return;
    this.#firstApplied.push({ revision, atMs: nowMs });
  }

  checkSample(sample: StalenessSample): void {
    const { node, ageMs, leader, clockAheadMsMax, nowMs, revision, allowedLagMs } = sample;
    if (ageMs === null || leader === null) return;
    this.#counts.ages++;
    const silentMs =
      leader === node ? this.#msSinceQuorumContact(sample) : this.#msSinceContact(sample, leader);
    if (ageMs < silentMs - clockAheadMsMax - slackMs) {
      const source = leader === node ? 'a majority' : leader;
      throw new Violation(
        'age',
        `${node} reports at ${nowMs.toFixed(1)} that its state is ${ageMs.toFixed(1)} ms old, but has not heard from ${source} for ${silentMs.toFixed(1)} ms`,
      );
    }
    const staleMs = nowMs - this.#supersededAtMs(revision, nowMs);
    if (allowedLagMs === null || staleMs <= ageMs + allowedLagMs) return;
    throw new Violation(
      'age',
      `${node} reports at ${nowMs.toFixed(1)} that its state is ${ageMs.toFixed(1)} ms old, but revision ${revision} has been outdated for ${staleMs.toFixed(1)} ms`,
    );
  }

  #msSinceContact({ node, localMs }: StalenessSample, peer: NodeId): number {
    const heardMs = this.#lastContactMsByNode.get(node)?.get(peer);
    return heardMs === undefined ? 0 : localMs - heardMs;
  }

  /**
   * Returns the time since the node last heard from a majority, counting itself. A joint membership
   * requires both majorities.
   */
  #msSinceQuorumContact(sample: StalenessSample): number {
    const { voters, outgoing } = sample.membership;
    return Math.max(
      ...[voters, outgoing ?? []].map((ids) => this.#msSinceMajorityContact(sample, ids)),
    );
  }

  #msSinceMajorityContact(sample: StalenessSample, ids: readonly NodeId[]): number {
    const silences = ids.map((id) => (id === sample.node ? 0 : this.#msSinceContact(sample, id)));
    return silences.sort((a, b) => a - b)[Math.floor(ids.length / 2)] ?? 0;
  }

  /**
   * Returns the time at which a revision after `revision` was first applied, or `nowMs` if there is
   * none yet.
   */
  #supersededAtMs(revision: number, nowMs: number): number {
    return this.#firstApplied[countThrough(this.#firstApplied, revision)]?.atMs ?? nowMs;
  }
}
