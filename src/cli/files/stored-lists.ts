// Decides which directories an import replaces with a list. Numeric names may also be ids, as in
// /customers/1001, and an import without --prune must not delete those. A file does not record that an
// import wrote it, so this looks for evidence in the names, the ages and the history.
import type { ChangeTag } from '../../base/index.ts';
import type { FileContent } from '../../client/index.ts';
import type { DocumentContents } from '../formats/collector.ts';

export type DeletedFile = { readonly created: number; readonly deleted: number };

export type ListHistory = {
  /** The change or connection that created a file at each revision. */
  readonly creatorByRevision: ReadonlyMap<number, ChangeTag>;
  /** The changes that created files in each item, even if those are deleted now. */
  readonly idsByItemPath: ReadonlyMap<string, ReadonlySet<ChangeTag>>;
  /** The files that were deleted from item 0 of each list. */
  readonly deletedFilesByList: ReadonlyMap<string, readonly DeletedFile[]>;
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
  /** The address and the second of that write. */
  writer: string;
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
  add(path: string, { body, by, created, revision }: FileContent): string | null {
    const inputBody = this.#input.files.get(path);
    let innermost: string | null = null;
    for (const [list, name] of this.findItems(path)) {
      const item = this.#getItem(list, name);
      item.storedFileCount++;
      item.created = Math.min(item.created, created);
      if (revision > item.changed) item.writer = `${by?.address} ${by?.time}`;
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
    if (startsWithOldestItem(list, surplus, items.get('0')?.created)) return true;
    // Ids with gaps may have been copied or restored by one command too.
    if (hasGapAfterEnd(list) && ![...items.values()].some(isRepeated)) return false;
    const [first] = [...items].find(([, item]) => item.inputFileCount > 0) ?? [];
    if (first === undefined) return false;
    const { creatorByRevision, deletedFilesByList, idsByItemPath } = await readHistory();
    const created = findFormerCreation(deletedFilesByList.get(path) ?? [], surplus);
    if (startsWithOldestItem(list, surplus, created)) return true;
    // A list is created from its first item on, whereas an import adds that item to ids later.
    const writersOfFirst = idsByItemPath.get(`${path}/${first}`);
    const repeatedAtByWriter = hasGapAfterEnd(list)
      ? new Map<string, number>()
      : findRepeatedWrites(list);
    return surplus.every(([name, item]) => {
      if (name === '0') return true;
      const creator = creatorByRevision.get(item.created);
      if (creator !== undefined) return writersOfFirst?.has(creator) === true;
      return item.created > (repeatedAtByWriter.get(item.writer) ?? Number.POSITIVE_INFINITY);
    });
  }

  #getItem(list: string, name: string): Item {
    const items = this.#itemsByList.get(list) ?? new Map<string, Item>();
    const item = items.get(name) ?? {
      inputFileCount: 0,
      storedFileCount: 0,
      unchangedFileCount: 0,
      created: Number.POSITIVE_INFINITY,
      changed: 0,
      writer: '',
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
 * Returns true if only the input's empty items are missing from the names 0 to n, and item 0, which
 * dates from revision `created`, is the oldest. Otherwise, an import that added 0 to the ids 1 and 2 would
 * delete those when it is repeated.
 */
function startsWithOldestItem(
  list: List,
  surplus: NamedItems,
  created = Number.POSITIVE_INFINITY,
): boolean {
  const stored = [...list.items].filter(([, item]) => item.storedFileCount > 0);
  const last = stored.reduce((max, [name]) => Math.max(max, Number(name)), 0);
  return (
    !hasGapAfterEnd(list) &&
    [...list.items].every(([name, item]) => item.storedFileCount > 0 || Number(name) > last) &&
    surplus.every(([, item]) => item.created >= created)
  );
}

/** Returns the revision that created the oldest file that was deleted after the surplus items existed. */
function findFormerCreation(files: readonly DeletedFile[], surplus: NamedItems): number {
  const latest = surplus.reduce(
    (max, [name, { created }]) => (name === '0' ? max : Math.max(max, created)),
    0,
  );
  return files
    .filter(({ deleted }) => deleted > latest)
    .reduce((min, { created }) => Math.min(min, created), Number.POSITIVE_INFINITY);
}

/**
 * Returns the first revision at which each writer wrote an item that the input repeats. Without a history,
 * later items of the same writer count as written by the same import.
 */
function findRepeatedWrites({ items }: List): Map<string, number> {
  const repeated = [...items.values()].filter(isRepeated).sort((a, b) => b.changed - a.changed);
  return new Map(repeated.map(({ changed, writer }) => [writer, changed]));
}
