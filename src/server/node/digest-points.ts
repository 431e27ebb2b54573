import { type LogIndex, limits, must } from '../../base/index.ts';
import type { TreeState } from '../../core/tree/index.ts';
import { formatStateDigest } from '../../core/tree/index.ts';
import type { DigestPoint } from '../../protocol/index.ts';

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
  readonly #multiples = exponents.map((): (DigestPoint | LazyPoint)[] => []);
  /** The digests from the latest calls of `sample`, latest first. */
  #samples: DigestPoint[] = [];

  /** Records a checkpoint. Call when the applied index is a multiple of `digestEveryEntries`. */
  passed(state: TreeState): void {
    // Most digests are never requested, so computing them is deferred. The tree is retained until
    // its digest is needed or two later checkpoints replace it.
    const isEager = state.appliedIndex % eagerEveryEntries === 0;
    const point = isEager ? toDigestPoint(state) : new LazyPoint(state);
    exponents.forEach((exponent, i) => {
      const kept = this.#multiples[i];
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
    for (const points of [this.#samples, ...this.#multiples]) {
      for (const point of points) {
        byIndex.set(point.index, point instanceof LazyPoint ? point.point : point);
      }
    }
    return [...byIndex.values()].sort((a, b) => b.index - a.index).slice(0, limits.digestPointsMax);
  }

  /** Discards all digests. Call when the tree is replaced. */
  clear(): void {
    for (const kept of this.#multiples) kept.length = 0;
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
