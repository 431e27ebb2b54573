// Finds the epochs of a cluster. Claims and outcomes are the oldest objects of an epoch, so a bucket's lifecycle rule
// deletes or archives them first. Whatever they no longer say is inferred from the data.
import { type ClusterId, type Lineage, noIndex } from '../../base/index.ts';
import { decodeEpochClaim, type EpochClaim } from '../../protocol/index.ts';
import { isArchived, unlessArchived } from './archived.ts';
import {
  dataLineagesOf,
  firstOf,
  fullsOf,
  readObject,
  readTogetherMax,
  type StoredEpoch,
  stateOf,
  type Vault,
} from './catalogue.ts';
import { readFullCopy } from './full-copy.ts';
import { claimName, epochsFolder, logFolder, parseEpochName } from './names.ts';
import { isCorrupt } from './seal.ts';

/** The contents of an epoch's claim and outcome. `claim` is `null` if it is missing or archived. */
type Recorded = {
  readonly epoch: number;
  readonly claim: EpochClaim | null;
  readonly state: StoredEpoch['state'] | 'archived';
  readonly storedMs: number | null;
};

/** Returns the epochs of a cluster in order. An epoch whose claim is gone has an empty cluster name and address. */
export async function epochsOf(vault: Vault, clusterId: ClusterId): Promise<StoredEpoch[]> {
  const withData = await dataLineagesOf(vault.store, clusterId);
  const epochs: StoredEpoch[] = [];
  let hasEarlierData = false;
  for (const record of await recordsOf(vault, clusterId, withData)) {
    const { epoch, claim } = record;
    const folders = withData.filter(
      (found) => found.epoch === epoch && found.epochId === (claim?.lineage ?? found).epochId,
    );
    if (folders.length === 0) {
      // An outcome that is old enough to be archived was decided long ago, and nothing is left to restore.
      const state = record.state === 'archived' ? 'given up' : record.state;
      const lineage = { clusterId, epoch, epochId: '' };
      epochs.push({ claim: claim ?? lostClaim(lineage), state, storedMs: record.storedMs ?? 0 });
    }
    for (const lineage of folders) {
      const found: StoredEpoch = await epochWithData(vault, record, lineage, hasEarlierData);
      hasEarlierData ||= found.state === 'begun';
      epochs.push(found);
    }
  }
  return epochs;
}

async function recordsOf(
  vault: Vault,
  clusterId: ClusterId,
  withData: readonly Lineage[],
): Promise<Recorded[]> {
  const stored = new Map<number, number | null>(withData.map(({ epoch }) => [epoch, null]));
  for await (const { name, storedMs } of vault.store.list(`${epochsFolder(clusterId)}/`)) {
    const epoch = parseEpochName(name);
    if (epoch !== null) stored.set(epoch, storedMs);
  }
  const read = async ([epoch, storedMs]: readonly [number, number | null]): Promise<Recorded> => {
    const name = claimName(clusterId, epoch);
    const claim = await unlessArchived(readObject(vault, name, decodeEpochClaim));
    const state = await unlessArchived(stateOf(vault, { clusterId, epoch }));
    return { epoch, claim: claim === 'archived' ? null : claim, state, storedMs };
  };
  const all = [...stored].sort(([a], [b]) => a - b);
  const records: Recorded[] = [];
  // Read in batches, because there may be thousands of abandoned epochs.
  for (let i = 0; i < all.length; i += readTogetherMax) {
    records.push(...(await Promise.all(all.slice(i, i + readTogetherMax).map(read))));
  }
  return records;
}

/** Index and revision are 0, as in the claim of a running cluster: the data shows how far the epoch got. */
const lostClaim = (lineage: Lineage): EpochClaim => ({
  clusterName: '',
  lineage,
  index: noIndex,
  revision: 0,
  address: '',
  isForced: true,
});

async function epochWithData(
  vault: Vault,
  record: Recorded,
  lineage: Lineage,
  hasEarlierData: boolean,
): Promise<StoredEpoch> {
  const claim = record.claim ?? lostClaim(lineage);
  const { state } = record;
  if (state === 'begun' || state === 'given up') {
    return { claim, state, storedMs: record.storedMs ?? 0 };
  }
  const log = await firstOf(vault.store.list(`${logFolder(lineage)}/`));
  const [full, second] = await fullsOf(vault.store, lineage);
  // An interrupted restore leaves one full copy, made from an earlier epoch. Anything else was stored by a running cluster.
  const hasRun =
    log !== null ||
    second !== undefined ||
    (full !== undefined && (!hasEarlierData || (await mayBeRestoredCopy(vault, full.full))));
  const storedMs = record.storedMs ?? (full ?? log)?.storedMs ?? 0;
  return { claim, state: hasRun ? 'begun' : 'claimed', storedMs };
}

/** An unreadable copy counts too, so that a restore reports it instead of silently using an earlier epoch. */
async function mayBeRestoredCopy(vault: Vault, full: string): Promise<boolean> {
  try {
    return (await readFullCopy(vault, full)).isRestored;
  } catch (error) {
    if (isCorrupt(error) || isArchived(error)) return true;
    throw error;
  }
}
