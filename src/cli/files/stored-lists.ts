// Decides which directories an import replaces with a list. Numeric names may also be ids, as in
// /customers/1001, and an import without --prune must not delete those.

const itemNumber = /^(?:0|[1-9][0-9]*)$/;

/** The existing contents of the directories for which the input has a list. */
export class StoredLists {
  readonly #listPaths: ReadonlySet<string>;
  readonly #namesByList = new Map<string, Set<string>>();

  constructor(listPaths: ReadonlySet<string>) {
    this.#listPaths = listPaths;
  }

  /** Records an existing file, and returns the innermost list in which it has a numeric name. */
  add(path: string): string | null {
    if (this.#listPaths.size === 0) return null;
    let innermost: string | null = null;
    for (const { 1: name = '', index } of path.matchAll(/\/([^/]+)/g)) {
      const list = path.slice(0, index);
      if (!this.#listPaths.has(list)) continue;
      this.#namesByList.set(list, (this.#namesByList.get(list) ?? new Set<string>()).add(name));
      if (/^[0-9]+$/.test(name)) innermost = list;
    }
    return innermost;
  }

  /** Returns true if the names in the directory are exactly 0 to n. */
  isUnbrokenRun(list: string): boolean {
    const names = this.#namesByList.get(list) ?? new Set();
    return [...names].every((name) => itemNumber.test(name) && Number(name) < names.size);
  }
}
