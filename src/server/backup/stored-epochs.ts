// Finds the epochs of a cluster. Claims and outcomes are the oldest objects of an epoch, so a
// bucket's lifecycle rule deletes or archives them first. The missing information is then inferred
// from the epoch's data.
import { type ClusterId, type Lineage, noIndex } from '../../base/index.ts';
import { decodeEpochClaim, type EpochClaim } from '../../protocol/index.ts';
import { isArchived, unlessArchived } from './archived.ts';
import {
  type BackupStore,
  concurrentReadsMax,
  firstObject,
  listDataLineages,
  listFullCopies,
  readEpochState,
  readObject,
  type StoredEpoch,
} from './catalogue.ts';
import { readFullCopy } from './full-copy.ts';
import { claimName, epochsPrefix, logPrefix, parseEpochName } from './names.ts';
import { isCorrupt } from './seal.ts';

/** The contents of an epoch's claim and outcome. `claim` is `null` if it is missing or archived. */
type EpochRecord = {
  readonly epoch: number;
  readonly claim: EpochClaim | null;
  readonly state: StoredEpoch['state'] | 'archived';
  readonly storedAtMs: number | null;
};

/** Returns the epochs of a cluster in order. An epoch whose claim is gone has an empty cluster name and address. */
export async function listEpochs(
  backupStore: BackupStore,
  clusterId: ClusterId,
): Promise<StoredEpoch[]> {
  const withData = await listDataLineages(backupStore.store, clusterId);
  const epochs: StoredEpoch[] = [];
  let hasEarlierData = false;
  for (const record of await readEpochRecords(backupStore, clusterId, withData)) {
    const { epoch, claim } = record;
    const lineages = withData.filter(
      (found) => found.epoch === epoch && found.epochId === (claim?.lineage ?? found).epochId,
    );
    if (lineages.length === 0) {
      // An outcome that is old enough to be archived was decided long ago, and nothing is left to restore.
      const state = record.state === 'archived' ? 'given up' : record.state;
      const lineage = { clusterId, epoch, epochId: '' };
      epochs.push({
        claim: claim ?? lostClaim(lineage),
        state,
        storedAtMs: record.storedAtMs ?? 0,
      });
    }
    for (const lineage of lineages) {
      const found: StoredEpoch = await epochWithData(backupStore, record, lineage, hasEarlierData);
      hasEarlierData ||= found.state === 'begun';
      epochs.push(found);
    }
  }
  return epochs;
}

async function readEpochRecords(
  backupStore: BackupStore,
  clusterId: ClusterId,
  withData: readonly Lineage[],
): Promise<EpochRecord[]> {
  const stored = new Map<number, number | null>(withData.map(({ epoch }) => [epoch, null]));
  for await (const { name, storedAtMs } of backupStore.store.list(`${epochsPrefix(clusterId)}/`)) {
    const epoch = parseEpochName(name);
    if (epoch !== null) stored.set(epoch, storedAtMs);
  }
  const read = async ([epoch, storedMs]: readonly [
    number,
    number | null,
  ]): Promise<EpochRecord> => {
    const name = claimName(clusterId, epoch);
    const claim = await unlessArchived(readObject(backupStore, name, decodeEpochClaim));
    const state = await unlessArchived(readEpochState(backupStore, { clusterId, epoch }));
    return { epoch, claim: claim === 'archived' ? null : claim, state, storedAtMs: storedMs };
  };
  const all = [...stored].sort(([a], [b]) => a - b);
  const records: EpochRecord[] = [];
  // Read in batches, because there may be thousands of abandoned epochs.
  for (let i = 0; i < all.length; i += concurrentReadsMax) {
    records.push(...(await Promise.all(all.slice(i, i + concurrentReadsMax).map(read))));
  }
  return records;
}

/**
 * Creates a placeholder for a claim that no longer exists. Index and revision are 0, as in the
 * claim of a running cluster, because the epoch's data shows how far it got.
 */
const lostClaim = (lineage: Lineage): EpochClaim => ({
  clusterName: '',
  lineage,
  index: noIndex,
  revision: 0,
  address: '',
  isForced: true,
});

async function epochWithData(
  backupStore: BackupStore,
  record: EpochRecord,
  lineage: Lineage,
  hasEarlierData: boolean,
): Promise<StoredEpoch> {
  const claim = record.claim ?? lostClaim(lineage);
  const { state } = record;
  if (state === 'begun' || state === 'given up') {
    return { claim, state, storedAtMs: record.storedAtMs ?? 0 };
  }
  const log = await firstObject(backupStore.store.list(`${logPrefix(lineage)}/`));
  const [full, second] = await listFullCopies(backupStore.store, lineage);
  // An interrupted restore leaves one full copy, made from an earlier epoch. Anything else was stored by a running cluster.
  const hasRun =
    log !== null ||
    second !== undefined ||
    (full !== undefined &&
      (!hasEarlierData || (await mayBeRestoredCopy(backupStore, full.prefix))));
  const storedAtMs = record.storedAtMs ?? (full ?? log)?.storedAtMs ?? 0;
  return { claim, state: hasRun ? 'begun' : 'claimed', storedAtMs };
}

/**
 * Returns true if the full copy may have been written by a restore. An unreadable copy counts too,
 * so that a restore reports it instead of silently using an earlier epoch.
 */
async function mayBeRestoredCopy(backupStore: BackupStore, full: string): Promise<boolean> {
  try {
    return (await readFullCopy(backupStore, full)).isRestored;
  } catch (error) {
    if (isCorrupt(error) || isArchived(error)) return true;
    throw error;
  }
}
