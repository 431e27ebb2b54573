import { type InternalErrors, limits } from '../../../base/index.ts';
import { isBelow, type Path, rootPath } from '../../../core/paths/index.ts';
import type { Scan, View } from '../../../core/tree/index.ts';
import { DirectoryList } from './directory-list.ts';
import { GlobList } from './glob-list.ts';
import type { ListName } from './messages.ts';
import { ServiceList } from './service-list.ts';
import { Services } from './services.ts';

export type List = DirectoryList | GlobList | ServiceList;

type Held = { readonly list: List; users: number };

/**
 * The lists that are open in any page. Pages that show the same list share one instance, so each
 * change to the tree is recorded once per list.
 */
export class Lists {
  /** Keyed by page count and list id. */
  readonly #held = new Map<string, Held>();
  readonly #byDirectory = new Map<Path, Set<DirectoryList>>();
  readonly #globs = new Set<GlobList>();
  /** `null` while no page shows services. */
  #services: Services | null = null;
  /** Changed files that have not been matched against the globs yet. */
  #changed = new Set<Path>();
  /** The number of open lists across all audiences. */
  readonly #open: { count: number };
  readonly #errors: InternalErrors;

  constructor(open: { count: number }, errors: InternalErrors) {
    this.#errors = errors;
    this.#open = open;
  }

  get all(): readonly List[] {
    return [...this.#held.values()].map(({ list }) => list);
  }

  /** Returns `null` if the limit on open lists across all pages is reached. */
  open(name: ListName, pages: number): List | null {
    const key = `${pages} ${name.id}`;
    const held = this.#held.get(key);
    if (held !== undefined) {
      held.users += 1;
      return held.list;
    }
    if (this.#open.count >= limits.webListsAllMax) return null;
    this.#open.count += 1;
    const list = this.#made(name, pages);
    this.#held.set(key, { list, users: 1 });
    return list;
  }

  close(name: ListName, pages: number): void {
    const key = `${pages} ${name.id}`;
    const held = this.#held.get(key);
    if (held === undefined) return;
    held.users -= 1;
    if (held.users > 0) return;
    this.#held.delete(key);
    this.#open.count -= 1;
    if (held.list instanceof GlobList) this.#globs.delete(held.list);
    else if (held.list instanceof DirectoryList) this.#drop(held.list);
    else if (!this.all.some((list) => list instanceof ServiceList)) this.#services = null;
  }

  note(path: Path, revision: number): void {
    // Iterate over the open directories rather than the ancestors, of which a path may have
    // thousands.
    for (const [directory, lists] of this.#byDirectory) {
      if (!isBelow(path, directory)) continue;
      const from = directory === rootPath ? 1 : directory.length + 1;
      const end = path.indexOf('/', from);
      const name = path.slice(from, end === -1 ? path.length : end);
      for (const list of lists) list.note(name, revision);
    }
    this.#services?.note(path, revision);
    if (this.#globs.size === 0) return;
    this.#changed.add(path);
    if (this.#changed.size > limits.webChangedMax) {
      this.#changed.clear();
      for (const list of this.#globs) list.forget();
    }
  }

  /**
   * Passes the recorded changes to the glob and service lists. This is expensive, so it runs before
   * an update rather than on every change.
   */
  *settle(view: View, nowMs: number): Scan<void> {
    const changed = this.#changed;
    this.#changed = new Set();
    if (this.#services !== null) yield* this.#services.settle(view, nowMs);
    for (const path of changed) {
      for (const list of this.#globs) {
        list.note(path);
        yield 1;
      }
    }
  }

  /** Invalidates all lists after changes were missed. */
  forget(): void {
    this.#services?.forget();
    for (const { list } of this.#held.values()) list.forget();
  }

  #made(name: ListName, pages: number): List {
    if (name.kind === 'glob') {
      const list = new GlobList(name.id, name.glob, pages);
      this.#globs.add(list);
      return list;
    }
    if (name.kind === 'services') {
      this.#services ??= new Services(this.#errors);
      return new ServiceList(name.id, name.service, pages, this.#services);
    }
    const list = new DirectoryList(name.id, name.path, pages);
    const beside = this.#byDirectory.get(name.path) ?? new Set();
    this.#byDirectory.set(name.path, beside.add(list));
    return list;
  }

  #drop(list: DirectoryList): void {
    const beside = this.#byDirectory.get(list.path);
    beside?.delete(list);
    if (beside?.size === 0) this.#byDirectory.delete(list.path);
  }
}
