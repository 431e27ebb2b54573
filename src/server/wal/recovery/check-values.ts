// The part of `checkDataDir` that concerns value files.
import type { Entry } from '../../../core/raft/index.ts';
import type { Disk, SnapshotSource } from '../../../io/interfaces/index.ts';
import { findDamagedValues, readSnapshot, ValueFiles, Values } from '../../values/index.ts';
import { openExisting, withFile } from '../files.ts';
import { readLayout } from '../format/snapshot-format.ts';
import { createSnapshotSource } from '../snapshots.ts';
import { applyLog, listFilesRead, repairFromLog } from './apply-log.ts';
import type { Damage } from './corrupt.ts';

type Consequence = { readonly verdict: 'damaged' | 'unusable'; readonly means: string };

/** @param entries  the log after the snapshot. */
export async function checkValues(
  disk: Disk,
  snapshotPath: string,
  entries: readonly Entry[],
): Promise<(Damage & Consequence)[]> {
  return withFile(await openExisting(disk, snapshotPath, 'read'), async (file) => {
    const source = createSnapshotSource(file, snapshotPath, await readLayout(file, snapshotPath));
    const files = await ValueFiles.open(disk);
    try {
      const damaged = await findDamagedValues(source, files);
      if (damaged.size === 0) return [];
      const consequence = await predictStart(new Values(files), source, entries);
      return [...damaged].map(([{ path }, { count, firstOffset }]) => ({
        file: path,
        offset: firstOffset,
        expected: 'the values that the snapshot refers to',
        found: count === 1 ? 'a damaged or missing value' : `${count} damaged or missing values`,
        ...consequence,
      }));
    } finally {
      await files.close();
    }
  });
}

async function predictStart(
  values: Values,
  source: SnapshotSource,
  entries: readonly Entry[],
): Promise<Consequence> {
  const before = await readSnapshot(values, source);
  await repairFromLog(values, listFilesRead(before, entries), async (file, body) =>
    file.restoreBody(body),
  );
  const { state, lostReads } = await applyLog(values, before, entries);
  const [blocked] = lostReads;
  if (blocked === undefined) {
    return {
      verdict: 'damaged',
      means:
        'the node starts, and repairs them from the other members, its log or the backup; then run "doozer lost-keys" for any that have no copy',
    };
  }
  const isAlone = state.membership.addresses.size === 1;
  return {
    verdict: isAlone ? 'unusable' : 'damaged',
    means: `entry ${blocked.index} of the log needs the value of ${blocked.path}, so the node serves only if ${isAlone ? 'the backup' : 'another member or the backup'} can repair it; otherwise continue without that value: "doozerd new-epoch DIR"`,
  };
}
