import type { Disk } from '../../io/interfaces/index.ts';
import { openExisting, withFile } from './files.ts';
import { dataDirNames } from './format/layout.ts';
import { readSyncRing } from './format/segment-header.ts';
import { wasEverStarted } from './hard-state.ts';
import { isGap, listSegments } from './segments.ts';

/**
 * Returns true if a node has run in this directory although its identity file is missing. That file
 * is written last, so an interrupted first start leaves at most an empty segment and a state file
 * that records no boot. Only such leftovers may be cleared.
 */
export async function wasDataDirUsed(disk: Disk): Promise<boolean> {
  for (const directory of [dataDirNames.snapshots, dataDirNames.values])
    if ((await disk.list(directory)).length > 0) return true;
  for (const name of [dataDirNames.starts, dataDirNames.history])
    if (await disk.exists(name)) return true;
  const wasStarted = await wasEverStarted(disk);
  const [first, ...others] = await listSegments(disk);
  // The state file may be torn only until the first segment exists.
  if (first === undefined) return wasStarted === true;
  if (others.length > 0 || isGap(first) || first.header.segmentNumber !== 1) return true;
  if (wasStarted !== false) return true;
  const file = await openExisting(disk, first.path, 'read');
  return (await withFile(file, () => readSyncRing(file, first.checksumSeed))).length > 0;
}
