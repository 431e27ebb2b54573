import { compareText, limits } from '../../../base/index.ts';
import { childOf, endOfSubtree, type Path } from '../../../core/paths/index.ts';
import { namesOf, type Scan, scanEach, scanStat, type View } from '../../../core/tree/index.ts';
import { Rows } from './list.ts';
import type { Changes, Listing, Row } from './messages.ts';

/**
 * The first names of a directory, kept up to date for all pages that have it open. A change is only
 * recorded when it happens. Each update then reads each changed name once.
 */
export class DirectoryList {
  readonly id: string;
  readonly path: Path;
  readonly #rows: Rows;
  /** The names that changed since the last update, each with its latest revision. */
  readonly #changed = new Map<string, number>();
  /** The revision of the latest change under each listed subdirectory. */
  readonly #touched = new Map<string, number>();
  /** The list needs a full read, because it is new or too many names changed. */
  #unknown = true;
  /** A name after the last row changed, which affects only the count of remaining names. */
  #moreChanged = false;
  #entries = 0;
  /** During an update the rows are incomplete, so they cannot show whether a name is in range. */
  #isUpdating = false;

  constructor(id: string, path: Path, pages: number) {
    this.id = id;
    this.path = path;
    this.#rows = new Rows(pages * limits.webRows, compareText);
  }

  get dirty(): boolean {
    return this.#unknown || this.#moreChanged || this.#changed.size > 0;
  }

  /** Records a change at or under `name`. */
  note(name: string, revision: number): void {
    if (this.#unknown) return;
    if (!this.#isUpdating && this.#isBeyond(name)) {
      this.#moreChanged = true;
    } else if (this.#changed.size < limits.webChangedMax) {
      this.#changed.set(name, revision);
    } else {
      this.forget();
    }
  }

  /** Invalidates the list, so that the next update reads the whole directory. */
  forget(): void {
    this.#unknown = true;
    this.#changed.clear();
  }

  /** Returns the message for the pages, or `null`. `view` is the latest state when the scan starts. */
  *update(view: View): Scan<Changes | Listing | null> {
    const before = this.#entries;
    const isFirst = this.#unknown;
    const changed = [...this.#changed].filter(([name]) => !this.#isBeyond(name));
    this.#changed.clear();
    this.#moreChanged = false;
    this.#unknown = false;
    this.#isUpdating = true;
    const found = yield* scanStat(view, this.path, null);
    this.#entries = found.kind === 'directory' ? found.count : 0;
    if (isFirst) this.#rows.clear();
    for (const [name, revision] of changed) yield* this.#look(view, name, revision);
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

  *#look(view: View, name: string, revision: number): Scan<void> {
    this.#touched.set(name, revision);
    if (!(yield* this.#put(view, name))) {
      this.#rows.remove(name);
      this.#touched.delete(name);
    }
  }

  /** Adds the names after the last row, until the rows are full. */
  *#fill(view: View): Scan<void> {
    const wanted = Math.min(this.#rows.room, this.#more);
    if (wanted <= 0) return;
    const { last } = this.#rows;
    const after = last === null ? null : endOfSubtree(childOf(this.path, last));
    const names: string[] = [];
    yield* scanEach(namesOf(view, this.path), after, (name) => names.push(name) < wanted);
    for (const name of names) yield* this.#put(view, name);
  }

  *#put(view: View, name: string): Scan<boolean> {
    const row = yield* rowOf(view, childOf(this.path, name), name, this.#touched.get(name) ?? 0);
    if (row !== null) this.#rows.put(row);
    yield 1;
    return row !== null;
  }
}

function* rowOf(view: View, path: Path, name: string, touched: number): Scan<Row | null> {
  const file = view.files.get(path);
  if (file !== undefined) {
    return { name, revision: file.changed, bytes: file.body.length, lease: file.lease };
  }
  const found = yield* scanStat(view, path, null);
  return found.kind === 'directory' ? { name, entries: found.count, touched } : null;
}
