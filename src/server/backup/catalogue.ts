// Lists and reads the contents of a backup store.
import { ClusterError, type ClusterId, type Lineage, parseClusterId } from '../../base/index.ts';
import type { ObjectStore, StoredObject } from '../../io/interfaces/index.ts';
import { decodeEpochOutcome, type EpochClaim } from '../../protocol/index.ts';
import type { BackupKey } from './key.ts';
import {
  epochsFolder,
  type FullName,
  fullFolder,
  type LogName,
  logFolder,
  logNamesFrom,
  namesAfterData,
  outcomeName,
  parseDataName,
  parseFullName,
  parseLogName,
} from './names.ts';
import { corrupt, unseal } from './seal.ts';

/** An object store together with the key that decrypts its objects. */
export type Vault = { readonly store: ObjectStore; readonly key: BackupKey | null };

export type LogObject = LogName & StoredObject;

/** A full copy. `storedMs` is when its last object was stored, by the store's clock. */
export type FullObject = FullName & {
  readonly full: string;
  readonly isWhole: boolean;
  readonly bytes: number;
  readonly storedMs: number;
  readonly names: readonly string[];
};

export type StoredEpoch = {
  readonly claim: EpochClaim;
  /** `claimed` means that it is not yet decided whether the epoch starts. */
  readonly state: 'claimed' | 'begun' | 'given up';
  readonly storedMs: number;
};

/** Reads, unseals and decodes the object `name`. Returns `null` if it does not exist. */
export async function readObject<T>(
  { store, key }: Vault,
  name: string,
  decode: (body: Uint8Array) => T,
): Promise<T | null> {
  const bytes = await store.read(name);
  if (bytes === null) return null;
  const body = unseal(name, bytes, key);
  try {
    return decode(body);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    throw corrupt(name, error.message);
  }
}

/** Returns the ids of all clusters that have written to the store. */
export const clustersIn = async (store: ObjectStore): Promise<ClusterId[]> =>
  (await store.folders()).flatMap((name) => parseClusterId(name) ?? []);

export async function firstOf(objects: AsyncIterable<StoredObject>): Promise<StoredObject | null> {
  for await (const object of objects) return object;
  return null;
}

/** Returns the epochs of a cluster that have a data prefix, in order. Lists one page for each. */
export async function dataLineagesOf(store: ObjectStore, cluster: ClusterId): Promise<Lineage[]> {
  const lineages: Lineage[] = [];
  for (let after = ''; ; ) {
    const object = await firstOf(store.list(`${cluster}/`, after));
    // Data prefixes start with a digit, so they sort before this one.
    if (object === null || object.name >= epochsFolder(cluster)) return lineages;
    const lineage = parseDataName(cluster, object.name);
    if (lineage !== null) lineages.push(lineage);
    after = lineage === null ? object.name : namesAfterData(lineage);
  }
}

/** Returns the clusters that have increments or full copies here, whatever became of their claims. */
export async function clustersWithData(store: ObjectStore): Promise<ClusterId[]> {
  const found: ClusterId[] = [];
  for (const cluster of await clustersIn(store)) {
    if ((await dataLineagesOf(store, cluster)).length > 0) found.push(cluster);
  }
  return found;
}

/** Maximum number of small objects to read concurrently. */
export const readTogetherMax = 64;

export async function stateOf(
  vault: Vault,
  { clusterId, epoch }: Pick<Lineage, 'clusterId' | 'epoch'>,
): Promise<StoredEpoch['state']> {
  const hasBegun = await readObject(vault, outcomeName(clusterId, epoch), decodeEpochOutcome);
  if (hasBegun === null) return 'claimed';
  return hasBegun ? 'begun' : 'given up';
}

/** Lists the increments that start at `from` or later, ordered by their first index. */
export async function logsOf(store: ObjectStore, lineage: Lineage, from = 0): Promise<LogObject[]> {
  const logs: LogObject[] = [];
  for await (const object of store.list(`${logFolder(lineage)}/`, logNamesFrom(lineage, from))) {
    const place = parseLogName(object.name);
    if (place !== null) logs.push({ ...object, ...place });
  }
  return logs;
}

/** Lists the complete full copies, in order. */
export async function fullsOf(store: ObjectStore, lineage: Lineage): Promise<FullObject[]> {
  return (await allFullsOf(store, lineage)).filter(({ isWhole }) => isWhole);
}

/** Lists all full copies, including incomplete ones. */
export async function allFullsOf(store: ObjectStore, lineage: Lineage): Promise<FullObject[]> {
  const fulls: FullObject[] = [];
  for await (const { name, bytes, storedMs } of store.list(`${fullFolder(lineage)}/`)) {
    const place = parseFullName(name);
    if (place === null) continue;
    // The end object, which completes a full copy, sorts after its chunks.
    const { isEnd: isWhole, ...about } = place;
    const before = fulls.at(-1)?.full === place.full ? fulls.pop() : undefined;
    fulls.push({
      ...about,
      isWhole,
      bytes: bytes + (before?.bytes ?? 0),
      storedMs: Math.max(storedMs, before?.storedMs ?? 0),
      names: [...(before?.names ?? []), name],
    });
  }
  return fulls;
}
