import { limits } from '../../../base/index.ts';
import { isBelow, type Path, rootPath } from '../../../core/paths/index.ts';
import type { Scan } from '../../../core/tree/index.ts';
import { estimates, type MemoryShare } from '../rpc/index.ts';
import { DirectoryList } from './directory-list.ts';
import { FilterList } from './filter-list.ts';
import type { ListName } from './messages.ts';

export type LiveList = DirectoryList | FilterList;

type SharedList = { readonly list: LiveList; subscriberCount: number };

/** The lists of all pages, whatever their permissions. */
export type ListTotals = { count: number; readonly memory: MemoryShare };

const estimateList = (pages: number): number => pages * limits.webRows * estimates.webRow;

/**
 * The lists that are open in any page. Pages that show the same list share one instance, so each
 * change to the tree is recorded once per list.
 */
export class OpenLists {
  /** Keyed by page count and list id. */
  readonly #sharedListByKey = new Map<string, SharedList>();
  readonly #listsByDirectory = new Map<Path, Set<DirectoryList>>();
  readonly #filterLists = new Set<FilterList>();
  /** Changed files that have not been matched against the filters yet. */
  #pathsAwaitingMatch = new Set<Path>();
  readonly #nodeWideTotals: ListTotals;

  constructor(totals: ListTotals) {
    this.#nodeWideTotals = totals;
  }

  get all(): readonly LiveList[] {
    return [...this.#sharedListByKey.values()].map(({ list }) => list);
  }

  /** Returns the list, or the reason why it cannot be opened. */
  open(name: ListName, pages: number): LiveList | string {
    const key = `${pages} ${name.id}`;
    const shared = this.#sharedListByKey.get(key);
    if (shared !== undefined) {
      shared.subscriberCount += 1;
      return shared.list;
    }
    if (this.#nodeWideTotals.count >= limits.webListsTotalMax)
      return `No more than ${limits.webListsTotalMax} directories can be open at once in all pages of this node`;
    if (!this.#nodeWideTotals.memory.tryReserve(estimateList(pages)))
      return 'This node has no memory for another list: close some directories, or use another node';
    this.#nodeWideTotals.count += 1;
    const list = this.#createList(name, pages);
    this.#sharedListByKey.set(key, { list, subscriberCount: 1 });
    return list;
  }

  close(name: ListName, pages: number): void {
    const key = `${pages} ${name.id}`;
    const shared = this.#sharedListByKey.get(key);
    if (shared === undefined) return;
    shared.subscriberCount -= 1;
    if (shared.subscriberCount > 0) return;
    this.#sharedListByKey.delete(key);
    this.#nodeWideTotals.count -= 1;
    this.#nodeWideTotals.memory.release(estimateList(pages));
    if (shared.list instanceof FilterList) this.#filterLists.delete(shared.list);
    else this.#removeDirectoryList(shared.list);
  }

  recordChange(path: Path, revision: number): void {
    // Iterate over the open directories rather than the ancestors, of which a path may have
    // thousands.
    for (const [directory, lists] of this.#listsByDirectory) {
      if (!isBelow(path, directory)) continue;
      const from = directory === rootPath ? 1 : directory.length + 1;
      const end = path.indexOf('/', from);
      const name = path.slice(from, end === -1 ? path.length : end);
      for (const list of lists) list.recordChange(name, revision);
    }
    if (this.#filterLists.size === 0) return;
    this.#pathsAwaitingMatch.add(path);
    if (this.#pathsAwaitingMatch.size > limits.webChangedMax) {
      this.#pathsAwaitingMatch.clear();
      for (const list of this.#filterLists) list.invalidate();
    }
  }

  /**
   * Passes the recorded changes to the filter lists. This is expensive, so it runs before
   * an update rather than on every change.
   */
  *forwardChangesToFilterLists(): Scan<void> {
    const changed = this.#pathsAwaitingMatch;
    this.#pathsAwaitingMatch = new Set();
    for (const path of changed) {
      for (const list of this.#filterLists) {
        list.recordChange(path);
        yield 1;
      }
    }
  }

  /** Invalidates all lists after changes were missed. */
  invalidate(): void {
    for (const { list } of this.#sharedListByKey.values()) list.invalidate();
  }

  #createList(name: ListName, pages: number): LiveList {
    if (name.kind === 'filter') {
      const list = new FilterList(name.id, name.filter, pages);
      this.#filterLists.add(list);
      return list;
    }
    const list = new DirectoryList(name.id, name.path, pages);
    const siblings = this.#listsByDirectory.get(name.path) ?? new Set();
    this.#listsByDirectory.set(name.path, siblings.add(list));
    return list;
  }

  #removeDirectoryList(list: DirectoryList): void {
    const siblings = this.#listsByDirectory.get(list.path);
    siblings?.delete(list);
    if (siblings?.size === 0) this.#listsByDirectory.delete(list.path);
  }
}
