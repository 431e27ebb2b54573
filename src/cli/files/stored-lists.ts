// Decides which directories an import replaces with a list. Numeric names may also be ids, as in
// /customers/1001, and an import without --prune must not delete those. A file does not record that an
// import wrote it, so this looks for evidence in the names, the ages and the history.
import { type ChangeTag, isListImport } from '../../base/index.ts';
import type { FileContent } from '../../client/index.ts';
import type { DocumentContents } from '../formats/collector.ts';

/** The change or connection that created a file at each revision. */
export type Creators = ReadonlyMap<number, ChangeTag>;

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
   * with `surplusPaths` may be deleted. Calls `readCreators` only if the files do not show that.
   */
  async isEarlierList(
    path: string,
    surplusPaths: readonly string[],
    readCreators: () => Promise<Creators>,
  ): Promise<boolean> {
    const items = this.#itemsByList.get(path) ?? new Map<string, Item>();
    if (![...items.keys()].every((name) => itemNumber.test(name))) return false;
    const list = { length: this.#input.lengthByListPath.get(path) ?? 0, items };
    const names = new Set(surplusPaths.map((file) => file.slice(path.length + 1).split('/', 1)[0]));
    const surplus = [...items].filter(([name]) => names.has(name));
    if (startsWithOldestItem(list, surplus)) return true;
    const creators = await readCreators();
    const hasGap = hasGapAfterEnd(list);
    const kept = [...items].filter(([name]) => Number(name) < list.length);
    const creatorsOfKept = new Set(kept.map(([, { created }]) => creators.get(created)));
    const repeatedAtByWriter = findRepeatedWrites(list);
    return surplus.every(([, { created, writer }]) => {
      const creator = creators.get(created);
      if (creator === undefined)
        return !hasGap && created > (repeatedAtByWriter.get(writer) ?? Number.POSITIVE_INFINITY);
      // An input with lists may also have had an object of ids here.
      return isListImport(creator) && (!hasGap || creatorsOfKept.has(creator));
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
 * Returns true if only the input's empty items are missing from the names 0 to n, and item 0 is the
 * oldest. Otherwise, an import that added 0 to the ids 1 and 2 would delete those when it is repeated.
 */
function startsWithOldestItem(list: List, surplus: NamedItems): boolean {
  const created = list.items.get('0')?.created ?? Number.POSITIVE_INFINITY;
  const stored = [...list.items].filter(([, item]) => item.storedFileCount > 0);
  const last = stored.reduce((max, [name]) => Math.max(max, Number(name)), 0);
  return (
    !hasGapAfterEnd(list) &&
    [...list.items].every(([name, item]) => item.storedFileCount > 0 || Number(name) > last) &&
    surplus.every(([, item]) => item.created >= created)
  );
}

/**
 * Returns the first revision at which each writer wrote an item that the input repeats. Without a history,
 * later items of the same writer count as written by the same import.
 */
function findRepeatedWrites({ items }: List): Map<string, number> {
  const repeated = [...items.values()].filter(isRepeated).sort((a, b) => b.changed - a.changed);
  return new Map(repeated.map(({ changed, writer }) => [writer, changed]));
}
