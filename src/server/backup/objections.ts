// Objections to a restore. A running member objects to a claim on its cluster's next epoch. The
// store remembers the objection and the nodes that made the claim, so that they never try again:
// a later silence would not prove that the cluster has died.
import { decodeUtf8, type Lineage, type NodeId, noBytes, utf8 } from '../../base/index.ts';
import { unlessArchived } from './archived.ts';
import { type BackupStore, concurrentReadsMax, readObject, type StoredEpoch } from './catalogue.ts';
import { claimantsName, objectionName } from './names.ts';
import { seal } from './seal.ts';

/** Records the empty nodes on whose behalf the epoch is about to be claimed. */
export function recordClaimants(
  { store, key }: BackupStore,
  lineage: Lineage,
  nodes: readonly NodeId[],
): Promise<void> {
  const name = claimantsName(lineage);
  return store.create(name, seal(name, utf8(nodes.join('\n')), key));
}

/** Records that the claim to this epoch met a running cluster. */
export function recordObjection({ store, key }: BackupStore, lineage: Lineage): Promise<void> {
  const name = objectionName(lineage.clusterId, lineage.epoch);
  return store.create(name, seal(name, noBytes, key));
}

/**
 * Returns true if a member has objected to a claim in which any of `nodes` took part. Nodes without
 * a data directory get a new id at each start and pass `null`, which matches every objection from
 * the members of the latest epoch.
 */
export async function hasObjection(
  backupStore: BackupStore,
  epochs: readonly Pick<StoredEpoch, 'claim' | 'state'>[],
  nodes: readonly NodeId[] | null,
): Promise<boolean> {
  const from = nodes === null ? epochs.findLastIndex(({ state }) => state === 'begun') + 1 : 0;
  const failed = epochs
    .slice(from)
    .filter(({ state, claim }) => state !== 'begun' && !claim.isForced);
  const concerns = async ({ claim: { lineage } }: Pick<StoredEpoch, 'claim'>): Promise<boolean> => {
    const name = objectionName(lineage.clusterId, lineage.epoch);
    if ((await unlessArchived(backupStore.store.read(name))) === null) return false;
    if (nodes === null) return true;
    const claimants = await unlessArchived(
      readObject(backupStore, claimantsName(lineage), decodeUtf8),
    );
    if (claimants === 'archived') return true;
    return claimants !== null && nodes.some((id) => claimants.split('\n').includes(id));
  };
  // Earlier releases retried for ever, so a store may have thousands of abandoned claims.
  for (let i = 0; i < failed.length; i += concurrentReadsMax) {
    const results = await Promise.all(failed.slice(i, i + concurrentReadsMax).map(concerns));
    if (results.includes(true)) return true;
  }
  return false;
}
