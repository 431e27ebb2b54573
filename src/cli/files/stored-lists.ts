// Decides which directories an import replaces with a list. Numeric names may also be ids, as in
// /customers/1001, and an import without --prune must not delete those. A file does not record that an
// import wrote it, so this looks for evidence in the names, the ages and the history.
import type { WriteSource } from '../../base/index.ts';
import type { FileContent } from '../../client/index.ts';
import type { DocumentContents } from '../formats/collector.ts';
import { checkMemory } from './memory-check.ts';

export type ListHistory = {
  /** The change or connection that created a file at each revision. */
  readonly creators: ReadonlyMap<number, WriteSource>;
  /** For each list, the revisions between which item 0 had the file that it lost last. */
  readonly formerFirstFiles: ReadonlyMap<
    string,
    { readonly created: number; readonly deleted: number }
  >;
};

/** A name in a directory for which the input has a list. */
type Item = {
  inputFileCount: number;
  storedFileCount: number;
  /** The stored files that the input has with the same value. */
  unchangedFileCount: number;
  /** The revision that created its oldest file. */
  created: number;
  /** The client and the second of each file's latest write. */
  readonly writers: Set<string>;
};

type Items = ReadonlyMap<string, Item>;

/** Empty items store no file. Numbers with more gaps than this are ids. */
const emptyItemsMax = 16;

const isListImport = ({ purpose }: WriteSource): boolean => purpose?.isListImport === true;

const itemNumber = /^(?:0|[1-9][0-9]*)$/;

/**
 * Returns true if the input has a list, and `addedPaths` have no other number that a later import could take for
 * an item and delete, since the mark covers the whole import. `countNames` returns an upper bound on the names
 * that a directory has after the import.
 */
export async function canMarkAsListImport(
  { lengthByListPath }: DocumentContents,
  addedPaths: readonly string[],
  countNames: (directory: string) => Promise<number>,
): Promise<boolean> {
  if (lengthByListPath.size === 0) return false;
  const lowestIds = new Map<string, number>();
  for (const path of addedPaths) {
    for (const [directory, name] of splitPath(path)) {
      const id = Number(name);
      if (itemNumber.test(name) && id >= (lengthByListPath.get(directory) ?? 0))
        lowestIds.set(directory, Math.min(id, lowestIds.get(directory) ?? id));
    }
  }
  for (const [directory, id] of lowestIds)
    if (canBeItem(id, (await countNames(directory)) - 1)) return false;
  return true;
}

const canBeItem = (number: number, siblingCount: number): boolean =>
  number - siblingCount <= emptyItemsMax;

export const splitPath = (path: string): (readonly [directory: string, name: string])[] =>
  Array.from(path.matchAll(/\/([^/]+)/g), ({ 1: name = '', index }) => [
    path.slice(0, index),
    name,
  ]);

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
    return splitPath(path).filter(([list]) => lengthByListPath.has(list));
  }

  /** Records an existing file, and returns the innermost list in which it has a numeric name. */
  add(path: string, { body, by, created }: FileContent): string | null {
    const inputBody = this.#input.files.get(path);
    let innermost: string | null = null;
    for (const [list, name] of this.findItems(path)) {
      const item = this.#getItem(list, name);
      item.storedFileCount++;
      item.created = Math.min(item.created, created);
      item.writers.add(`${by?.name} ${by?.address} ${by?.time}`);
      if (inputBody !== undefined && Buffer.compare(inputBody, body) === 0)
        item.unchangedFileCount++;
      if (/^[0-9]+$/.test(name)) innermost = list;
    }
    return innermost;
  }

  /**
   * Returns those of the `surplus` files that belong to an earlier version of the input's list. Calls
   * `readHistory` only if the files do not show that.
   */
  async selectEarlierItems<File extends { readonly path: string }>(
    list: string,
    surplus: readonly File[],
    readHistory: () => Promise<ListHistory>,
  ): Promise<readonly File[]> {
    const items = this.#itemsByList.get(list) ?? new Map<string, Item>();
    const stored = new Map([...items].filter(([, item]) => item.storedFileCount > 0));
    const missingCount = countMissingNumbers(stored);
    if (missingCount > emptyItemsMax) return [];
    const getCreated = (name = ''): number => stored.get(name)?.created ?? 0;
    const getName = ({ path }: File): string => path.slice(list.length + 1).split('/', 1)[0] ?? '';
    const getItemCreated = (file: File): number => getCreated(getName(file));
    // Item 0 must be the oldest. Otherwise, an import that added 0 to the ids 1 and 2 would delete those
    // when it is repeated.
    if (missingCount === 0 && surplus.every((file) => getItemCreated(file) >= getCreated('0')))
      return surplus;
    const { creators, formerFirstFiles } = await readHistory();
    const former = missingCount === 0 ? formerFirstFiles.get(list) : undefined;
    const length = this.#input.lengthByListPath.get(list) ?? 0;
    const isTruncated = isTruncation(items, length);
    const oldestFirst = Array.from(stored.values(), ({ created }) => created).sort((a, b) => a - b);
    const olderCounts = new Map(oldestFirst.map((created, index) => [created, index]));
    const isEarlierItem = (file: File): boolean => {
      const created = getItemCreated(file);
      const creator = creators.get(created);
      if (creator !== undefined) {
        if (!isListImport(creator)) return false;
        // The mark does not cover a number that was too high for an item when it was created.
        if (canBeItem(Number(getName(file)), olderCounts.get(created) ?? 0)) return true;
      }
      return (
        isTruncated ||
        (former !== undefined && former.created < created && created < former.deleted)
      );
    };
    // If one number beyond the list may be an id, records may have overwritten the other items too.
    const mayHaveIds = surplus.some(
      (file) => Number(getName(file)) >= length && !isEarlierItem(file),
    );
    return mayHaveIds ? [] : surplus.filter(isEarlierItem);
  }

  #getItem(list: string, name: string): Item {
    checkMemory();
    const items = this.#itemsByList.get(list) ?? new Map<string, Item>();
    const item = items.get(name) ?? {
      inputFileCount: 0,
      storedFileCount: 0,
      unchangedFileCount: 0,
      created: Number.POSITIVE_INFINITY,
      writers: new Set<string>(),
    };
    this.#itemsByList.set(list, items.set(name, item));
    return item;
  }
}

/** Returns how many of the names 0 to n are missing, or infinity if another name exists. */
function countMissingNumbers(items: Items): number {
  const names = [...items.keys()];
  if (!names.every((name) => itemNumber.test(name))) return Number.POSITIVE_INFINITY;
  return names.reduce((max, name) => Math.max(max, Number(name) + 1), 0) - names.length;
}

/**
 * Returns true if one client wrote all items in order and in one second, and the input differs from them only in
 * ending earlier. That is the only sign of an import that outlasts the history.
 */
function isTruncation(items: Items, length: number): boolean {
  const kept = [...items].filter(([name]) => Number(name) < length).map(([, item]) => item);
  const isRepeated = ({ inputFileCount, storedFileCount, unchangedFileCount }: Item): boolean =>
    inputFileCount === unchangedFileCount && storedFileCount === unchangedFileCount;
  const end = length + items.size - kept.length;
  const lastKept = kept.reduce((max, { created }) => Math.max(max, created), 0);
  return (
    kept.length > 0 &&
    kept.every(isRepeated) &&
    [...items].every(
      ([name, { created }]) => Number(name) < length || (Number(name) < end && created > lastKept),
    ) &&
    new Set([...items.values()].flatMap(({ writers }) => [...writers])).size === 1
  );
}
