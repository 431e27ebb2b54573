// The text that `--cut-over` shows before it asks.
import { formatByteSize, formatCount, limits } from '../../base/index.ts';
import { etcdErrors } from '../../protocol/etcd/index.ts';
import { findLockout } from './access.ts';
import type { KeyComparison } from './differences.ts';
import { GrpcError } from './errors.ts';
import { EtcdClient } from './etcd-client.ts';
import { describeKey } from './import/snapshot-limits.ts';
import type { Sides } from './sides.ts';

export async function describePlan(
  sides: Sides,
  { keyCount, largest }: KeyComparison,
  counts: Record<'leases' | 'users', number>,
): Promise<string[]> {
  const { endpoints, target } = sides;
  const { access } = await sides.connectToMirror();
  const { alarms, clusterName } = await target.client.admin.health();
  const lockout = await findLockout(sides);
  const warnings = [
    ...alarms.map(({ cause }) => cause),
    ...(lockout === null
      ? []
      : [
          `etcd's clients may be unable to write to doozer, as with the credentials given for etcd: ${lockout}`,
        ]),
    ...(await checkRequestLimit(sides, largest)),
  ];
  return [
    `The mirror equals etcd: ${formatCount(keyCount, 'key')}, ${formatCount(counts.leases, 'lease')} and ${formatCount(counts.users, 'user')}. The plan:`,
    `  1. Stop all writes to ${endpoints} with alarms. Its /health then fails.`,
    '  2. Copy the last revisions and the leases, and verify them.',
    `  3. Open cluster ${clusterName} for writes at ${access.urls.join(',')}. Its /health then passes.`,
    'Clients must then move to doozer, through a proxy that checks /health or by their configuration.',
    'Until they have, only a running "doozer etcd import --follow" keeps their leases alive in doozer.',
    'First stop every job that disarms alarms in etcd, such as one that compacts and defragments it after NOSPACE.',
    'It would let both sides accept writes. "doozer etcd import --follow --guard" restores the alarms until you stop etcd.',
    ...warnings.map((warning) => `Warning: ${warning}.`),
  ];
}

/** Each node has its own limit, so each gets a read-only request of the size of the largest key. */
async function checkRequestLimit(
  sides: Sides,
  largest: KeyComparison['largest'],
): Promise<string[]> {
  if (largest === null) return [];
  const { access } = await sides.connectToMirror();
  const { key, bytes } = largest;
  const compare = [{ key, target: 'VALUE', value: new Uint8Array(bytes - key.length) } as const];
  const findRefusal = async (url: string): Promise<string[]> => {
    const client = new EtcdClient({ ...access, urls: [url] });
    try {
      await client.call('txn', { compare });
      return [];
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      const isTooLarge =
        error.message.includes(etcdErrors.requestTooLarge.message) ||
        error.message.includes('larger than max');
      // A node that does not respond is assumed to have the default limit.
      return isTooLarge || bytes > limits.etcdRequestBytesMax ? [url] : [];
    } finally {
      client.close();
    }
  };
  const urls = (await Promise.all(access.urls.map(findRefusal))).flat();
  if (urls.length === 0) return [];
  return [
    `the key ${describeKey(key)} has ${formatByteSize(bytes)} with its value, and no client could write it again through ${urls.join(',')}; start the nodes with a higher --etcd-max-request-size, or --max-request-bytes for doozer-etcd`,
  ];
}
