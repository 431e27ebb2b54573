// The part of `checkDataDir` that concerns value files.
import type { Entry } from '../../../core/raft/index.ts';
import type { Disk } from '../../../io/interfaces/index.ts';
import { findDamagedValues } from '../../values/index.ts';
import type { AppliedLog } from './apply-log.ts';
import type { Damage } from './corrupt.ts';
import { previewLog, withSnapshot } from './preview.ts';

type Consequence = { readonly verdict: 'damaged' | 'unusable'; readonly means: string };

/** @param loadEntries  loads the log after the snapshot, which is needed only if a value is damaged. */
export function checkValues(
  disk: Disk,
  snapshotPath: string,
  loadEntries: () => Promise<readonly Entry[]>,
): Promise<(Damage & Consequence)[]> {
  return withSnapshot(disk, snapshotPath, async (source, files) => {
    const damaged = await findDamagedValues(source, files);
    if (damaged.size === 0) return [];
    const consequence = predictStart(await previewLog(source, files, await loadEntries()));
    return [...damaged].map(([{ path }, { count, firstOffset }]) => ({
      file: path,
      offset: firstOffset,
      expected: 'the values that the snapshot refers to',
      found: count === 1 ? 'a damaged or missing value' : `${count} damaged or missing values`,
      ...consequence,
    }));
  });
}

function predictStart({ state, lostReads }: AppliedLog): Consequence {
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
