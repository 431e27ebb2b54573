import { limits } from '../../../base/index.ts';
import { comparePaths, type Glob, type Path } from '../../../core/paths/index.ts';
import { listMatches, type Scan, type View } from '../../../core/tree/index.ts';
import type { ListChanges, Listing, RemainingRows } from './messages.ts';
import { RowWindow } from './row-window.ts';

/**
 * The first files that match a glob, kept up to date. Finding them may require scanning every file,
 * so the scan runs in slices, each on the latest view. Changes during the scan are recorded and
 * applied when it finishes.
 */
export class GlobList {
  readonly id: string;
  readonly #glob: Glob;
  readonly #rows: RowWindow;
  readonly #changed = new Set<Path>();
  /** The position from which the scan resumes, or `null` if it has finished. */
  #scan: { readonly after: Path | null } | null = null;
  /** The list needs a full scan, because it is new or was invalidated. */
  #needsReload = true;
  /** There may be more matches after the last row. */
  #more = false;
  /** The scan has finished, but the pages have not been notified yet. */
  #ended = false;

  constructor(id: string, glob: Glob, pages: number) {
    this.id = id;
    this.#glob = glob;
    this.#rows = new RowWindow(pages * limits.webRows, (a, b) =>
      comparePaths(a as Path, b as Path),
    );
  }

  get dirty(): boolean {
    return this.#needsReload || this.#scan !== null || this.#ended || this.#changed.size > 0;
  }

  recordChange(path: Path): void {
    if (this.#needsReload || !this.#glob.matches(path)) return;
    if (this.#changed.size < limits.webChangedMax) this.#changed.add(path);
    else this.invalidate();
  }

  invalidate(): void {
    this.#needsReload = true;
    this.#changed.clear();
    this.#scan = null;
  }

  /**
   * Returns the message for the pages, or `null` if nothing changed. Scans at most
   * `limits.webScanFiles` files.
   */
  *update(view: View): Scan<ListChanges | Listing | null> {
    if (this.#needsReload) {
      this.#needsReload = false;
      this.#rows.clear();
      this.#more = false;
      this.#scan = { after: null };
      yield* this.#scanSlice(view);
      yield* this.#applyChanges(view);
      this.#rows.changes(this.id, view.revision, this.#remaining);
      this.#ended = false;
      return this.listing(view.revision);
    }
    yield* this.#scanSlice(view);
    yield* this.#applyChanges(view);
    const ended = this.#ended;
    this.#ended = false;
    return this.#rows.changes(this.id, view.revision, this.#remaining, ended);
  }

  listing(revision: number): Listing {
    return this.#rows.listing(this.id, revision, this.#remaining);
  }

  get #remaining(): RemainingRows {
    if (this.#scan !== null) return 'looking';
    return this.#more ? 'many' : 0;
  }

  *#scanSlice(view: View): Scan<void> {
    if (this.#scan === null) return;
    let left: number = limits.webScanFiles;
    for (const step of listMatches(view, this.#glob).steps(this.#scan.after)) {
      if (step !== null && step.item !== null && this.#rows.get(step.after) === undefined) {
        if (this.#rows.full) return this.#finishScan(true);
        this.#put(view, step.after);
      }
      if (step !== null && --left === 0) {
        this.#scan = { after: step.after };
        return;
      }
      yield 1;
    }
    this.#finishScan(false);
  }

  #finishScan(more: boolean): void {
    this.#scan = null;
    this.#more = more;
    this.#ended = true;
  }

  /**
   * Applies the recorded changes. This waits for the scan to finish, because only then is the range
   * of the rows known.
   */
  *#applyChanges(view: View): Scan<void> {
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
