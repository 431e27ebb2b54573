import type { SnapshotSource } from '../../io/interfaces/index.ts';
import { readByName } from './file-checks.ts';
import { matchesLocation, type ValueFile, type ValueFiles, type ValueRead } from './files.ts';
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
    const found = await (scrubbing === null ? files.read(reads) : readFromDirectory(files, reads));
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

/** Reads what a restart would read. Marks the files that were replaced while they were open. */
async function readFromDirectory(
  files: ValueFiles,
  reads: readonly ValueRead[],
): Promise<(Uint8Array | null)[]> {
  const bodies = await readByName(files.disk, reads);
  const found = reads.map((read, i) => {
    const body = bodies[i];
    return body !== undefined && matchesLocation(body, read) ? body : null;
  });
  const failed = reads.filter((_, i) => found[i] === null);
  const fromHandles = failed.length === 0 ? [] : await files.read(failed);
  for (const [i, { file }] of failed.entries()) file.isIncomplete ||= fromHandles[i] !== null;
  return found;
}
