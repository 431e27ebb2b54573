import { limits } from '../../../base/index.ts';
import { isBelow, type Path, rootPath } from '../../../core/paths/index.ts';
import type { Scan } from '../../../core/tree/index.ts';
import { DirectoryList } from './directory-list.ts';
import { GlobList } from './glob-list.ts';
import type { ListName } from './messages.ts';

export type LiveList = DirectoryList | GlobList;

type SharedList = { readonly list: LiveList; users: number };

/**
 * The lists that are open in any page. Pages that show the same list share one instance, so each
 * change to the tree is recorded once per list.
 */
export class OpenLists {
  /** Keyed by page count and list id. */
  readonly #shared = new Map<string, SharedList>();
  readonly #byDirectory = new Map<Path, Set<DirectoryList>>();
  readonly #globs = new Set<GlobList>();
  /** Changed files that have not been matched against the globs yet. */
  #changed = new Set<Path>();
  /** The number of open lists across all pages, whatever their permissions. */
  readonly #open: { count: number };

  constructor(open: { count: number }) {
    this.#open = open;
  }

  get all(): readonly LiveList[] {
    return [...this.#shared.values()].map(({ list }) => list);
  }

  /** Returns `null` if the limit on open lists across all pages is reached. */
  open(name: ListName, pages: number): LiveList | null {
    const key = `${pages} ${name.id}`;
    const shared = this.#shared.get(key);
    if (shared !== undefined) {
      shared.users += 1;
      return shared.list;
    }
    if (this.#open.count >= limits.webListsTotalMax) return null;
    this.#open.count += 1;
    const list = this.#createList(name, pages);
    this.#shared.set(key, { list, users: 1 });
    return list;
  }

  close(name: ListName, pages: number): void {
    const key = `${pages} ${name.id}`;
    const shared = this.#shared.get(key);
    if (shared === undefined) return;
    shared.users -= 1;
    if (shared.users > 0) return;
    this.#shared.delete(key);
    this.#open.count -= 1;
    if (shared.list instanceof GlobList) this.#globs.delete(shared.list);
    else this.#drop(shared.list);
  }

  recordChange(path: Path, revision: number): void {
    // Iterate over the open directories rather than the ancestors, of which a path may have
    // thousands.
    for (const [directory, lists] of this.#byDirectory) {
      if (!isBelow(path, directory)) continue;
      const from = directory === rootPath ? 1 : directory.length + 1;
      const end = path.indexOf('/', from);
      const name = path.slice(from, end === -1 ? path.length : end);
      for (const list of lists) list.recordChange(name, revision);
    }
    if (this.#globs.size === 0) return;
    this.#changed.add(path);
    if (this.#changed.size > limits.webChangedMax) {
      this.#changed.clear();
      for (const list of this.#globs) list.invalidate();
    }
  }

  /**
   * Passes the recorded changes to the glob lists. This is expensive, so it runs before
   * an update rather than on every change.
   */
  *applyChanges(): Scan<void> {
    const changed = this.#changed;
    this.#changed = new Set();
    for (const path of changed) {
      for (const list of this.#globs) {
        list.recordChange(path);
        yield 1;
      }
    }
  }

  /** Invalidates all lists after changes were missed. */
  invalidate(): void {
    for (const { list } of this.#shared.values()) list.invalidate();
  }

  #createList(name: ListName, pages: number): LiveList {
    if (name.kind === 'glob') {
      const list = new GlobList(name.id, name.glob, pages);
      this.#globs.add(list);
      return list;
    }
    const list = new DirectoryList(name.id, name.path, pages);
    const siblings = this.#byDirectory.get(name.path) ?? new Set();
    this.#byDirectory.set(name.path, siblings.add(list));
    return list;
  }

  #drop(list: DirectoryList): void {
    const siblings = this.#byDirectory.get(list.path);
    siblings?.delete(list);
    if (siblings?.size === 0) this.#byDirectory.delete(list.path);
  }
}
