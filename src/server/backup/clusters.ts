import { ClusterError, epochText, limits } from '../../base/index.ts';
import { isArchived } from './archived.ts';
import {
  clustersIn,
  type FullObject,
  firstOf,
  fullsOf,
  logsOf,
  type StoredEpoch,
  type Vault,
} from './catalogue.ts';
import { readFullCopy } from './full-copy.ts';
import { checkReadable } from './marker.ts';
import { logFolder, parseLogName } from './names.ts';
import { type Restored, type RestoreParts, restore, textOfMs, type Wanted } from './restore.ts';
import { isCorrupt } from './seal.ts';
import { epochsOf } from './stored-epochs.ts';
import { nameInData } from './stored-name.ts';

export type StoredCluster = {
  /** Empty if its claims are gone and no readable data contains the name. */
  readonly clusterName: string;
  readonly clusterId: string;
  /** In order, including epochs that were claimed but never started. */
  readonly epochs: readonly StoredEpoch[];
};

/** The time range, last index and size of an epoch's stored data. */
export type Extent = {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly lastIndex: number;
  /** When the latest object was stored, by the store's clock. */
  readonly storedMs: number;
  readonly bytes: number;
};

/** Cluster names by id. A caller that polls passes the same map, because reading a name from the data is expensive. */
export type NameCache = Map<string, string>;

export async function storedClusters(
  vault: Vault,
  names: NameCache = new Map(),
): Promise<StoredCluster[]> {
  const clusters: StoredCluster[] = [];
  for (const clusterId of await clustersIn(vault.store)) {
    const epochs = await epochsOf(vault, clusterId);
    if (epochs.length === 0) continue;
    const claimed = epochs.findLast(({ claim }) => claim.clusterName !== '')?.claim.clusterName;
    const clusterName = claimed ?? (names.get(clusterId) || (await nameInData(vault, epochs)));
    names.set(clusterId, clusterName);
    clusters.push({ clusterName, clusterId, epochs });
  }
  return clusters;
}

/**
 * Finds a cluster by name or id. A `null` name selects the only cluster. Returns `null` if there is
 * no match.
 *
 * @throws ERR_BAD_ARGUMENT if several clusters match.
 */
export async function findCluster(
  vault: Vault,
  wanted: string | null,
  names?: NameCache,
): Promise<StoredCluster | null> {
  const all = await storedClusters(vault, names);
  const byId = all.find(({ clusterId }) => clusterId === wanted);
  const named = all.filter(({ clusterName }) => wanted === null || clusterName === wanted);
  if (byId !== undefined || named.length < 2) return byId ?? named[0] ?? null;
  const extents = await Promise.all(named.map((cluster) => newestExtent(vault, cluster)));
  // Ignore clusters that ended before anything was copied.
  const stored = named.flatMap((cluster, i) => {
    const extent = extents[i];
    return extent ? [{ ...cluster, lastMs: extent.lastMs }] : [];
  });
  if (stored.length < 2) return stored[0] ?? named[0] ?? null;
  const each = stored.map(
    ({ clusterId, clusterName, lastMs }) =>
      `${clusterId} (${clusterName}, until ${textOfMs(lastMs)})`,
  );
  const called = wanted === null ? '' : ` named "${wanted}"`;
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `${named.length} clusters${called} are in ${vault.store.name}; select one by its id with -c ID: ${each.join(', ')}`,
  );
}

/**
 * Verifies that a new cluster called `name` hides no backup. For callers that found nothing to restore.
 *
 * @throws ERR_BACKUP_CORRUPT if the store has data of a cluster with that name, or with an unreadable one.
 */
export async function checkNoData(vault: Vault, name: string, names?: NameCache): Promise<void> {
  for (const cluster of await storedClusters(vault, names)) {
    const { clusterId, clusterName } = cluster;
    if (clusterName !== name && clusterName !== '') continue;
    const extent = await newestExtent(vault, cluster);
    if (extent === null) continue;
    throw new ClusterError(
      'ERR_BACKUP_CORRUPT',
      `${vault.store.name} contains data of cluster ${clusterId} up to ${textOfMs(extent.lastMs)} that may belong to "${name}" but cannot be restored, because objects are missing, archived or unreadable; recover them, or delete the directory ${clusterId} from the store to create an empty cluster`,
    );
  }
}

async function newestExtent(vault: Vault, { epochs }: StoredCluster): Promise<Extent | null> {
  for (const epoch of epochs.toReversed()) {
    const extent = await extentOf(vault, epoch);
    if (extent !== null) return extent;
  }
  return null;
}

/**
 * Finds a cluster as `findCluster` does and restores the requested state.
 *
 * @throws the errors of `checkReadable`, `findCluster` and `restore`; ERR_BAD_ARGUMENT if the store
 * has no data of the cluster.
 */
export async function restoreCluster(
  parts: RestoreParts,
  name: string | null,
  wanted: Wanted,
): Promise<{ readonly cluster: StoredCluster; readonly restored: Restored }> {
  await checkReadable(parts);
  const cluster = await findCluster(parts, name);
  const epoch = cluster && (await epochWith(parts, cluster, wanted));
  if (cluster === null || epoch === null) throw await unknown(parts, name);
  return { cluster, restored: await restore(parts, epoch.claim.lineage, wanted) };
}

async function unknown(vault: Vault, name: string | null): Promise<ClusterError> {
  const others = (await storedClusters(vault)).map(
    ({ clusterName, clusterId }) =>
      `${clusterName || 'a cluster whose name is unreadable'} (${clusterId})`,
  );
  const { store } = vault;
  const what = name === null ? 'nothing' : `nothing for cluster "${name}"`;
  const there =
    others.length === 0
      ? `start the nodes with -backup ${store.name} to back up to it`
      : `it contains ${others.join(', ')}`;
  return new ClusterError('ERR_BAD_ARGUMENT', `${store.name} contains ${what}; ${there}`);
}

/**
 * Returns the started epoch that contains the restore target, or `null` if no started epoch has
 * data.
 */
export async function epochWith(
  vault: Vault,
  { epochs }: StoredCluster,
  wanted: Wanted,
): Promise<StoredEpoch | null> {
  const begun = epochs.filter(({ state }) => state === 'begun').toReversed();
  let earliest: StoredEpoch | null = null;
  for (const epoch of begun) {
    const firstMs = await firstMsOf(vault, epoch);
    // The epoch may have ended before it stored anything.
    if (firstMs === null) continue;
    earliest = epoch;
    if (wanted.kind === 'revision' && wanted.revision < (await firstRevisionOf(vault, epoch)))
      continue;
    if (wanted.kind !== 'time' || firstMs <= wanted.wallMs) return epoch;
  }
  // The target predates all data. The restore then reports the earliest available state.
  return earliest;
}

/**
 * Returns the time of an epoch's earliest data. Avoids a full listing, because a busy cluster has
 * tens of thousands of objects.
 */
async function firstMsOf({ store }: Vault, { claim }: StoredEpoch): Promise<number | null> {
  const log = await firstOf(store.list(`${logFolder(claim.lineage)}/`));
  const [full] = await fullsOf(store, claim.lineage);
  const times = [log && parseLogName(log.name), full].flatMap((place) => place?.wallMs ?? []);
  return times.length === 0 ? null : Math.min(...times);
}

async function firstRevisionOf(vault: Vault, { claim }: StoredEpoch): Promise<number> {
  // An epoch starts one jump beyond the highest revision in its claim.
  if (claim.revision > 0) return claim.revision + limits.epochJump;
  // The epoch was not started from this store, so its data begins with a full copy.
  return revisionOf(vault, await fullsOf(vault.store, claim.lineage), true);
}

/** Returns the revision of the first readable full copy, or 0 if there is none. */
export async function revisionOf(
  vault: Vault,
  fulls: readonly FullObject[],
  skipsArchived: boolean,
): Promise<number> {
  for (const { full } of fulls) {
    try {
      return (await readFullCopy(vault, full)).revision;
    } catch (error) {
      if (!isCorrupt(error) && !(skipsArchived && isArchived(error))) throw error;
    }
  }
  return 0;
}

export async function extentOf({ store }: Vault, { claim }: StoredEpoch): Promise<Extent | null> {
  const [logs, fulls] = await Promise.all([
    logsOf(store, claim.lineage),
    fullsOf(store, claim.lineage),
  ]);
  const ends = [...logs.map((log) => ({ ...log, index: log.last })), ...fulls];
  const [first] = ends;
  if (first === undefined) return null;
  // Use a loop, because a busy day has more objects than a call accepts as arguments.
  const extent = { firstMs: first.wallMs, lastMs: 0, lastIndex: 0, storedMs: 0, bytes: 0 };
  for (const { wallMs, index, storedMs, bytes } of ends) {
    extent.firstMs = Math.min(extent.firstMs, wallMs);
    extent.lastMs = Math.max(extent.lastMs, wallMs);
    extent.lastIndex = Math.max(extent.lastIndex, index);
    extent.storedMs = Math.max(extent.storedMs, storedMs);
    extent.bytes += bytes;
  }
  return extent;
}

/** Formats an epoch for display. */
export const epochName = ({ claim }: StoredEpoch): string => epochText(claim.lineage);
