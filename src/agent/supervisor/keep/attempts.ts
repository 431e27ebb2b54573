// The record of the saves that a directory has attempted, in `.doozer/attempts`. It is written
// before a save becomes visible, so the store is ahead of it only if the directory is an older copy.
import { isRecord } from '../../../base/index.ts';
import type { SaveNumber } from '../../run-state/index.ts';
import { readLineFile, writeLineFile } from '../line-file.ts';
import { type DirectoryMark, metadataPath } from './metadata.ts';
import { countMax, parseSaveNumber } from './names.ts';
import { readSaveRecord } from './save-record.ts';

export type Attempts = {
  readonly store: string;
  /** The number of the latest attempt, for the directory's holder and for one that it is claiming. */
  readonly counts: Readonly<Record<number, number>>;
  /** True if the program was started although the store could not be asked for later saves. */
  readonly isUnchecked: boolean;
};

type Holder = Pick<DirectoryMark, 'holder' | 'store'>;

/** Returns the stored record, or `null` if there is none for this store. */
export function readStoredAttempts(root: string, store: string): Attempts | null {
  const stored = readLineFile(metadataPath(root, 'attempts'));
  const counts = stored?.['counts'];
  if (stored?.['store'] !== store || !isRecord(counts)) return null;
  return Object.values(counts).every(Number.isSafeInteger) ? (stored as Attempts) : null;
}

/** Returns a record that has a count for the mark's holder. */
export function readAttempts(root: string, { holder, store }: Holder): Attempts {
  const stored = readStoredAttempts(root, store);
  if (stored?.counts[holder] !== undefined) return stored;
  // Releases up to 0.6.0 recorded only completed saves, and not even those on a full disk.
  const name = readSaveRecord(root)?.name;
  const saved = name === undefined ? { holder, count: countMax } : parseSaveNumber(name);
  const count = saved.holder === holder ? saved.count : saved.holder < holder ? 0 : countMax;
  return { store, counts: { ...stored?.counts, [holder]: count }, isUnchecked: false };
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
