import { etcdPathToKey, isInEtcd, type Path } from '../../../core/paths/index.ts';
import type { TreeState } from '../../../core/tree/index.ts';
import type { EtcdFacts } from './messages.ts';

/** The state is not filtered by permissions, so pass only the path of a file that the user may read. */
export function findEtcdFacts({ etcd }: Pick<TreeState, 'etcd'>, path: Path): EtcdFacts | null {
  const kv = isInEtcd(path) ? etcd?.keys.get(etcdPathToKey(path) ?? '') : undefined;
  if (kv === undefined) return null;
  const { createRevision, modRevision, version, etcdLease: lease } = kv;
  return {
    createRevision,
    modRevision,
    version,
    leaseHex: lease === 0n ? null : lease.toString(16),
  };
}
