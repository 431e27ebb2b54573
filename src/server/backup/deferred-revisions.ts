// The latest revisions of an idle cluster are its voters' `applied` files, whose upload is deferred.
// `doozer rev` prints such a revision, so a restore waits for that upload.
import { type Lineage, limits } from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import { type RestoreDeps, TooLateError } from './restore.ts';
import { type RestoreTarget, restoreCluster } from './restore-cluster.ts';
import { findLatestIncrement } from './stored-end.ts';

/** A long `--backup-every` can double the time for which an upload is deferred. */
const deferredMsMax = 2 * limits.backupCheckpointsMs;

/** As `restoreCluster`, but waits for a revision whose upload may be deferred. */
export async function restoreClusterWhenStored(
  deps: RestoreDeps,
  name: string | null,
  target: RestoreTarget,
): ReturnType<typeof restoreCluster> {
  try {
    return await restoreCluster(deps, name, target);
  } catch (error) {
    const mayBeDeferred =
      error instanceof TooLateError && error.missingRevisionCount <= limits.votersMax;
    if (!mayBeDeferred || !(await waitForUpload(deps, error.lineage, error.appliedIndex)))
      throw error;
    return restoreCluster(deps, name, target);
  }
}

/** Returns true once the store has an entry after `index`, or false when no upload can be pending. */
async function waitForUpload(deps: RestoreDeps, lineage: Lineage, index: number): Promise<boolean> {
  let latest = await findLatestIncrement(deps, lineage);
  if (latest === null) return false;
  const ageMs = (await deps.store.nowMs().catch(() => Infinity)) - latest.storedAtMs;
  let leftMs = deferredMsMax - Math.max(0, ageMs);
  for (; latest.lastIndex <= index && leftMs > 0; leftMs -= limits.backupCheckMs) {
    deps.onProgress?.(
      `waiting up to ${Math.ceil(leftMs / 1000)} s for the upload of that revision`,
    );
    await pause(deps.clock, limits.backupCheckMs);
    latest = (await findLatestIncrement(deps, lineage, latest.firstIndex)) ?? latest;
  }
  return latest.lastIndex > index;
}
