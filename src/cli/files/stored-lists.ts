// Decides which directories an import replaces with a list. Numeric names may also be ids, as in
// /customers/1001, and an import without --prune must not delete those. A file does not record that an
// import wrote it, so this looks for evidence in the names, the ages and the history.
import type { FileContent } from '../../client/index.ts';
import type { DocumentContents } from '../formats/collector.ts';

export type ListHistory = {
  /** The id of the change that created a file at each revision. */
  readonly creatorByRevision: ReadonlyMap<number, string>;
  /** The changes that created files in each item, even if those are deleted now. */
  readonly idsByItemPath: ReadonlyMap<string, ReadonlySet<string>>;
};

/** A name in a directory for which the input has a list. */
type Item = {
  inputFileCount: number;
  storedFileCount: number;
  /** The stored files that the input has with the same value. */
  unchangedFileCount: number;
  /** The revision that created its oldest file. */
  created: number;
  /** The revision of its latest write. */
  changed: number;
};

type List = { readonly length: number; readonly items: ReadonlyMap<string, Item> };

const itemNumber = /^(?:0|[1-9][0-9]*)$/;

/** The existing contents of the directories for which the input has a list. */
export class StoredLists {
  readonly #input: DocumentContents;
  readonly #itemsByList = new Map<string, Map<string, Item>>();

  constructor(input: DocumentContents) {
    this.#input = input;
    for (const path of input.files.keys())
      for (const [list, name] of this.findItems(path)) this.#getItem(list, name).inputFileCount++;
  }

  /** Returns each list that contains `path` and the name in it, outermost first. */
  findItems(path: string): (readonly [list: string, name: string])[] {
    const { lengthByListPath } = this.#input;
    if (lengthByListPath.size === 0) return [];
    return Array.from(
      path.matchAll(/\/([^/]+)/g),
      ({ 1: name = '', index }) => [path.slice(0, index), name] as const,
    ).filter(([list]) => lengthByListPath.has(list));
  }

  /** Records an existing file, and returns the innermost list in which it has a numeric name. */
  add(path: string, { body, created, revision }: FileContent): string | null {
    const inputBody = this.#input.files.get(path);
    let innermost: string | null = null;
    for (const [list, name] of this.findItems(path)) {
      const item = this.#getItem(list, name);
      item.storedFileCount++;
      item.created = Math.min(item.created, created);
      item.changed = Math.max(item.changed, revision);
      if (inputBody !== undefined && Buffer.compare(inputBody, body) === 0)
        item.unchangedFileCount++;
      if (/^[0-9]+$/.test(name)) innermost = list;
    }
    return innermost;
  }

  /**
   * Returns true if the directory holds an earlier version of the input's list, so that its files
   * with `surplusPaths` may be deleted. Calls `readHistory` only if the files do not show that.
   */
  async isEarlierList(
    path: string,
    surplusPaths: readonly string[],
    readHistory: () => Promise<ListHistory>,
  ): Promise<boolean> {
    const items = this.#itemsByList.get(path) ?? new Map<string, Item>();
    if (![...items.keys()].every((name) => itemNumber.test(name))) return false;
    const list = { length: this.#input.lengthByListPath.get(path) ?? 0, items };
    const names = new Set(surplusPaths.map((file) => file.slice(path.length + 1).split('/', 1)[0]));
    const surplus = [...items].filter(([name]) => names.has(name));
    if (startsWithOldestItem(list, surplus) || repeatsOlderItem(list, surplus)) return true;
    // Ids with gaps may have been copied or restored by one command too.
    if (hasGapAfterEnd(list) && ![...items.values()].some(isRepeated)) return false;
    const [first] = [...items].find(([, item]) => item.inputFileCount > 0) ?? [];
    if (first === undefined) return false;
    const { creatorByRevision, idsByItemPath } = await readHistory();
    // A list is created from its first item on, whereas an import adds that item to ids later.
    const writersOfFirst = idsByItemPath.get(`${path}/${first}`);
    return surplus.every(
      ([name, { created }]) =>
        name === '0' || writersOfFirst?.has(creatorByRevision.get(created) ?? '') === true,
    );
  }

  #getItem(list: string, name: string): Item {
    const items = this.#itemsByList.get(list) ?? new Map<string, Item>();
    const item = items.get(name) ?? {
      inputFileCount: 0,
      storedFileCount: 0,
      unchangedFileCount: 0,
      created: Number.POSITIVE_INFINITY,
      changed: 0,
    };
    this.#itemsByList.set(list, items.set(name, item));
    return item;
  }
}

type NamedItems = readonly (readonly [string, Item])[];

const isRepeated = ({ inputFileCount, storedFileCount, unchangedFileCount }: Item): boolean =>
  inputFileCount === unchangedFileCount && storedFileCount === unchangedFileCount;

function hasGapAfterEnd({ items, length }: List): boolean {
  const later = [...items.keys()].map(Number).filter((number) => number >= length);
  return later.some((number) => number >= length + later.length);
}

/**
 * Returns true if only the input's empty items are missing from the names 0 to n, and item 0 is the
 * oldest. Otherwise, an import that added 0 to the ids 1 and 2 would delete those when it is repeated.
 */
function startsWithOldestItem(list: List, surplus: NamedItems): boolean {
  const stored = [...list.items].filter(([, item]) => item.storedFileCount > 0);
  const last = stored.reduce((max, [name]) => Math.max(max, Number(name)), 0);
  const created = list.items.get('0')?.created ?? Number.POSITIVE_INFINITY;
  return (
    !hasGapAfterEnd(list) &&
    [...list.items].every(([name, item]) => item.storedFileCount > 0 || Number(name) > last) &&
    surplus.every(([, item]) => item.created >= created)
  );
}

/** Returns true if the input repeats a whole item that was last written before the surplus ones. */
function repeatsOlderItem(list: List, surplus: NamedItems): boolean {
  const changed = [...list.items.values()]
    .filter(isRepeated)
    .reduce((min, item) => Math.min(min, item.changed), Number.POSITIVE_INFINITY);
  return (
    Number.isFinite(changed) &&
    !hasGapAfterEnd(list) &&
    surplus.every(([name, item]) => name === '0' || item.created > changed)
  );
}
