import { limits } from '../../../base/index.ts';
import { comparePaths, type Path, type PathFilter } from '../../../core/paths/index.ts';
import { bodyLength, type Scan, type View } from '../../../core/tree/index.ts';
import type { ListChanges, Listing, RemainingRows } from './messages.ts';
import { RowWindow } from './row-window.ts';

/**
 * The first files that match a filter, kept up to date. Finding them may require scanning every file,
 * so the scan runs in slices, each on the latest view. Changes during the scan are recorded and
 * applied when it finishes.
 */
export class FilterList {
  readonly id: string;
  readonly #filter: PathFilter;
  readonly #firstMatchRows: RowWindow;
  readonly #changedPaths = new Set<Path>();
  /** The position from which the scan resumes, or `null` if it has finished. */
  #scanPosition: { readonly after: Path | null } | null = null;
  /** The list needs a full scan, because it is new or was invalidated. */
  #needsReload = true;
  /** There may be more matches after the last row. */
  #mayHaveMoreMatches = false;
  /** The scan has finished, but the pages have not been notified yet. */
  #isScanEndUnreported = false;

  constructor(id: string, filter: PathFilter, pages: number) {
    this.id = id;
    this.#filter = filter;
    this.#firstMatchRows = new RowWindow(pages * limits.webRows, (a, b) =>
      comparePaths(a as Path, b as Path),
    );
  }

  get isDirty(): boolean {
    return (
      this.#needsReload ||
      this.#scanPosition !== null ||
      this.#isScanEndUnreported ||
      this.#changedPaths.size > 0
    );
  }

  recordChange(path: Path): void {
    if (this.#needsReload || !this.#filter.matches(path)) return;
    if (this.#changedPaths.size < limits.webChangedMax) this.#changedPaths.add(path);
    else this.invalidate();
  }

  invalidate(): void {
    this.#needsReload = true;
    this.#changedPaths.clear();
    this.#scanPosition = null;
  }

  /**
   * Returns the message for the pages, or `null` if nothing changed. Scans at most
   * `limits.webScanFiles` files.
   */
  *update(view: View): Scan<ListChanges | Listing | null> {
    if (this.#needsReload) {
      this.#needsReload = false;
      this.#firstMatchRows.clear();
      this.#mayHaveMoreMatches = false;
      this.#scanPosition = { after: null };
      yield* this.#scanSlice(view);
      yield* this.#applyChanges(view);
      this.#firstMatchRows.takeChanges(this.id, view.revision, this.#moreRowsStatus);
      this.#isScanEndUnreported = false;
      return this.toListing(view.revision);
    }
    yield* this.#scanSlice(view);
    yield* this.#applyChanges(view);
    const ended = this.#isScanEndUnreported;
    this.#isScanEndUnreported = false;
    return this.#firstMatchRows.takeChanges(this.id, view.revision, this.#moreRowsStatus, ended);
  }

  toListing(revision: number): Listing {
    return this.#firstMatchRows.toListing(this.id, revision, this.#moreRowsStatus);
  }

  get #moreRowsStatus(): RemainingRows {
    if (this.#scanPosition !== null) return 'looking';
    return this.#mayHaveMoreMatches ? 'many' : 0;
  }

  *#scanSlice(view: View): Scan<void> {
    if (this.#scanPosition === null) return;
    let left: number = limits.webScanFiles;
    for (const path of this.#filter.scanCandidates(view, this.#scanPosition.after)) {
      const isMatch = path !== null && this.#filter.matches(path) && view.files.has(path);
      if (isMatch && this.#firstMatchRows.get(path) === undefined) {
        if (this.#firstMatchRows.isFull) return this.#finishScan(true);
        this.#putRow(view, path);
      }
      if (path !== null && --left === 0) {
        this.#scanPosition = { after: path };
        return;
      }
      yield 1;
    }
    this.#finishScan(false);
  }

  #finishScan(more: boolean): void {
    this.#scanPosition = null;
    this.#mayHaveMoreMatches = more;
    this.#isScanEndUnreported = true;
  }

  /**
   * Applies the recorded changes. This waits for the scan to finish, because only then is the range
   * of the rows known.
   */
  *#applyChanges(view: View): Scan<void> {
    if (this.#scanPosition !== null) return;
    for (const path of this.#changedPaths) {
      if (this.#mayHaveMoreMatches && !this.#firstMatchRows.isAtOrBeforeLastRow(path)) continue;
      if (!this.#putRow(view, path)) this.#firstMatchRows.remove(path);
      yield 1;
    }
    this.#changedPaths.clear();
    if (this.#firstMatchRows.trim()) this.#mayHaveMoreMatches = true;
    // Rows were deleted, so scan for further matches.
    if (this.#mayHaveMoreMatches && !this.#firstMatchRows.isFull)
      this.#scanPosition = { after: this.#firstMatchRows.lastName as Path | null };
  }

  #putRow(view: View, path: Path): boolean {
    const file = view.files.get(path);
    if (file === undefined) return false;
    const { changed, lease } = file;
    this.#firstMatchRows.put({ name: path, revision: changed, bytes: bodyLength(file), lease });
    return true;
  }
}
