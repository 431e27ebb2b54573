import type { Lineage } from '../../../base/index.ts';
import { decodeEntry, findRaisedVersion } from '../../../protocol/index.ts';
import { unlessArchived } from '../archived.ts';
import { type BackupStore, listIncrements } from '../catalogue.ts';
import { readIntactIncrement } from '../merge.ts';
import type { VersionPoint } from './fences.ts';

/** How far the search goes back. Voters agree on a digest every second, so few increments lack one. */
const [entriesMax, incrementsMax] = [1000, 8];

/**
 * Returns what the last increments up to `endIndex` reveal of the cluster's behaviour version. A
 * node that has just started has no digests yet, and may write nothing more after its first entries.
 */
export async function readStoredVersions(
  backupStore: BackupStore,
  lineage: Lineage,
  endIndex: number,
): Promise<VersionPoint[]> {
  if (endIndex === 0) return [];
  const from = Math.max(0, endIndex - entriesMax);
  const logs = await listIncrements(backupStore.store, lineage, from);
  for (const log of logs.slice(-incrementsMax).toReversed()) {
    const increment = await unlessArchived(readIntactIncrement(backupStore, log));
    if (increment === null || increment === 'archived') continue;
    const points: VersionPoint[] = [...increment.digests];
    for (const entry of increment.entries.map(decodeEntry)) {
      const version = findRaisedVersion(entry);
      if (version !== null) points.push({ index: entry.index, version });
    }
    if (points.length > 0) return points;
  }
  return [];
}
