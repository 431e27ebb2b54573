// Restores a state of a cluster from the epoch that contains it.
import { ClusterError, limits } from '../../base/index.ts';
import { isArchived } from './archived.ts';
import { firstObject, iterateIncrements, listFullCopies, type StoredEpoch } from './catalogue.ts';
import { type DatedObject, isAheadOfStore } from './clock-steps.ts';
import {
  clusterNotFoundError,
  findEpoch,
  readFullCopyRevision,
  readTail,
  requireCluster,
  type StoredCluster,
} from './clusters.ts';
import { iterateIncrementsFrom } from './log-listing.ts';
import { checkReadable } from './marker.ts';
import {
  formatWallTime,
  type RestoreDeps,
  type RestoredState,
  type RestoreTarget,
  restore,
  TooEarlyError,
} from './restore.ts';
import { isCorrupt } from './seal.ts';
import { isAhead, readStoreTime } from './store-clock.ts';

/** A date that is further before the target comes from a clock that was weeks behind. */
const plausibleMsMax = 7 * 86_400_000;

/**
 * Finds a cluster as `findCluster` does and restores the requested state.
 *
 * @throws the errors of `checkReadable`, `findCluster` and `restore`; ERR_BAD_ARGUMENT if the store
 * has no data of the cluster.
 */
export async function restoreCluster(
  deps: RestoreDeps,
  name: string | null,
  wanted: RestoreTarget,
): Promise<{ readonly cluster: StoredCluster; readonly restored: RestoredState }> {
  await checkReadable(deps);
  const cluster = await requireCluster(deps, name);
  const epoch = await findEpoch(deps, cluster, wanted);
  if (epoch === null) throw await clusterNotFoundError(deps, name);
  const restored = await restoreFromEpoch(deps, cluster, epoch, wanted);
  if (wanted.kind !== 'time') return { cluster, restored };
  const earlier = { ...cluster, epochs: cluster.epochs.slice(0, cluster.epochs.indexOf(epoch)) };
  const next = cluster.epochs
    .slice(earlier.epochs.length + 1)
    .find(({ state }) => state === 'begun');
  try {
    let { clockWarning } = restored;
    if (restored.isEndOfEpoch && next !== undefined) {
      const later = await restoreFromMisdatedEpoch(deps, next, wanted, restored);
      if (later !== null) {
        await restored.values.close();
        return { cluster, restored: later };
      }
      clockWarning =
        (await warnIfInFuture(deps, next, wanted.wallMs)) ??
        (await warnIfCutShort(deps, epoch, next, restored)) ??
        clockWarning;
    }
    const isContradicted = async () =>
      (await hasEarlierDates(deps, epoch, restored.lastEntry.index, wanted.wallMs)) ||
      (next !== undefined && (await hasEarlierDates(deps, next, 0, wanted.wallMs)));
    if (clockWarning === null && (await isContradicted()))
      clockWarning = `a clock seems to have been wrong near this time, so revision ${restored.state.revision} may be from another time; check the revisions around it with --at REVISION`;
    const checked = await resolveOverlap(deps, earlier, wanted, { ...restored, clockWarning });
    return { cluster, restored: checked };
  } catch (error) {
    await restored.values.close();
    throw error;
  }
}

/** Lists an epoch's full copies after `index`, and then up to a page of its increments. */
async function listObjectsAfter(
  { store }: RestoreDeps,
  { claim }: StoredEpoch,
  index: number,
): Promise<DatedObject[]> {
  const fulls = await listFullCopies(store, claim.lineage);
  const objects: DatedObject[] = fulls.filter((full) => full.index > index);
  for await (const log of iterateIncrementsFrom(store, claim.lineage, index))
    if (log.lastIndex > index && objects.push(log) >= limits.storePageNames) break;
  return objects;
}

/** Returns true if a node's clock or the store's dates an entry after `index` before the target. */
async function hasEarlierDates(
  deps: RestoreDeps,
  epoch: StoredEpoch,
  index: number,
  targetMs: number,
): Promise<boolean> {
  return (await listObjectsAfter(deps, epoch, index))
    .map((object) => (isAheadOfStore(object) ? object.storedAtMs : object.wallMs))
    .some((ms) => isAhead(targetMs, ms) && ms > targetMs - plausibleMsMax);
}

/** Without a write after the clock's correction, nothing shows when such an epoch really started. */
async function warnIfInFuture(
  deps: RestoreDeps,
  next: StoredEpoch,
  targetMs: number,
): Promise<string | null> {
  const fulls = await listFullCopies(deps.store, next.claim.lineage);
  const startMs = Math.min(fulls[0]?.wallMs ?? 0, fulls[0]?.storedAtMs ?? 0);
  if (!isAhead(startMs, await readStoreTime(deps.store, targetMs))) return null;
  const revision = await readFullCopyRevision(deps, fulls, true);
  return `the next epoch started while the clock was ahead, possibly before this time; for its first state use --at ${revision}`;
}

/** An earlier epoch seems to end early after a rollback of the store, or once only its daily copies remain. */
async function warnIfCutShort(
  deps: RestoreDeps,
  epoch: StoredEpoch,
  next: StoredEpoch,
  { lastEntry, state, wallMs }: RestoredState,
): Promise<string | null> {
  const last = `revision ${state.revision} from ${formatWallTime(wallMs)}, which may lack later writes`;
  if (next.claim.index === 0)
    return `the store does not show where this epoch ended: using ${last}`;
  if (await firstObject(iterateIncrements(deps.store, epoch.claim.lineage))) return null;
  const endIndex = Math.max(next.claim.index, (await readTail(deps, epoch))?.lastIndex ?? 0);
  if (endIndex <= lastEntry.index) return null;
  return `only one state is kept for that day: using ${last}`;
}

/**
 * An epoch that started while the clock was ahead is dated after its own later objects. Returns its
 * state if it had in fact begun by the target, for which the previous epoch gave its last state.
 */
async function restoreFromMisdatedEpoch(
  deps: RestoreDeps,
  next: StoredEpoch,
  target: RestoreTarget,
  { wallMs: endMs }: RestoredState,
): Promise<RestoredState | null> {
  const times = (await listObjectsAfter(deps, next, 0)).map(({ wallMs }) => wallMs);
  if (!times.some((ms) => ms >= endMs && isAhead(times[0] as number, ms))) return null;
  const later = await restore(deps, next.claim.lineage, target, endMs);
  if (later.wallMs > endMs) return later;
  await later.values.close();
  return null;
}

/**
 * An epoch that started while the clock was behind repeats times of the `earlier` ones. For such a
 * time, this returns the state that is dated closer to it, with a warning.
 */
async function resolveOverlap(
  deps: RestoreDeps,
  earlier: StoredCluster,
  target: Extract<RestoreTarget, { readonly kind: 'time' }>,
  restored: RestoredState,
): Promise<RestoredState> {
  const epoch = await findEpoch(deps, earlier, target);
  if (epoch === null) return restored;
  const { lineage } = epoch.claim;
  // The clock may already have been behind at the earlier epoch's end.
  const times = [
    (await readTail(deps, epoch))?.lastWallMs ?? 0,
    (await firstObject(iterateIncrements(deps.store, lineage)))?.wallMs ?? 0,
    ...(await listFullCopies(deps.store, lineage)).map(({ wallMs }) => wallMs),
  ].filter((ms) => isAhead(ms, restored.wallMs));
  if (times.length === 0) return restored;
  // A time in the future shows that the earlier epoch had the wrong clock.
  const storeNowMs = await readStoreTime(deps.store, target.wallMs);
  if (times.every((ms) => isAhead(ms, storeNowMs))) return restored;
  const rival = await restore(deps, lineage, target).catch((error: unknown) => {
    const isPruned = error instanceof ClusterError && error.code === 'ERR_BAD_ARGUMENT';
    if (isPruned || isArchived(error) || isCorrupt(error)) return null;
    throw error;
  });
  const overlap = 'two epochs have that time, because a clock was wrong';
  if (rival === null)
    return { ...restored, clockWarning: `${overlap}; only the later one can be restored` };
  // After the earlier epoch's end, the later one may have started at any time.
  const isCloser = !rival.isEndOfEpoch && rival.wallMs > restored.wallMs;
  const [chosen, other] = isCloser ? [rival, restored] : [restored, rival];
  await other.values.close();
  if (rival.isEndOfEpoch && !isAhead(rival.wallMs, restored.wallMs)) return chosen;
  const clockWarning = `${overlap}; this is revision ${chosen.state.revision}, and --at ${other.state.revision} selects the other state`;
  return { ...chosen, clockWarning };
}

/** Only a state reveals its etcd revision, so that target may turn out to be in an earlier epoch. */
async function restoreFromEpoch(
  deps: RestoreDeps,
  cluster: StoredCluster,
  epoch: StoredEpoch,
  wanted: RestoreTarget,
): Promise<RestoredState> {
  try {
    return await restore(deps, epoch.claim.lineage, wanted);
  } catch (error) {
    if (wanted.kind !== 'etcdRevision' || !(error instanceof TooEarlyError)) throw error;
    const epochs = cluster.epochs.slice(0, cluster.epochs.indexOf(epoch));
    const earlier = await findEpoch(deps, { ...cluster, epochs }, wanted);
    if (earlier === null) throw error;
    return restoreFromEpoch(deps, cluster, earlier, wanted);
  }
}
