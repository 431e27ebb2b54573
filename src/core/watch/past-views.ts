import { must, type Revision, Ring } from '../../base/index.ts';
import type { UnfilteredView, View } from '../tree/index.ts';

export type PastView = UnfilteredView & Pick<View, 'leases'>;

/** The number of requested views to cache. Each may keep all later writes in memory. */
const cachedViewsMax = 64;

/** A stored view serves as the base for at most this many later revisions. */
const derivedRevisionsMax = 64;

type StoredView = {
  /** The first revision that this view serves. The revisions of one change share a view. */
  readonly from: number;
  /** Has a private file map, which no reader iterates. */
  readonly view: UnfilteredView;
};

/**
 * The views of past revisions. Most revisions only overwrite one file, so their view can be derived
 * on demand from an older view and a number of writes. Only the first view in a run of such
 * revisions is stored.
 */
export class PastViews {
  readonly #stored: Ring<StoredView>;
  /**
   * Caches requested views, so that a client that pages through a directory gets the same view each
   * time.
   */
  readonly #cache = new Map<number, PastView>();
  readonly #leases: View['leases'];

  /**
   * @param leases shared by all views. Old lease maps would retain every response sent to a session
   * since.
   */
  constructor(view: UnfilteredView, leases: View['leases']) {
    this.#leases = leases;
    this.#stored = new Ring(0, { from: view.revision, view: privateCopy(view) });
  }

  /** Adds the next view, which serves the revisions from `from` up to its own. */
  push(from: number, view: UnfilteredView): void {
    const last = this.#stored.at(this.#stored.end - 1);
    if (last !== null && from === view.revision && isDerivable(last.view, view)) return;
    this.#stored.push({ from, view: privateCopy(view) });
  }

  /** Returns the view at a revision that has been pushed and not evicted. */
  at(revision: number): PastView {
    const { view } = this.#storedAt(this.#findPosition(revision));
    const later = Math.max(0, revision - view.revision);
    const at = (view.revision + later) as Revision;
    const cached = this.#cache.get(at) ?? {
      revision: at,
      files: view.files.later(later) ?? view.files,
      directories: view.directories.forReader(),
      leases: this.#leases,
    };
    // Reinsert the view to maintain LRU order.
    this.#cache.delete(at);
    this.#cache.set(at, cached);
    if (this.#cache.size > cachedViewsMax) this.#cache.delete([...this.#cache.keys()][0] ?? at);
    return cached;
  }

  /**
   * Converts the newest view to a `PastView`, which stays valid after later writes. It shares the
   * same maps, so cached cursors still apply.
   */
  of({ revision, files, directories }: UnfilteredView): PastView {
    return { revision, files, directories, leases: this.#leases };
  }

  /** Evicts `revision`, which must be the oldest. */
  evict(revision: number): void {
    this.#cache.delete(revision);
    while (this.#stored.first + 1 < this.#stored.end) {
      if (this.#storedAt(this.#stored.first + 1).from > revision + 1) return;
      this.#stored.shift();
    }
  }

  /**
   * Releases all views once they will not be read again. Otherwise the last view would retain every
   * value that was replaced after it.
   */
  clear(): void {
    while (this.#stored.first < this.#stored.end) this.#stored.shift();
  }

  /** Returns the position of the last stored view that starts at or before `revision`. */
  #findPosition(revision: number): number {
    let low = this.#stored.first;
    let high = this.#stored.end;
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2);
      if (this.#storedAt(middle).from <= revision) low = middle;
      else high = middle;
    }
    return low;
  }

  #storedAt(nth: number): StoredView {
    return must(this.#stored.at(nth), 'every retained revision must have a view');
  }
}

const privateCopy = ({ revision, files, directories }: UnfilteredView): UnfilteredView => ({
  revision,
  files: files.later(0) ?? files,
  directories,
});

function isDerivable(base: UnfilteredView, view: UnfilteredView): boolean {
  const later = view.revision - base.revision;
  const isNear = later <= derivedRevisionsMax && view.files.isLater(base.files, later);
  return isNear && view.directories === base.directories;
}
