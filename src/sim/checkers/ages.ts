import type { Membership, NodeId } from '../../base/index.ts';
import { Violation } from '../witness.ts';
import type { Counts } from './counts.ts';
import { countThrough } from './naive/tree.ts';

/**
 * The staleness that a node reported, with the facts needed to check it. Times are on the node's
 * clock, except for `nowMs`.
 */
export type AgeSample = {
  readonly node: NodeId;
  /** The age that the node would report to a client. */
  readonly ageMs: number | null;
  readonly revision: number;
  /** The leader according to this node. */
  readonly leader: NodeId | null;
  readonly membership: Membership;
  readonly localMs: number;
  /** How far the clock of a machine with simulated CPU delays may run ahead of simulated time. */
  readonly aheadMs: number;
  readonly nowMs: number;
  /**
   * How much older than the reported age the state may be, in simulated ms. It is `null` while
   * there are network faults between nodes.
   */
  readonly lagMs: number | null;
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
export class AgeChecker {
  readonly #counts: Pick<Counts, 'ages'>;
  readonly #heard = new Map<NodeId, Map<NodeId, number>>();
  /** The time at which each new highest revision was first applied, in order. */
  readonly #firstApplied: { readonly revision: number; readonly atMs: number }[] = [];

  constructor(counts: Pick<Counts, 'ages'>) {
    this.#counts = counts;
  }

  /** Resets the contact times, because a new node instance has not heard from any peer. */
  started(node: NodeId): void {
    this.#heard.delete(node);
  }

  heard(node: NodeId, from: NodeId, localMs: number): void {
    let heard = this.#heard.get(node);
    if (heard === undefined) {
      heard = new Map();
      this.#heard.set(node, heard);
    }
    heard.set(from, localMs);
  }

  applied(revision: number, nowMs: number): void {
    if (revision <= (this.#firstApplied.at(-1)?.revision ?? 0)) return;
    this.#firstApplied.push({ revision, atMs: nowMs });
  }

  sampled(sample: AgeSample): void {
    const { node, ageMs, leader, aheadMs, nowMs, revision, lagMs } = sample;
    if (ageMs === null || leader === null) return;
    this.#counts.ages++;
    const silentMs = leader === node ? this.#majorityMs(sample) : this.#silentMs(sample, leader);
    if (ageMs < silentMs - aheadMs - slackMs) {
      const source = leader === node ? 'a majority' : leader;
      throw new Violation(
        'age',
        `${node} reports at ${nowMs.toFixed(1)} that its state is ${ageMs.toFixed(1)} ms old, but has not heard from ${source} for ${silentMs.toFixed(1)} ms`,
      );
    }
    const staleMs = nowMs - this.#supersededMs(revision, nowMs);
    if (lagMs === null || staleMs <= ageMs + lagMs) return;
    throw new Violation(
      'age',
      `${node} reports at ${nowMs.toFixed(1)} that its state is ${ageMs.toFixed(1)} ms old, but revision ${revision} has been outdated for ${staleMs.toFixed(1)} ms`,
    );
  }

  #silentMs({ node, localMs }: AgeSample, peer: NodeId): number {
    const heardMs = this.#heard.get(node)?.get(peer);
    return heardMs === undefined ? 0 : localMs - heardMs;
  }

  /**
   * Returns the time since the node last heard from a majority, counting itself. A joint membership
   * requires both majorities.
   */
  #majorityMs(sample: AgeSample): number {
    const { voters, outgoing } = sample.membership;
    return Math.max(...[voters, outgoing ?? []].map((ids) => this.#majorityOf(sample, ids)));
  }

  #majorityOf(sample: AgeSample, ids: readonly NodeId[]): number {
    const silences = ids.map((id) => (id === sample.node ? 0 : this.#silentMs(sample, id)));
    return silences.sort((a, b) => a - b)[Math.floor(ids.length / 2)] ?? 0;
  }

  /**
   * Returns the time at which a revision after `revision` was first applied, or `nowMs` if there is
   * none yet.
   */
  #supersededMs(revision: number, nowMs: number): number {
    return this.#firstApplied[countThrough(this.#firstApplied, revision)]?.atMs ?? nowMs;
  }
}
