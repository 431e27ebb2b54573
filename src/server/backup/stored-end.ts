// Finds the end of an epoch's stored log.
import { type Lineage, type LogIndex, noTerm } from '../../base/index.ts';
import { decodeIncrement } from '../../protocol/index.ts';
import {
  type BackupStore,
  firstObject,
  listFullCopies,
  listIncrements,
  readObject,
  type StoredFullCopy,
  type StoredIncrement,
} from './catalogue.ts';
import { type EntryIdentity, identifyEntryAt, noHash } from './entries.ts';
import { readFullCopy } from './full-copy.ts';
import { endName, logPrefix, parseIncrementName } from './names.ts';
import { corruptObjectError, isCorrupt } from './seal.ts';

export type StoredEnd = {
  /** The last stored entry. */
  readonly place: EntryIdentity;
  /**
   * The entry before the last. Reading a node's log from here returns the last entry for
   * comparison.
   */
  readonly before: EntryIdentity;
  readonly wallMs: number;
  /** The object that ends with the last entry, or `null` if nothing is stored. */
  readonly name: string | null;
};

const noEntry: EntryIdentity = { index: 0 as LogIndex, term: noTerm, hash: noHash };
const emptyEnd: StoredEnd = { place: noEntry, before: noEntry, wallMs: 0, name: null };

/** Returns the furthest-reaching increment among those that start at `from` or later. */
export async function findLatestIncrement(
  { store }: BackupStore,
  lineage: Lineage,
  from = 0,
): Promise<StoredIncrement | null> {
  let latest: StoredIncrement | null = null;
  for (const log of await listIncrements(store, lineage, from)) {
    if (latest === null || log.last > latest.last) latest = log;
  }
  return latest;
}

/**
 * Returns true if no increment goes beyond `index`. Lists all of them, because one that starts much
 * earlier may still end later.
 */
export const isStoredEnd = async (
  backupStore: BackupStore,
  lineage: Lineage,
  { index }: Pick<EntryIdentity, 'index'>,
): Promise<boolean> => ((await findLatestIncrement(backupStore, lineage))?.last ?? 0) <= index;

/**
 * Finds the last stored entry, ignoring entries after `through`. Damaged objects are ignored too,
 * so their entries are copied again. The search goes backwards from the estimate `near`, because
 * one day can have 100,000 objects.
 */
export async function readStoredEnd(
  backupStore: BackupStore,
  lineage: Lineage,
  near = 0,
  through = Number.POSITIVE_INFINITY,
): Promise<StoredEnd> {
  let logs: StoredIncrement[] = [];
  for (let back = 1000; logs.length === 0 && back < 10 * near; back *= 10) {
    logs = await listIncrements(backupStore.store, lineage, Math.max(0, near - back));
  }
  if (logs.length === 0) logs = await listIncrements(backupStore.store, lineage);
  const fulls = await listFullCopies(backupStore.store, lineage);
  // A log that starts neither at index 1 nor at a full copy cannot be restored.
  const first = await firstObject(backupStore.store.list(`${logPrefix(lineage)}/`));
  if (fulls.length === 0 && (first === null || parseIncrementName(first.name)?.first !== 1))
    return emptyEnd;
  const ends = [
    ...logs
      .filter(({ first }) => first <= through)
      .map((log) => ({ ...log, index: Math.min(log.last, through) })),
    ...fulls.filter(({ index }) => index <= through),
  ];
  for (const end of ends.sort((a, b) => b.index - a.index)) {
    try {
      return 'full' in end
        ? await readFullCopyEnd(backupStore, end)
        : await readIncrementEnd(backupStore, end);
    } catch (error) {
      if (!isCorrupt(error)) throw error;
    }
  }
  return emptyEnd;
}

async function readFullCopyEnd(
  backupStore: BackupStore,
  { full, wallMs }: StoredFullCopy,
): Promise<StoredEnd> {
  const { meta, entryHash } = await readFullCopy(backupStore, full);
  const place = { index: meta.index, term: meta.term, hash: entryHash };
  return { place, before: place, wallMs, name: endName(full) };
}

async function readIncrementEnd(
  backupStore: BackupStore,
  { name, index, wallMs }: StoredIncrement & { readonly index: number },
): Promise<StoredEnd> {
  const increment = await readObject(backupStore, name, decodeIncrement);
  const place = increment && identifyEntryAt(increment, index);
  const before = increment && identifyEntryAt(increment, index - 1);
  if (place === null || before === null)
    throw corruptObjectError(name, `it does not contain entry ${index}`);
  return { place, before, wallMs, name };
}
