import { must, type Revision, Ring } from '../base/index.ts';
import type { View, WholeView } from '../tree/index.ts';

export type PastView = WholeView & Pick<View, 'leases'>;

/** So many views that somebody asked for are kept: each may know all that was written since. */
const askedMax = 64;

/** A view that is kept answers for at most so many revisions after it. */
const laterMax = 64;

type Kept = {
  /** The first revision that is answered with it: what happened together is seen together. */
  readonly from: number;
  /** Nobody else has its map of files, so nobody walks through that. */
  readonly view: WholeView;
};

/**
 * The views of revisions that were the newest once. Most revisions write over one file and change nothing else:
 * their view is an older one and so many writes, which costs nothing until somebody asks. So of a row of those only
 * the first is kept.
 */
export class PastViews {
  readonly #kept: Ring<Kept>;
  /** Those somebody asked for: who lists a directory step by step is to find the view that he knows. */
  readonly #asked = new Map<number, PastView>();
  readonly #leases: View['leases'];

  /** @param leases  of all views. Old ones would keep every answer that a session was given since. */
  constructor(view: WholeView, leases: View['leases']) {
    this.#leases = leases;
    this.#kept = new Ring(0, { from: view.revision, view: ownCopy(view) });
  }

  /** The next view, which answers for all revisions from `from` to its own. */
  push(from: number, view: WholeView): void {
    const last = this.#kept.at(this.#kept.end - 1);
    if (last !== null && from === view.revision && isFoundFrom(last.view, view)) return;
    this.#kept.push({ from, view: ownCopy(view) });
  }

  /** The view at a revision that was pushed and not forgotten. */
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
    // In the order in which they were asked for.
    this.#asked.delete(at);
    this.#asked.set(at, asked);
    if (this.#asked.size > askedMax) this.#asked.delete([...this.#asked.keys()][0] ?? at);
    return asked;
  }

  /** Returns the newest view as one that stays valid. It has the same maps, so cursors still apply. */
  of({ revision, files, directories }: WholeView): PastView {
    return { revision, files, directories, leases: this.#leases };
  }

  /** The oldest revision, which this is, will not be asked for any more. */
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

  /** The last one that is kept and does not begin after `revision`. */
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
