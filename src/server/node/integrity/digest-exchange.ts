import {
  isMember,
  type LogIndex,
  limits,
  listVoters,
  must,
  type NodeId,
} from '../../../base/index.ts';
import type { TreeState } from '../../../core/tree/index.ts';
import { formatStateDigest } from '../../../core/tree/index.ts';
import type { DigestPoint, DigestReport, NodeMessage } from '../../../protocol/index.ts';
import type { CommonDeps } from '../common.ts';
import { compareDigests, type DigestComparison, findAgreedDigests } from './digest-comparison.ts';

type DigestMessage = Extract<NodeMessage, { kind: 'digest' }>;

const allAgree: DigestComparison = { ownDivergence: null, divergedPeers: [], dispute: null };

/**
 * Digests arrive from one node at a time, so a disagreement among voters counts only after this
 * many comparison rounds.
 */
const disputeRoundsMin = 3;

/** How many of the digests that a majority agrees on are sent to readers of the log feed. */
const agreedMax = 8;

/**
 * Compares this node's tree with those of the other nodes. Once per round, each node attaches its
 * digests to a frame that it sends anyway. Followers talk only to the leader, so the leader relays
 * the voters' digests. Every node therefore has all the evidence and decides for itself: the leader
 * cannot declare a node diverged, and detects its own divergence like any other node.
 */
export class DigestExchange {
  readonly #deps: CommonDeps;
  readonly #points = new DigestPoints();
  /**
   * The digests that each other member last reported. Those of former members are dropped in the
   * next comparison round.
   */
  readonly #reportsByPeer = new Map<NodeId, DigestReport>();
  /** Peers that have not been sent this round's digests yet. */
  readonly #peersAwaitingRoundDigests = new Set<NodeId>();
  /** How many digest reports this node has created since it started. */
  #ownReportSequence = 0;
  #nextRoundAtMs = 0;
  #comparison: DigestComparison = allAgree;
  #agreedDigests: readonly DigestPoint[] = [];
  #consecutiveDisputeRoundCount = 0;
  #loggedSummary = '';

  constructor(deps: CommonDeps) {
    this.#deps = deps;
  }

  /**
   * The result of the latest comparison. It includes a disagreement without a majority only after
   * that has lasted several rounds.
   */
  get comparison(): DigestComparison {
    const { dispute } = this.#comparison;
    return dispute === null || this.#consecutiveDisputeRoundCount >= disputeRoundsMin
      ? this.#comparison
      : { ...this.#comparison, dispute: null };
  }

  /** The latest few digests, with their log indexes, on which a majority of voters agrees. */
  get agreedDigests(): readonly DigestPoint[] {
    return this.#agreedDigests;
  }

  /** Returns the members that have reported a state after `index`. */
  listPeersBeyond(index: number): NodeId[] {
    return [...this.#reportsByPeer.values()]
      .filter(({ points }) => points.some((point) => point.index > index))
      .map(({ node }) => node);
  }

  /**
   * Records a checkpoint. Call when the tree reaches an index at which all nodes compare digests.
   */
  recordCheckpoint(state: TreeState): void {
    this.#points.recordCheckpoint(state);
  }

  /** Discards the digests of the old tree. Call when it is replaced with another node's tree. */
  onTreeReplaced(): void {
    this.#points.clear();
    this.#comparison = allAgree;
    this.#consecutiveDisputeRoundCount = 0;
  }

  onMessage(message: DigestMessage): void {
    const { membership } = this.#deps.raft;
    for (const report of message.reports) {
      const { node } = report;
      if (node === this.#deps.id || !isMember(membership, node)) continue;
      const known = this.#reportsByPeer.get(node);
      if (known === undefined || isLater(report, known)) this.#reportsByPeer.set(node, report);
    }
  }

  /**
   * Returns the digest message to attach to a frame for `to`, or `null` if it was already sent in
   * this round.
   */
  takeMessageFor(to: NodeId): NodeMessage | null {
    if (!this.#peersAwaitingRoundDigests.delete(to)) return null;
    const { term, role, membership } = this.#deps.raft;
    const reports = [this.#ownReport()];
    if (role === 'leader') {
      const voters = listVoters(membership);
      for (const report of this.#reportsByPeer.values()) {
        if (voters.includes(report.node) && report.node !== to) reports.push(report);
      }
    }
    return { kind: 'digest', term, reports };
  }

  /**
   * Samples the tree and compares digests, at most once per `limits.digestEveryMs`. Returns true if
   * a round ran.
   */
  runRoundIfDue(nowMs: number, state: TreeState): boolean {
    if (nowMs < this.#nextRoundAtMs) return false;
    this.#nextRoundAtMs = nowMs + limits.digestEveryMs;
    const { membership } = this.#deps.raft;
    for (const id of this.#reportsByPeer.keys())
      if (!isMember(membership, id)) this.#reportsByPeer.delete(id);
    this.#points.sample(state);
    this.#ownReportSequence++;
    this.#peersAwaitingRoundDigests.clear();
    for (const id of membership.addresses.keys())
      if (id !== this.#deps.id) this.#peersAwaitingRoundDigests.add(id);
    const own = this.#ownReport();
    const reports = [own, ...this.#reportsByPeer.values()];
    this.#comparison = compareDigests(this.#deps.id, membership, reports);
    this.#agreedDigests = findAgreedDigests(membership, reports).slice(0, agreedMax);
    this.#consecutiveDisputeRoundCount =
      this.#comparison.dispute === null ? 0 : this.#consecutiveDisputeRoundCount + 1;
    this.#logDisagreement();
    return true;
  }

  #ownReport(): DigestReport {
    const { id, boot } = this.#deps;
    return { node: id, boot, n: this.#ownReportSequence, points: this.#points.all() };
  }

  /**
   * Logs disagreements among voters and peers with a diverged tree, whenever they change.
   * `Quarantine` logs this node's own divergence.
   */
  #logDisagreement(): void {
    const { divergedPeers, dispute } = this.comparison;
    const groups = dispute === null ? [] : [...dispute.votersByDigest.values()].map(String).sort();
    const summary = `${divergedPeers.join()}/${groups.join('|')}`;
    if (summary === this.#loggedSummary || (this.#loggedSummary === '' && summary === '/')) return;
    this.#loggedSummary = summary;
    const { logger } = this.#deps;
    if (dispute !== null) {
      const held = [...dispute.votersByDigest].map(
        ([digest, holders]) => `${holders.join()}: ${digest}`,
      );
      logger.error(
        { index: dispute.index, held },
        'voters have different states and no majority agrees',
      );
    } else if (divergedPeers.length > 0) {
      logger.error(
        { nodes: divergedPeers },
        'the state of these nodes differs from that of a majority',
      );
    } else {
      logger.info({}, 'all nodes have the same state again');
    }
  }
}

const isLater = (a: DigestReport, b: DigestReport): boolean =>
  a.boot > b.boot || (a.boot === b.boot && a.n > b.n);

/**
 * Exponents of two. For each resulting power, the digests at the latest two log indexes that are
 * multiples of it are retained.
 */
const exponents = [6, 8, 10, 12, 14, 16, 18, 20] as const;
const pointsPerExponent = 2;

/** The tree is checkpointed whenever its applied index is a multiple of this. */
export const digestEveryEntries = 2 ** exponents[0];

/**
 * At multiples of this, the digest is computed immediately. At the other checkpoints it is computed
 * on demand.
 */
const eagerEveryEntries = 2 ** exponents[1];

/**
 * Retains this node's digests at selected log indexes, called points, for comparison with other
 * nodes. Nodes are rarely at the same index at the same time, so the points are round indexes that
 * every node passes. Under load, multiples of small powers of two are replaced quickly, while those
 * of large ones last long enough for a lagging node. In an idle cluster, the common point is the
 * current index.
 */
export class DigestPoints {
  readonly #checkpoints = exponents.map((): (DigestPoint | LazyPoint)[] => []);
  /** The digests from the latest calls of `sample`, latest first. */
  #samples: DigestPoint[] = [];

  /** Records a checkpoint. Call when the applied index is a multiple of `digestEveryEntries`. */
  recordCheckpoint(state: TreeState): void {
    // Most digests are never requested, so computing them is deferred. The tree is retained until
    // its digest is needed or two later checkpoints replace it.
    const isEager = state.appliedIndex % eagerEveryEntries === 0;
    const point = isEager ? toDigestPoint(state) : new LazyPoint(state);
    exponents.forEach((exponent, i) => {
      const kept = this.#checkpoints[i];
      if (kept === undefined || state.appliedIndex % 2 ** exponent !== 0) return;
      kept.unshift(point);
      kept.length = Math.min(kept.length, pointsPerExponent);
    });
  }

  /** Records the digest of the current state. Call periodically. */
  sample(state: TreeState): void {
    const { appliedIndex } = state;
    if (appliedIndex === 0 || appliedIndex === this.#samples[0]?.index) return;
    this.#samples = [toDigestPoint(state), ...this.#samples].slice(0, pointsPerExponent);
  }

  /** Returns at most `limits.digestPointsMax` digests, latest first and one per log index. */
  all(): readonly DigestPoint[] {
    const byIndex = new Map<LogIndex, DigestPoint>();
    for (const points of [this.#samples, ...this.#checkpoints]) {
      for (const point of points) {
        byIndex.set(point.index, point instanceof LazyPoint ? point.point : point);
      }
    }
    return [...byIndex.values()].sort((a, b) => b.index - a.index).slice(0, limits.digestPointsMax);
  }

  /** Discards all digests. Call when the tree is replaced. */
  clear(): void {
    for (const kept of this.#checkpoints) kept.length = 0;
    this.#samples = [];
  }
}

const toDigestPoint = (state: TreeState): DigestPoint => ({
  index: state.appliedIndex,
  version: state.behaviourVersion,
  digest: formatStateDigest(state),
});

/** The digest of the tree at one log index, computed on first use. */
class LazyPoint {
  readonly index: LogIndex;
  #state: TreeState | null;
  #point: DigestPoint | null = null;

  constructor(state: TreeState) {
    this.index = state.appliedIndex;
    this.#state = state;
  }

  get point(): DigestPoint {
    if (this.#state !== null) this.#point = toDigestPoint(this.#state);
    this.#state = null;
    return must(this.#point, 'a lazy digest point must have either its tree or its digest');
  }
}
