import { must, type Revision, Ring } from '../../base/index.ts';
import type { View, WholeView } from '../tree/index.ts';

export type PastView = WholeView & Pick<View, 'leases'>;

/** The number of requested views to cache. Each may retain every write since its revision. */
const askedMax = 64;

/** A stored view serves as the base for at most this many later revisions. */
const laterMax = 64;

type Kept = {
  /** The first revision that this view serves. The revisions of one change share a view. */
  readonly from: number;
  /** Has a private file map, which no reader iterates. */
  readonly view: WholeView;
};

/**
 * The views of past revisions. Most revisions only overwrite one file, so their view can be derived
 * on demand from an older view and a number of writes. Only the first view in a run of such
 * revisions is stored.
 */
export class PastViews {
  readonly #kept: Ring<Kept>;
  /**
   * Caches requested views, so that a client that pages through a directory gets the same view each
   * time.
   */
  readonly #asked = new Map<number, PastView>();
  readonly #leases: View['leases'];

  /**
   * @param leases shared by all views. Old lease maps would retain every response sent to a session
   * since.
   */
  constructor(view: WholeView, leases: View['leases']) {
    this.#leases = leases;
    this.#kept = new Ring(0, { from: view.revision, view: ownCopy(view) });
  }

  /** Adds the next view, which serves the revisions from `from` up to its own. */
  push(from: number, view: WholeView): void {
    const last = this.#kept.at(this.#kept.end - 1);
    if (last !== null && from === view.revision && isFoundFrom(last.view, view)) return;
    this.#kept.push({ from, view: ownCopy(view) });
  }

  /** Returns the view at a revision that has been pushed and not evicted. */
  at(revision: number): PastView {
    const { view } = this.#keptAt(this.#nthFor(revision));
    const later = Math.max(0, revision - view.revision);
    const at = (view.revision + later) as Revision;
    const asked = this.#asked.get(at) ?? {
      revision: at,
      files: view.files.later(later) ?? view.files,
      directories: view.directories.forReader(),
      leases: this.#leases,
    };
    // Reinsert the view to maintain LRU order.
    this.#asked.delete(at);
    this.#asked.set(at, asked);
    if (this.#asked.size > askedMax) this.#asked.delete([...this.#asked.keys()][0] ?? at);
    return asked;
  }

  /** Returns the newest view as one that stays valid. It has the same maps, so cursors still apply. */
  of({ revision, files, directories }: WholeView): PastView {
    return { revision, files, directories, leases: this.#leases };
  }

  /** Evicts `revision`, which must be the oldest. */
  forget(revision: number): void {
    this.#asked.delete(revision);
    while (this.#kept.first + 1 < this.#kept.end) {
      if (this.#keptAt(this.#kept.first + 1).from > revision + 1) return;
      this.#kept.shift();
    }
  }

  /** No pushed view will be read again. The last one would retain every value that was replaced after it. */
  clear(): void {
    while (this.#kept.first < this.#kept.end) this.#kept.shift();
  }

  /** Returns the position of the last stored view that starts at or before `revision`. */
  #nthFor(revision: number): number {
    let low = this.#kept.first;
    let high = this.#kept.end;
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2);
      if (this.#keptAt(middle).from <= revision) low = middle;
      else high = middle;
    }
    return low;
  }

  #keptAt(nth: number): Kept {
    return must(this.#kept.at(nth), 'every revision has a view');
  }
}

const ownCopy = ({ revision, files, directories }: WholeView): WholeView => ({
  revision,
  files: files.later(0) ?? files,
  directories,
});

function isFoundFrom(kept: WholeView, view: WholeView): boolean {
  const later = view.revision - kept.revision;
  const isNear = later <= laterMax && view.files.isLater(kept.files, later);
  return isNear && view.directories === kept.directories;
}
