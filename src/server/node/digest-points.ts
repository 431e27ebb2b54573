import { type LogIndex, limits, must } from '../../base/index.ts';
import type { TreeState } from '../../core/tree/index.ts';
import { digestText } from '../../core/tree/index.ts';
import type { DigestPoint } from '../../protocol/index.ts';

/** For each of these powers of two, the digests at its latest two multiples are retained. */
const exponents = [6, 8, 10, 12, 14, 16, 18, 20] as const;
const keptOfEach = 2;

/** The tree is checkpointed whenever its applied index is a multiple of this. */
export const digestEveryEntries = 2 ** exponents[0];

/**
 * At multiples of this, the digest is computed immediately. At the other checkpoints it is computed
 * on demand.
 */
const notedEveryEntries = 2 ** exponents[1];

/**
 * Retains this node's digests at selected indexes, for comparison with other nodes. Nodes are
 * rarely at the same index at the same time, so the points are indexes that every node passes.
 * Under load, small multiples are replaced quickly, while large ones last long enough for a lagging
 * node. In an idle cluster, the common point is the current index.
 */
export class DigestPoints {
  readonly #multiples = exponents.map((): (DigestPoint | LatePoint)[] => []);
  /** The digests from the latest calls of `sample`, latest first. */
  #looks: DigestPoint[] = [];

  /** Records a checkpoint. Call when the applied index is a multiple of `digestEveryEntries`. */
  passed(state: TreeState): void {
    // Most digests are never requested. A lazy point retains the tree until its digest is needed or
    // two later points replace it.
    const isNoted = state.appliedIndex % notedEveryEntries === 0;
    const point = isNoted ? pointOf(state) : new LatePoint(state);
    exponents.forEach((exponent, i) => {
      const kept = this.#multiples[i];
      if (kept === undefined || state.appliedIndex % 2 ** exponent !== 0) return;
      kept.unshift(point);
      kept.length = Math.min(kept.length, keptOfEach);
    });
  }

  /** Records the digest of the current state. Call periodically. */
  look(state: TreeState): void {
    const { appliedIndex } = state;
    if (appliedIndex === 0 || appliedIndex === this.#looks[0]?.index) return;
    this.#looks = [pointOf(state), ...this.#looks].slice(0, keptOfEach);
  }

  /** Returns at most `limits.digestPointsMax` points, latest first and one per index. */
  all(): readonly DigestPoint[] {
    const byIndex = new Map<LogIndex, DigestPoint>();
    for (const points of [this.#looks, ...this.#multiples]) {
      for (const point of points) {
        byIndex.set(point.index, point instanceof LatePoint ? point.noted : point);
      }
    }
    return [...byIndex.values()].sort((a, b) => b.index - a.index).slice(0, limits.digestPointsMax);
  }

  /** Discards all points. Call when the tree is replaced. */
  clear(): void {
    for (const kept of this.#multiples) kept.length = 0;
    this.#looks = [];
  }
}

const pointOf = (state: TreeState): DigestPoint => ({
  index: state.appliedIndex,
  version: state.behaviourVersion,
  digest: digestText(state),
});

/** A point whose digest is computed on first use. */
class LatePoint {
  readonly index: LogIndex;
  #state: TreeState | null;
  #noted: DigestPoint | null = null;

  constructor(state: TreeState) {
    this.index = state.appliedIndex;
    this.#state = state;
  }

  get noted(): DigestPoint {
    if (this.#state !== null) this.#noted = pointOf(this.#state);
    this.#state = null;
    return must(this.#noted, 'a lazy point has either its tree or its digest');
  }
}
