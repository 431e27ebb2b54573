// A replica does not lower the cluster's quota, so the data can outgrow it.
import { ClusterError, formatByteSize } from '../../base/index.ts';
import type { Health } from '../../client/index.ts';
import { treeUsage } from '../../core/tree/index.ts';
import type { Replica } from '../node/index.ts';

export const isReplicaFull = (replica: Replica): boolean =>
  treeUsage(replica.view()) >= replica.memory.replicaBytes;

export const tooLargeFor = (
  replica: Replica,
  usedBytes = treeUsage(replica.view()),
): ClusterError =>
  new ClusterError(
    'ERR_QUOTA_EXCEEDED',
    `the data uses ${formatByteSize(usedBytes)} and this replica can hold ${formatByteSize(replica.memory.replicaBytes)}; start it with more memory or a larger -quota`,
  );

/**
 * Decides whether `replica` can read from a node. A full replica cannot replay the log up to the deletes that made
 * room, so it reloads from a snapshot. It waits until the data is half its capacity: nodes write a snapshot whenever
 * the data has halved, so only then is that snapshot certain to fit.
 *
 * @throws ERR_QUOTA_EXCEEDED if the data does not fit.
 */
export function checkReplicaMemory(replica: Replica, { memory }: Health): 'follow' | 'reload' {
  const { replicaBytes } = replica.memory;
  if (isReplicaFull(replica)) {
    if (memory && memory.usedBytes <= replicaBytes / 2) return 'reload';
    throw tooLargeFor(replica);
  }
  const isEmpty = replica.view().lineage === null;
  if (isEmpty && memory && memory.usedBytes >= replicaBytes)
    throw tooLargeFor(replica, memory.usedBytes);
  return 'follow';
}
