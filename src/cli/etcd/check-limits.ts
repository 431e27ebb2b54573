import { limits } from '../../base/index.ts';
import { etcdKeyToPath, etcdLeaseKeysMax } from '../../core/paths/index.ts';
import { importedRevisionMax, overheadBytes } from '../../core/tree/index.ts';
import { SnapshotFileError, type SnapshotSummary } from '../../protocol/etcd/index.ts';
import { quote } from '../quoted.ts';

const listedProblemsMax = 10;
const quotedKeyBytesMax = 200;

const describeKey = (key: string): string =>
  quote(Buffer.from(key.slice(0, quotedKeyBytesMax), 'latin1')) +
  (key.length > quotedKeyBytesMax ? '...' : '');

/**
 * Checks a snapshot against the limits of a cluster, and estimates the memory that it needs there.
 *
 * @throws SnapshotFileError with the keys and leases that exceed a limit.
 */
export function checkLimits(
  snapshot: SnapshotSummary,
  onProgress: (keys: number) => void,
): { readonly memoryBytes: number } {
  const problems: string[] = [];
  let problemCount = 0;
  const check = (value: number, max: number, describe: () => string): void => {
    if (value > max && ++problemCount <= listedProblemsMax)
      problems.push(`${describe()} is ${value}, but the limit is ${max}`);
  };
  const leaseKeys = new Map(snapshot.leases.map(({ id }) => [id, 0]));
  const leaseKeysMax = new Map<bigint, number>();
  const directories = new Set<string>();
  let memoryBytes = snapshot.leases.length * (overheadBytes.lease + overheadBytes.etcdLease);
  let count = 0;
  for (const { key, value, version, lease } of snapshot.keys()) {
    const path = etcdKeyToPath(key);
    const bytes = key.length + value.length;
    check(path.length, limits.pathBytesMax, () => `the path length of ${describeKey(key)}`);
    check(bytes, limits.etcdRequestBytesMax, () => `the size of ${describeKey(key)}`);
    check(version, importedRevisionMax, () => `the version of ${describeKey(key)}`);
    const attached = leaseKeys.get(lease);
    if (attached !== undefined) {
      leaseKeys.set(lease, attached + 1);
      if (attached >= etcdLeaseKeysMax(path)) leaseKeysMax.set(lease, etcdLeaseKeysMax(path));
      memoryBytes += overheadBytes.leasedFile;
    }
    memoryBytes += overheadBytes.file + overheadBytes.etcdKey + path.length + bytes;
    for (let end = path.lastIndexOf('/'); end > 0; end = path.lastIndexOf('/', end - 1)) {
      if (directories.has(path.slice(0, end))) break;
      directories.add(path.slice(0, end));
    }
    onProgress(++count);
  }
  check(snapshot.revision, importedRevisionMax, () => 'the revision');
  check(snapshot.leases.length, limits.leasesMax, () => 'the number of leases');
  for (const { id, ttl } of snapshot.leases) {
    const name = `lease ${id.toString(16).padStart(16, '0')}`;
    check(ttl, limits.etcdLeaseSecondsMax, () => `the TTL of ${name}`);
    const keysMax = leaseKeysMax.get(id) ?? limits.etcdDeleteKeysMax;
    check(leaseKeys.get(id) ?? 0, keysMax, () => `the number of keys of ${name}`);
  }
  if (problemCount > problems.length) problems.push(`and ${problemCount - problems.length} more`);
  if (problemCount > 0) {
    const advice = 'it exceeds limits; change the following in etcd and take another snapshot';
    throw new SnapshotFileError([advice, ...problems].join('\n  '));
  }
  return { memoryBytes: memoryBytes + directories.size * overheadBytes.directory };
}
