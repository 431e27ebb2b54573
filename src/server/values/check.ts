import type { SnapshotSource } from '../../io/interfaces/index.ts';
import type { ValueFile, ValueFiles } from './files.ts';
import { isLocalSnapshot, listSections, readSection } from './portable.ts';

/** The damaged values of one file. */
export type DamagedValues = { readonly firstOffset: number; count: number };

/**
 * Verifies all values that a stored snapshot refers to.
 *
 * @param pause  is awaited after about each MiB. The search ends early if it returns false.
 */
export async function findDamagedValues(
  source: SnapshotSource,
  files: ValueFiles,
  pause: () => Promise<boolean> = async () => true,
): Promise<Map<ValueFile, DamagedValues>> {
  const damaged = new Map<ValueFile, DamagedValues>();
  if (!(await isLocalSnapshot(source))) return damaged;
  for (const section of await listSections(source)) {
    const { reads } = await readSection(source, files, section);
    const found = await files.read(reads);
    for (const [i, { file, offset }] of reads.entries()) {
      if (found[i] !== null) continue;
      const entry = damaged.get(file) ?? { firstOffset: offset, count: 0 };
      entry.count++;
      damaged.set(file, entry);
    }
    if (!(await pause())) break;
  }
  return damaged;
}
