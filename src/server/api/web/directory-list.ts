import { compareText, limits } from '../../../base/index.ts';
import { endOfSubtree, joinPath, type Path } from '../../../core/paths/index.ts';
import { listNames, type Scan, scanEach, scanStat, type View } from '../../../core/tree/index.ts';
import type { ListChanges, Listing, ListRow } from './messages.ts';
import { RowWindow } from './row-window.ts';

/**
 * The first names of a directory, kept up to date for all pages that have it open. A change is only
 * recorded when it happens. Each update then reads each changed name once.
 */
export class DirectoryList {
  readonly id: string;
  readonly path: Path;
  readonly #rows: RowWindow;
  /** The names that changed since the last update, each with its latest revision. */
  readonly #changed = new Map<string, number>();
  /** The revision of the latest change under each listed subdirectory. */
  readonly #touched = new Map<string, number>();
  /** The list needs a full read, because it is new or too many names changed. */
  #needsReload = true;
  /** A name after the last row changed, which affects only the count of remaining names. */
  #moreChanged = false;
  #entries = 0;
  /** During an update the rows are incomplete, so they cannot show whether a name is in range. */
  #isUpdating = false;

  constructor(id: string, path: Path, pages: number) {
    this.id = id;
    this.path = path;
    this.#rows = new RowWindow(pages * limits.webRows, compareText);
  }

  get dirty(): boolean {
    return this.#needsReload || this.#moreChanged || this.#changed.size > 0;
  }

  /** Records a change at or under `name`. */
  recordChange(name: string, revision: number): void {
    if (this.#needsReload) return;
    if (!this.#isUpdating && this.#isBeyond(name)) {
      this.#moreChanged = true;
    } else if (this.#changed.size < limits.webChangedMax) {
      this.#changed.set(name, revision);
    } else {
      this.invalidate();
    }
  }

  /** Invalidates the list, so that the next update reads the whole directory. */
  invalidate(): void {
    this.#needsReload = true;
    this.#changed.clear();
  }

  /** Returns the message for the pages, or `null`. `view` is the latest state when the scan starts. */
  *update(view: View): Scan<ListChanges | Listing | null> {
    const before = this.#entries;
    const isFirst = this.#needsReload;
    const changed = [...this.#changed].filter(([name]) => !this.#isBeyond(name));
    this.#changed.clear();
    this.#moreChanged = false;
    this.#needsReload = false;
    this.#isUpdating = true;
    const stat = yield* scanStat(view, this.path, null);
    this.#entries = stat.kind === 'directory' ? stat.count : 0;
    if (isFirst) this.#rows.clear();
    for (const [name, revision] of changed) yield* this.#refreshRow(view, name, revision);
    this.#rows.trim();
    yield* this.#fill(view);
    this.#isUpdating = false;
    const changes = this.#rows.changes(
      this.id,
      view.revision,
      this.#more,
      before !== this.#entries,
    );
    return isFirst ? this.listing(view.revision) : changes;
  }

  /** Returns the full listing as of the last update. */
  listing(revision: number): Listing {
    return this.#rows.listing(this.id, revision, this.#more);
  }

  get #more(): number {
    return Math.max(0, this.#entries - this.#rows.size);
  }

  #isBeyond(name: string): boolean {
    return this.#more > 0 && !this.#rows.isWithin(name);
  }

  *#refreshRow(view: View, name: string, revision: number): Scan<void> {
    this.#touched.set(name, revision);
    if (!(yield* this.#put(view, name))) {
      this.#rows.remove(name);
      this.#touched.delete(name);
    }
  }

  /** Adds the names after the last row, until the rows are full. */
  *#fill(view: View): Scan<void> {
    const count = Math.min(this.#rows.freeCapacity, this.#more);
    if (count <= 0) return;
    const { last } = this.#rows;
    const after = last === null ? null : endOfSubtree(joinPath(this.path, last));
    const names: string[] = [];
    yield* scanEach(listNames(view, this.path), after, (name) => names.push(name) < count);
    for (const name of names) yield* this.#put(view, name);
  }

  *#put(view: View, name: string): Scan<boolean> {
    const row = yield* readRow(view, joinPath(this.path, name), name, this.#touched.get(name) ?? 0);
    if (row !== null) this.#rows.put(row);
    yield 1;
    return row !== null;
  }
}

function* readRow(view: View, path: Path, name: string, touched: number): Scan<ListRow | null> {
  const file = view.files.get(path);
  if (file !== undefined) {
    return { name, revision: file.changed, bytes: file.body.length, lease: file.lease };
  }
  const stat = yield* scanStat(view, path, null);
  return stat.kind === 'directory' ? { name, entries: stat.count, touched } : null;
}
