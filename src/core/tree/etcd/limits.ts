// The limits of the etcd API that depend on the behaviour version.
import { limits } from '../../../base/index.ts';
import { largeEtcdRequestsVersion } from '../types.ts';

/** Returns the number of keys that a lease may have once the file at `path` is attached to it. */
export const etcdLeaseKeysMax = (behaviourVersion: number, path: string): number =>
  behaviourVersion < largeEtcdRequestsVersion
    ? Math.min(limits.etcdDeleteKeysMax, Math.floor(limits.etcdDeleteKeyBytesMax / path.length))
    : Number.POSITIVE_INFINITY;

export type EtcdRequestLimits = {
  readonly bytesMax: number;
  /** The longest list of a transaction. */
  readonly operationsMax: number;
  /** The compares and operations at all levels. */
  readonly itemsMax: number;
};

export const createEtcdRequestLimits = (
  bytesMax: number,
  operationsMax: number,
): EtcdRequestLimits => ({
  bytesMax,
  operationsMax,
  itemsMax: Math.max(limits.etcdTxnItemsMax, 3 * operationsMax),
});

const fixed = createEtcdRequestLimits(limits.etcdRequestBytesMax, limits.etcdTxnOperationsMax);
const ceilings = createEtcdRequestLimits(
  limits.etcdRequestBytesCeiling,
  limits.etcdTxnOperationsCeiling,
);

/** Returns the limits that `apply` enforces. The node that receives a request may have lower ones. */
export const getEtcdRequestLimits = (behaviourVersion: number): EtcdRequestLimits =>
  behaviourVersion < largeEtcdRequestsVersion ? fixed : ceilings;
