import { compareText, limits } from '../../../base/index.ts';
import { childOf, endOfSubtree, type Path } from '../../../core/paths/index.ts';
import { namesOf, type Scan, scanEach, scanStat, type View } from '../../../core/tree/index.ts';
import { Rows } from './list.ts';
import type { Changes, Listing, Row } from './messages.ts';

/**
 * The first names of one directory, kept up to date for all pages that have it open. A change costs it one note;
 * the tree is asked once a name and update.
 */
export class DirectoryList {
  readonly id: string;
  readonly path: Path;
  readonly #rows: Rows;
  /** Names that changed since the last update, and when last. */
  readonly #changed = new Map<string, number>();
  /** The newest change below a directory that stands here. */
  readonly #touched = new Map<string, number>();
  /** More changed than is worth noting, or nothing was read yet. */
  #unknown = true;
  /** Something changed beyond the last row: only how much there is more. */
  #moreChanged = false;
  #entries = 0;
  /** The rows are incomplete, so they do not tell whether a name belongs to them. */
  #isUpdating = false;

  constructor(id: string, path: Path, pages: number) {
    this.id = id;
    this.path = path;
    this.#rows = new Rows(pages * limits.webRows, compareText);
  }

  get dirty(): boolean {
    return this.#unknown || this.#moreChanged || this.#changed.size > 0;
  }

  /** Something at or below `name` changed. */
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

  /** What was known is not to be relied on: the next update reads the directory. */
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

  /** All of it, as it was at the last update. */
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
