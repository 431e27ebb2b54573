import type { SnapshotSource } from '../../io/interfaces/index.ts';
import type { ValueFile, ValueFiles } from './files.ts';
import { isLocalSnapshot, listSections, readSection } from './portable.ts';

/** The damaged values of one file. */
export type DamagedValues = { readonly firstOffset: number; count: number };

/** For the search of a running node. */
type Scrubbing = {
  /** Is awaited after about each MiB. The search ends early if it returns false. */
  readonly pause: (readCount: number) => Promise<boolean>;
};

/** Verifies all values that a stored snapshot refers to. */
export async function findDamagedValues(
  source: SnapshotSource,
  files: ValueFiles,
  scrubbing: Scrubbing | null = null,
): Promise<Map<ValueFile, DamagedValues>> {
  const damaged = new Map<ValueFile, DamagedValues>();
  if (!(await isLocalSnapshot(source))) return damaged;
  for (const section of await listSections(source)) {
    const { references } = await readSection(source, section);
    // A running node may have replaced the snapshot and deleted some of its files.
    const reads = references
      .filter(({ fileNumber }) => scrubbing === null || files.has(fileNumber))
      .map((reference) => files.resolve(reference));
    const found = await files.read(reads);
    for (const [i, { file, offset }] of reads.entries()) {
      if (found[i] !== null) continue;
      const entry = damaged.get(file) ?? { firstOffset: offset, count: 0 };
      entry.count++;
      damaged.set(file, entry);
    }
    if ((await scrubbing?.pause(reads.length)) === false) break;
  }
  return damaged;
}
