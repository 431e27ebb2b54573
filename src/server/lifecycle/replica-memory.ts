// A replica does not lower the cluster's quota, so the data can outgrow it.
import { ClusterError, formatByteSize } from '../../base/index.ts';
import type { Health } from '../../client/index.ts';
import { stateUsage, treeUsage } from '../../core/tree/index.ts';
import type { Replica } from '../node/index.ts';

const tooLargeFor = (replica: Replica, usedBytes: number): ClusterError =>
  new ClusterError(
    'ERR_QUOTA_EXCEEDED',
    `the data uses ${formatByteSize(usedBytes)} and this replica can hold ${formatByteSize(replica.memory.replicaBytes)}; start it with more memory or a larger --quota`,
  );

/** @throws ERR_QUOTA_EXCEEDED if the tree and the etcd history together fill the replica. */
export function throwIfReplicaFull(replica: Replica): void {
  const usedBytes = stateUsage(replica.view());
  if (usedBytes >= replica.memory.replicaBytes) throw tooLargeFor(replica, usedBytes);
}

/**
 * Decides whether `replica` can read from a node. A full replica cannot replay the log up to the deletes that made
 * room, so it reloads from a snapshot. It waits until the data is half its capacity: nodes write a snapshot whenever
 * the data has halved, so only then is that snapshot certain to fit.
 *
 * @throws ERR_QUOTA_EXCEEDED if the data does not fit.
 */
export function checkReplicaMemory(replica: Replica, { memory }: Health): 'follow' | 'reload' {
  const { replicaBytes } = replica.memory;
  const state = replica.view();
  const half = replicaBytes / 2;
  // A reload cannot help a replica that is mostly filled by the etcd history.
  const hasShrunk = memory && memory.usedBytes <= half && treeUsage(state) > half;
  if (hasShrunk && stateUsage(state) >= replicaBytes) return 'reload';
  throwIfReplicaFull(replica);
  if (state.lineage === null && memory && memory.usedBytes >= replicaBytes) {
    throw tooLargeFor(replica, memory.usedBytes);
  }
  return 'follow';
}
