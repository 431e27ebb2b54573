// Derives the cluster's quotas from those that its members publish. Every member holds all data, so
// the smallest ones apply.
import {
  decodeUtf8,
  limits,
  listMembers,
  type MemoryBudget,
  type NodeId,
} from '../../../base/index.ts';
import { nodeFile } from '../../../core/paths/index.ts';
import { type TreeState, treeUsage } from '../../../core/tree/index.ts';

export type NodeQuotas = Pick<MemoryBudget, 'quotaBytes' | 'diskQuotaBytes'>;

export type ClusterQuota = {
  readonly resource: 'memory' | 'disk';
  /** False for the memory of a member that has a disk quota. */
  readonly countsLargeValues: boolean;
  readonly quotaBytes: number;
  readonly limitedBy: NodeId;
};

/** Returns the smallest quota that counts large values and, if there is one, the smallest that does not. */
export function findClusterQuotas(
  state: TreeState,
  id: NodeId,
  own: NodeQuotas | undefined,
): ClusterQuota[] {
  const smallest: (ClusterQuota | null)[] = [null, null];
  for (const member of [id, ...listMembers(state.membership)]) {
    const quotas = (member === id ? own : undefined) ?? readPublishedQuotas(state, member);
    for (const quota of listQuotas(member, quotas)) {
      const slot = quota.countsLargeValues ? 0 : 1;
      if (isSmaller(quota, smallest[slot] ?? null)) smallest[slot] = quota;
    }
  }
  return smallest.filter((quota) => quota !== null);
}

function isSmaller(a: ClusterQuota, b: ClusterQuota | null): boolean {
  if (b === null) return Number.isFinite(a.quotaBytes);
  // Break ties by id, so that all nodes name the same member.
  return a.quotaBytes === b.quotaBytes ? a.limitedBy < b.limitedBy : a.quotaBytes < b.quotaBytes;
}

/** Returns the bytes of `state` that count towards `quota`. */
export const quotaUsage = (state: TreeState, quota: ClusterQuota): number =>
  treeUsage(state) - (quota.countsLargeValues ? 0 : state.largeValueBytes);

/** Returns the size of the etcd history as a fraction of what the quotas allow it. */
export function historyFullness({ etcd }: TreeState, quotas: readonly ClusterQuota[]): number {
  if (etcd === null) return 0;
  const { bytes, largeValueBytes } = etcd.history;
  const fractions = quotas.map(
    ({ countsLargeValues, quotaBytes }) =>
      (countsLargeValues ? bytes : bytes - largeValueBytes) / historyShareBytes(quotaBytes),
  );
  return Math.max(0, ...fractions);
}

export const historyShareBytes = (quotaBytes: number): number =>
  Math.max(
    limits.etcdHistoryBytesMin,
    Math.floor((quotaBytes * limits.etcdHistoryQuotaPercentMax) / 100),
  );

function listQuotas(limitedBy: NodeId, { quotaBytes, diskQuotaBytes }: NodeQuotas): ClusterQuota[] {
  if (diskQuotaBytes === null) {
    return [{ resource: 'memory', countsLargeValues: true, quotaBytes, limitedBy }];
  }
  return [
    { resource: 'memory', countsLargeValues: false, quotaBytes, limitedBy },
    { resource: 'disk', countsLargeValues: true, quotaBytes: diskQuotaBytes, limitedBy },
  ];
}

/** Operators can overwrite these files. A malformed one is ignored until the node publishes it again. */
function readPublishedQuotas({ files }: TreeState, member: NodeId): NodeQuotas {
  const read = (name: string): number | null => {
    const body = files.get(nodeFile(member, name))?.body;
    const text = body === undefined || body.length > 15 ? '' : decodeUtf8(body);
    return /^[1-9][0-9]*$/.test(text) ? Number(text) : null;
  };
  return {
    quotaBytes: read('quota') ?? Number.POSITIVE_INFINITY,
    diskQuotaBytes: read('disk-quota'),
  };
}
