// The record of the saves that a directory has attempted, in `.doozer/attempts`. It is written
// before a save becomes visible, so the store is ahead of it only if the directory is an older copy.
import { isRecord } from '../../../base/index.ts';
import type { ObjectStore } from '../../../io/interfaces/index.ts';
import type { SaveNumber } from '../../run-state/index.ts';
import { readLineFile, writeLineFile } from '../line-file.ts';
import { type DirectoryMark, metadataPath, removeMetadataAsync } from './metadata.ts';
import { countMax, parseSaveNumber, startedName } from './names.ts';
import { readSaveName } from './save-record.ts';
import { objectExists } from './verify.ts';

export type Attempts = {
  readonly store: string;
  /** The number of the latest attempt, for the directory's holder and for those that it has claimed. */
  readonly counts: Readonly<Record<number, number>>;
  /** True if the program has run although the store could not be asked for later saves, or had one. */
  readonly isUnchecked: boolean;
};

type Holder = Pick<DirectoryMark, 'holder' | 'store'> & Partial<Pick<DirectoryMark, 'state'>>;

/** Returns the stored record, or `null` if there is none for this store. */
export function readStoredAttempts(root: string, store: string): Attempts | null {
  const stored = readLineFile(metadataPath(root, 'attempts'));
  const counts = stored?.['counts'];
  if (stored?.['store'] !== store || !isRecord(counts)) return null;
  return Object.values(counts).every(Number.isSafeInteger) ? (stored as Attempts) : null;
}

export const noAttempts = (store: string): Attempts => ({ store, counts: {}, isUnchecked: false });

/** Returns a record that has a count for the mark's holder. */
export function readAttempts(root: string, { holder, state, store }: Holder): Attempts {
  const stored = readStoredAttempts(root, store);
  const attempted = stored?.counts[holder];
  // Releases up to 0.6.0 record only completed saves, and not even those on a full disk.
  const name = readSaveName(root);
  const saved = name === null ? null : parseSaveNumber(name);
  let count = attempted ?? (saved === null || saved.holder > holder ? countMax : 0);
  // A load records its save before it replaces the contents that were left.
  if (saved?.holder === holder && state !== 'left') count = Math.max(count, saved.count);
  const isUnchecked = attempted !== undefined && stored?.isUnchecked === true;
  return { store, counts: { ...stored?.counts, [holder]: count }, isUnchecked };
}

/** Removes the records of saves, so that the directory counts as current. Returns false on failure. */
export async function forgetAttempts(root: string): Promise<boolean> {
  try {
    for (const file of ['saved', 'attempts']) await removeMetadataAsync(root, file);
    return true;
  } catch {
    return false;
  }
}

/** Returns false on failure, which must not prevent a save. */
export const writeAttempts = (root: string, attempts: Attempts): Promise<boolean> =>
  writeLineFile(metadataPath(root, 'attempts'), attempts).then(
    () => true,
    () => false,
  );

/** Returns the latest attempt under a holder up to `holderMax`. */
export function latestAttempt({ counts }: Attempts, holderMax = countMax): SaveNumber {
  const holders = Object.keys(counts).map(Number);
  const holder = Math.max(0, ...holders.filter((one) => one <= holderMax));
  return { holder, count: counts[holder] ?? 0 };
}

/** Adopts a claimed holder number that the store shows as started, although the mark does not. */
export async function catchUp<Mark extends Holder>(
  store: ObjectStore,
  mark: Mark,
  { counts }: Attempts,
): Promise<Mark> {
  const claimed = Object.keys(counts).map(Number);
  for (const holder of claimed.filter((one) => one > mark.holder).sort((a, b) => b - a)) {
    if (await objectExists(store, startedName(holder))) return { ...mark, holder };
  }
  return mark;
}
