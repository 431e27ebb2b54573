import { type LogIndex, limits, must } from '../../base/index.ts';
import type { TreeState } from '../../core/tree/index.ts';
import { digestText } from '../../core/tree/index.ts';
import type { DigestPoint } from '../../protocol/index.ts';

/** Of the multiples of each of these powers of two the newest two are kept. */
const exponents = [6, 8, 10, 12, 14, 16, 18, 20] as const;
const keptOfEach = 2;

/** A tree notes its digest whenever its index is a multiple of this. */
export const digestEveryEntries = 2 ** exponents[0];

/** Every so many entries the digest is noted at once; at the other points it is made when somebody asks for it. */
const notedEveryEntries = 2 ** exponents[1];

/**
 * What this node's tree held at some indexes, so that others can compare. Nodes are never at the same
 * index at the same moment: so the points are indexes that all of them come by. Under load the small
 * multiples fly past, and the great ones stay long enough for a node that lags; in a quiet cluster it
 * is the index at which all of them stand.
 */
export class DigestPoints {
  readonly #multiples = exponents.map((): (DigestPoint | LatePoint)[] => []);
  /** Where the tree stood at the last looks, newest first. */
  #looks: DigestPoint[] = [];

  /** The tree came by a multiple of `digestEveryEntries`. */
  passed(state: TreeState): void {
    // Most are never asked for. They hold the tree until then, or until the next two took their place.
    const isNoted = state.appliedIndex % notedEveryEntries === 0;
    const point = isNoted ? pointOf(state) : new LatePoint(state);
    exponents.forEach((exponent, i) => {
      const kept = this.#multiples[i];
      if (kept === undefined || state.appliedIndex % 2 ** exponent !== 0) return;
      kept.unshift(point);
      kept.length = Math.min(kept.length, keptOfEach);
    });
  }

  /** From time to time: where the tree stands now. */
  look(state: TreeState): void {
    const { appliedIndex } = state;
    if (appliedIndex === 0 || appliedIndex === this.#looks[0]?.index) return;
    this.#looks = [pointOf(state), ...this.#looks].slice(0, keptOfEach);
  }

  /** Newest first, each index once, at most `limits.digestPointsMax`. */
  all(): readonly DigestPoint[] {
    const byIndex = new Map<LogIndex, DigestPoint>();
    for (const points of [this.#looks, ...this.#multiples]) {
      for (const point of points) {
        byIndex.set(point.index, point instanceof LatePoint ? point.noted : point);
      }
    }
    return [...byIndex.values()].sort((a, b) => b.index - a.index).slice(0, limits.digestPointsMax);
  }

  /** The tree became another one. */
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

/** A point whose digest may never be made. */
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
    return must(this.#noted, 'a point has its tree or its digest');
  }
}
