import { limits } from '../../../base/index.ts';
import { comparePaths, type Glob, type Path } from '../../../core/paths/index.ts';
import { matchesOf, type Scan, type View } from '../../../core/tree/index.ts';
import { Rows } from './list.ts';
import type { Changes, Listing, More } from './messages.ts';

/**
 * The first files that match a glob, kept up to date. Finding them may require scanning every file,
 * so the scan runs in slices, each on the latest view. Changes during the scan are recorded and
 * applied when it finishes.
 */
export class GlobList {
  readonly id: string;
  readonly #glob: Glob;
  readonly #rows: Rows;
  readonly #changed = new Set<Path>();
  /** The position from which the scan resumes, or `null` if it has finished. */
  #scan: { readonly after: Path | null } | null = null;
  /** The list needs a full scan, because it is new or was invalidated. */
  #unknown = true;
  /** There may be more matches after the last row. */
  #more = false;
  /** The scan has finished, but the pages have not been notified yet. */
  #ended = false;

  constructor(id: string, glob: Glob, pages: number) {
    this.id = id;
    this.#glob = glob;
    this.#rows = new Rows(pages * limits.webRows, (a, b) => comparePaths(a as Path, b as Path));
  }

  get dirty(): boolean {
    return this.#unknown || this.#scan !== null || this.#ended || this.#changed.size > 0;
  }

  note(path: Path): void {
    if (this.#unknown || !this.#glob.matches(path)) return;
    if (this.#changed.size < limits.webChangedMax) this.#changed.add(path);
    else this.forget();
  }

  forget(): void {
    this.#unknown = true;
    this.#changed.clear();
    this.#scan = null;
  }

  /**
   * Returns the message for the pages, or `null` if nothing changed. Scans at most
   * `limits.webScanFiles` files.
   */
  *update(view: View): Scan<Changes | Listing | null> {
    if (this.#unknown) {
      this.#unknown = false;
      this.#rows.clear();
      this.#more = false;
      this.#scan = { after: null };
      yield* this.#slice(view);
      yield* this.#settle(view);
      this.#rows.changes(this.id, view.revision, this.#left);
      this.#ended = false;
      return this.listing(view.revision);
    }
    yield* this.#slice(view);
    yield* this.#settle(view);
    const ended = this.#ended;
    this.#ended = false;
    return this.#rows.changes(this.id, view.revision, this.#left, ended);
  }

  listing(revision: number): Listing {
    return this.#rows.listing(this.id, revision, this.#left);
  }

  get #left(): More {
    if (this.#scan !== null) return 'looking';
    return this.#more ? 'many' : 0;
  }

  *#slice(view: View): Scan<void> {
    if (this.#scan === null) return;
    let left: number = limits.webScanFiles;
    for (const step of matchesOf(view, this.#glob).steps(this.#scan.after)) {
      if (step !== null && step.item !== null && this.#rows.get(step.after) === undefined) {
        if (this.#rows.full) return this.#end(true);
        this.#put(view, step.after);
      }
      if (step !== null && --left === 0) {
        this.#scan = { after: step.after };
        return;
      }
      yield 1;
    }
    this.#end(false);
  }

  #end(more: boolean): void {
    this.#scan = null;
    this.#more = more;
    this.#ended = true;
  }

  /**
   * Applies the recorded changes. This waits for the scan to finish, because only then is the range
   * of the rows known.
   */
  *#settle(view: View): Scan<void> {
    if (this.#scan !== null) return;
    for (const path of this.#changed) {
      if (this.#more && !this.#rows.isWithin(path)) continue;
      if (!this.#put(view, path)) this.#rows.remove(path);
      yield 1;
    }
    this.#changed.clear();
    if (this.#rows.trim()) this.#more = true;
    // Rows were deleted, so scan for further matches.
    if (this.#more && !this.#rows.full) this.#scan = { after: this.#rows.last as Path | null };
  }

  #put(view: View, path: Path): boolean {
    const file = view.files.get(path);
    if (file === undefined) return false;
    const { changed, body, lease } = file;
    this.#rows.put({ name: path, revision: changed, bytes: body.length, lease });
    return true;
  }
}
