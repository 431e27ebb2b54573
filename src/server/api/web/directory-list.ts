import { compareText, limits } from '../../../base/index.ts';
import { endOfSubtree, joinPath, type Path } from '../../../core/paths/index.ts';
import {
  bodyLength,
  listNames,
  type Scan,
  scanEach,
  scanStat,
  type View,
} from '../../../core/tree/index.ts';
import type { ListChanges, Listing, ListRow } from './messages.ts';
import { RowWindow } from './row-window.ts';

/**
 * The first names of a directory, kept up to date for all pages that have it open. A change is only
 * recorded when it happens. Each update then reads each changed name once.
 */
export class DirectoryList {
  readonly id: string;
  readonly path: Path;
  readonly #firstRows: RowWindow;
  /** The names that changed since the last update, each with its latest revision. */
  readonly #changeRevisionByName = new Map<string, number>();
  /** The revision of the latest change under each listed subdirectory, which outlasts a reload. */
  readonly #changeRevisionBySubdirectory = new Map<string, number>();
  /** The list needs a full read, because it is new or too many names changed. */
  #needsReload = true;
  /** A name after the last row changed, which affects only the count of remaining names. */
  #hasChangeBeyondRows = false;
  #entryCount = 0;
  /** During an update the rows are incomplete, so they cannot show whether a name is in range. */
  #isUpdating = false;

  constructor(id: string, path: Path, pages: number) {
    this.id = id;
    this.path = path;
    this.#firstRows = new RowWindow(pages * limits.webRows, compareText);
  }

  get isDirty(): boolean {
    return this.#needsReload || this.#hasChangeBeyondRows || this.#changeRevisionByName.size > 0;
  }

  /** Records a change at or under `name`. */
  recordChange(name: string, revision: number): void {
    if (this.#needsReload) return;
    if (!this.#isUpdating && this.#isBeyondLastRow(name)) {
      this.#hasChangeBeyondRows = true;
    } else if (this.#changeRevisionByName.size < limits.webChangedMax) {
      this.#changeRevisionByName.set(name, revision);
    } else {
      this.invalidate();
    }
  }

  /** Invalidates the list, so that the next update reads the whole directory. */
  invalidate(): void {
    this.#needsReload = true;
    this.#changeRevisionByName.clear();
  }

  /** Returns the message for the pages, or `null`. `view` is the latest state when the scan starts. */
  *update(view: View): Scan<ListChanges | Listing | null> {
    const before = this.#entryCount;
    const isFirst = this.#needsReload;
    const changed = [...this.#changeRevisionByName].filter(
      ([name]) => !this.#isBeyondLastRow(name),
    );
    this.#changeRevisionByName.clear();
    this.#hasChangeBeyondRows = false;
    this.#needsReload = false;
    this.#isUpdating = true;
    const stat = yield* scanStat(view, this.path, null);
    this.#entryCount = stat.kind === 'directory' ? stat.childCount : 0;
    if (isFirst) this.#firstRows.clear();
    for (const [name, revision] of changed) yield* this.#refreshRow(view, name, revision);
    this.#firstRows.trim();
    yield* this.#fillRows(view);
    this.#isUpdating = false;
    for (const name of this.#changeRevisionBySubdirectory.keys())
      if (this.#firstRows.get(name) === undefined) this.#changeRevisionBySubdirectory.delete(name);
    const changes = this.#firstRows.takeChanges(
      this.id,
      view.revision,
      this.#entryCountBeyondRows,
      before !== this.#entryCount,
    );
    return isFirst ? this.toListing(view.revision) : changes;
  }

  /** Returns the full listing as of the last update. */
  toListing(revision: number): Listing {
    return this.#firstRows.toListing(this.id, revision, this.#entryCountBeyondRows);
  }

  get #entryCountBeyondRows(): number {
    return Math.max(0, this.#entryCount - this.#firstRows.size);
  }

  #isBeyondLastRow(name: string): boolean {
    return this.#entryCountBeyondRows > 0 && !this.#firstRows.isAtOrBeforeLastRow(name);
  }

  *#refreshRow(view: View, name: string, revision: number): Scan<void> {
    this.#changeRevisionBySubdirectory.set(name, revision);
    if (!(yield* this.#putRow(view, name))) this.#firstRows.remove(name);
  }

  /** Adds the names after the last row, until the rows are full. */
  *#fillRows(view: View): Scan<void> {
    const count = Math.min(this.#firstRows.freeCapacity, this.#entryCountBeyondRows);
    if (count <= 0) return;
    const { lastName } = this.#firstRows;
    const after = lastName === null ? null : endOfSubtree(joinPath(this.path, lastName));
    const names: string[] = [];
    yield* scanEach(listNames(view, this.path), after, (name) => names.push(name) < count);
    for (const name of names) yield* this.#putRow(view, name);
  }

  *#putRow(view: View, name: string): Scan<boolean> {
    const row = yield* readRow(
      view,
      joinPath(this.path, name),
      name,
      this.#changeRevisionBySubdirectory.get(name) ?? 0,
    );
    if (row !== null) this.#firstRows.put(row);
    yield 1;
    return row !== null;
  }
}

function* readRow(view: View, path: Path, name: string, touched: number): Scan<ListRow | null> {
  const file = view.files.get(path);
  if (file !== undefined) {
    return { name, revision: file.changed, bytes: bodyLength(file), lease: file.lease };
  }
  const stat = yield* scanStat(view, path, null);
  return stat.kind === 'directory' ? { name, entries: stat.childCount, touched } : null;
}
