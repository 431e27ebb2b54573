// The limits of the etcd API that depend on the behaviour version.
import { limits } from '../../../base/index.ts';
import { largeEtcdRequestsVersion } from '../types.ts';

/** Returns the number of keys that a lease may have once the file at `path` is attached to it. */
export const etcdLeaseKeysMax = (behaviourVersion: number, path: string): number =>
  behaviourVersion < largeEtcdRequestsVersion
    ? Math.min(limits.etcdDeleteKeysMax, Math.floor(limits.etcdDeleteKeyBytesMax / path.length))
    : Number.POSITIVE_INFINITY;
