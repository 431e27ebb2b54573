// The steps that a run with etcd clients adds before and after its faults.
import { path } from '../../src/core/paths/index.ts';
import type { SimCluster } from '../cluster.ts';
import { removeDirectoryQuota } from '../faults/directory-quotas.ts';
import { SimProcess } from '../process.ts';
import { sleep, until } from '../until.ts';
import { EtcdClient } from './client.ts';
import type { EtcdPlan } from './plan.ts';
import { createRequestSource } from './workloads.ts';

const withinMs = 30_000;
const etcdDirectory = path('/etcd');

/** Waits until the nodes have enabled the API, and sets the history limit of the plan. */
export async function prepareEtcd(cluster: SimCluster, plan: EtcdPlan): Promise<void> {
  const action = { kind: 'setHistoryLimit', ...plan } as const;
  const isPrepared = (): boolean => {
    const leader = cluster.findLeader();
    if (leader?.node?.view().etcd?.historyBytesMax === plan.historyBytesMax) return true;
    leader?.callNode((node) =>
      node.propose({
        command: { kind: 'etcd', action },
        waiter: { onApplied() {}, onFailed() {} },
      }),
    );
    return false;
  };
  await until(cluster.world, isPrepared, 'the etcd API is enabled', withinMs);
}

/**
 * Waits until a write succeeds, and until every watch has passed it, by events or by progress
 * responses. It keeps writing, because a watch that starts in the future delays those responses.
 * It removes a quota that could refuse every write.
 */
export async function drainEtcdWatches(cluster: SimCluster): Promise<void> {
  const { checkers, onViolation, world } = cluster;
  const client = new EtcdClient(cluster, 'drain', new SimProcess(world));
  const source = createRequestSource(client);
  let target = Number.POSITIVE_INFINITY;
  const isDrained = (): boolean =>
    checkers.etcdChecker.records.watchCursors.every(({ nextRevision }) => nextRevision > target);
  const write = async (): Promise<void> => {
    while (!isDrained()) {
      const response = await client.request({ ...source.drawPut(), lease: 0n });
      if (response !== null) target = Math.min(target, client.highestSeenRevision);
      else if (cluster.findLeader()?.node?.view().quotas.get(etcdDirectory))
        removeDirectoryQuota(cluster, etcdDirectory);
      await sleep(world, 200);
    }
  };
  const writing = write().catch(onViolation);
  await until(world, isDrained, 'all etcd watches have caught up', withinMs);
  await writing;
}
