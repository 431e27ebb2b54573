// Decides which directories an import replaces with a list. Numeric names may also be ids, as in
// /customers/1001, and an import without --prune must not delete those.

const itemNumber = /^(?:0|[1-9][0-9]*)$/;

/** The existing contents of the directories for which the input has a list. */
export class StoredLists {
  readonly #listPaths: ReadonlySet<string>;
  /** For each name in a list, the revision that created its oldest file. */
  readonly #itemsByList = new Map<string, Map<string, number>>();

  constructor(listPaths: ReadonlySet<string>) {
    this.#listPaths = listPaths;
  }

  /** Records an existing file, and returns the innermost list in which it has a numeric name. */
  add(path: string, created: number): string | null {
    if (this.#listPaths.size === 0) return null;
    let innermost: string | null = null;
    for (const { 1: name = '', index } of path.matchAll(/\/([^/]+)/g)) {
      const list = path.slice(0, index);
      if (!this.#listPaths.has(list)) continue;
      const items = this.#itemsByList.get(list) ?? new Map<string, number>();
      items.set(name, Math.min(created, items.get(name) ?? created));
      this.#itemsByList.set(list, items);
      if (/^[0-9]+$/.test(name)) innermost = list;
    }
    return innermost;
  }

  /**
   * Returns true if the names in the directory are exactly 0 to n, and none of the items with
   * `surplusPaths` is older than item 0. Otherwise, an import that added 0 to the ids 1 and 2 would
   * delete those when it is repeated.
   */
  isEarlierList(list: string, surplusPaths: readonly string[]): boolean {
    const items = this.#itemsByList.get(list) ?? new Map<string, number>();
    const createdAt = (name = ''): number => items.get(name) ?? 0;
    return (
      [...items.keys()].every((name) => itemNumber.test(name) && Number(name) < items.size) &&
      surplusPaths.every(
        (path) => createdAt(path.slice(list.length + 1).split('/', 1)[0]) >= createdAt('0'),
      )
    );
  }
}
