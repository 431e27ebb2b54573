// Checks that an etcd snapshot fits into a cluster, before anything is written.
import { formatByteSize, limits, quote } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { etcdKeyToPath } from '../../../core/paths/index.ts';
import {
  compactKeysVersion,
  Directories,
  etcdKeyUsage,
  importedRevisionMax,
  largePartBytes,
  overheadBytes,
  unknownEtcdValue,
} from '../../../core/tree/index.ts';
import {
  type KeyValue,
  SnapshotFileError,
  type SnapshotSummary,
  type SplitSnapshot,
} from '../../../protocol/etcd/index.ts';
import { ImportRejected } from './import-commands.ts';

type ImportSize = {
  readonly totalBytes: number;
  readonly largeValueBytes: number;
  /** The keys that a node with the default request limit could not write again. */
  readonly oversizedKeyCount: number;
};

const listedProblemsMax = 10;
const quotedKeyBytesMax = 200;

export const describeKey = (key: string): string =>
  quote(Buffer.from(key.slice(0, quotedKeyBytesMax), 'latin1')) +
  (key.length > quotedKeyBytesMax ? '...' : '');

/**
 * Checks a snapshot against the limits of a cluster, and estimates the memory that it needs there.
 *
 * @throws SnapshotFileError with the keys and leases that exceed a limit.
 */
export function checkLimits(
  snapshot: SnapshotSummary,
  onProgress: (keyCount: number) => void = () => {},
): ImportSize {
  const problems: string[] = [];
  let problemCount = 0;
  const check = (value: number, max: number, describe: () => string): void => {
    if (value > max && ++problemCount <= listedProblemsMax)
      problems.push(`${describe()} is ${value}, but the limit is ${max}`);
  };
  let directories = Directories.empty();
  let [largeValueBytes, oversizedKeyCount] = [0, 0];
  let keyBytes = 0;
  let fileBytes = snapshot.leases.length * (overheadBytes.lease + overheadBytes.etcdLease);
  let count = 0;
  for (const { key, valueLength, version, lease } of snapshot.liveKeys) {
    const path = etcdKeyToPath(key);
    const bytes = key.length + valueLength;
    check(path.length, limits.pathBytesMax, () => `the path length of ${describeKey(key)}`);
    check(bytes, limits.etcdRequestBytesCeiling, () => `the size of ${describeKey(key)}`);
    check(version, importedRevisionMax, () => `the version of ${describeKey(key)}`);
    if (bytes > limits.etcdRequestBytesMax) oversizedKeyCount++;
    if (lease !== 0n) fileBytes += overheadBytes.leasedFile;
    fileBytes += overheadBytes.file + path.length + valueLength;
    keyBytes += etcdKeyUsage(compactKeysVersion, key);
    largeValueBytes += largePartBytes(valueLength);
    directories = directories.withFile(path);
    onProgress(++count);
  }
  check(snapshot.revision, importedRevisionMax, () => 'the revision');
  for (const { id, ttl } of snapshot.leases) {
    const name = `lease ${id.toString(16).padStart(16, '0')}`;
    check(ttl, limits.etcdLeaseSecondsMax, () => `the TTL of ${name}`);
  }
  if (problemCount > problems.length) problems.push(`and ${problemCount - problems.length} more`);
  if (problemCount > 0) {
    const advice = 'it exceeds limits; change the following in etcd and take another snapshot';
    throw new SnapshotFileError([advice, ...problems].join('\n  '));
  }
  fileBytes += directories.usageBytes - Directories.empty().usageBytes;
  return {
    totalBytes: fileBytes + keyBytes,
    largeValueBytes,
    oversizedKeyCount,
  };
}

/** The snapshot does not fit into a quota, at least until data is deleted or the quota is raised. */
export class QuotaTooSmall extends ImportRejected {}

/** The files that remain once an import has deleted the earlier keys. */
export type KeptFiles = { readonly bytes: number; readonly valueBytes: number };

/**
 * @param kept  counts instead of the cluster's current usage.
 * @throws QuotaTooSmall
 */
export async function checkCluster(
  client: Client,
  size: ImportSize,
  kept: KeptFiles | null = null,
): Promise<void> {
  const { disk, memory, replica } = await client.admin.health();
  if (replica) throw new ImportRejected('the node is a replica; connect to a member with -a');
  const { totalBytes } = size;
  const needs = [
    ['disk', disk, totalBytes, '--disk-quota'],
    ['memory', memory, disk ? totalBytes - size.largeValueBytes : totalBytes, '--quota'],
  ] as const;
  for (const [resource, quota, bytes, flag] of needs) {
    if (!quota) continue;
    const keptBytes = kept && kept.bytes - (disk && resource === 'memory' ? kept.valueBytes : 0);
    const freeBytes = Math.max(0, quota.quotaBytes - (keptBytes ?? quota.usedBytes));
    if (bytes <= freeBytes) continue;
    throw new QuotaTooSmall(
      `it needs about ${formatByteSize(bytes)}, but the ${resource} quota of node ${quota.limitedBy} leaves ${formatByteSize(freeBytes)}; raise ${flag}`,
    );
  }
}

/**
 * A client resumes a watch without events at the revision of its creation, so the history needs the
 * snapshot's last revision too. That may have deleted the very keys that did not fit.
 */
export const splitLastRevision = (snapshot: SnapshotSummary): SplitSnapshot | null =>
  checkKeyLengths(snapshot.splitLastRevision(limits.etcdRequestBytesMax));

/** Each takes about 1 KiB of memory, which a snapshot that fits the quota may not have left. */
const lastChangesMax = 20_000;

/** For a snapshot that lacks the replaced versions, or in which they are too large. */
export const splitWithUnknownValues = (snapshot: SnapshotSummary): SplitSnapshot | null =>
  snapshot.lastChangeCount > lastChangesMax
    ? null
    : checkKeyLengths(
        snapshot.splitWithStandIns(2 * limits.etcdRequestBytesCeiling, unknownEtcdValue),
      );

function checkKeyLengths(split: SplitSnapshot | null): SplitSnapshot | null {
  const fits = ({ key }: KeyValue): boolean => etcdKeyToPath(key).length <= limits.pathBytesMax;
  return split?.changes.every(fits) ? split : null;
}
