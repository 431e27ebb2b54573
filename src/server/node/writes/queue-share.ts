// Keeps the backlog of the queues from filling the cluster's quota, which would stop every other program.
import { ClusterError, formatByteSize, formatShellCommand, limits } from '../../../base/index.ts';
import { holdsJobs, locateQueueFile, type Path } from '../../../core/paths/index.ts';
import type { Command, Operation, QueueUsage, TreeState } from '../../../core/tree/index.ts';
import type { ClusterQuota } from './cluster-quotas.ts';

/** Returns the refusal if `command` adds a job to a queue that has no room left in the share. */
export function checkQueueShare(
  state: TreeState,
  quotas: readonly ClusterQuota[],
  command: Command,
): ClusterError | null {
  for (const quota of quotas) {
    const measure = ({ bytes, largeValueBytes }: QueueUsage): number =>
      bytes - (quota.countsLargeValues ? 0 : largeValueBytes);
    const shareBytes = (quota.quotaBytes * limits.queueQuotaPercent) / 100;
    if (measure(state.queues.all) < shareBytes) continue;
    const queue = listGrowingQueues(state, command).find(
      (path) =>
        !hasOwnQuota(state, path) &&
        measure(state.queues.get(path)) >= (quota.quotaBytes * limits.queueSmallPercent) / 100,
    );
    if (queue === undefined) continue;
    const usedBytes = state.quotas
      .list()
      .filter(({ bytesMax }) => bytesMax !== null)
      .reduce((sum, { path }) => sum - measure(state.queues.get(path)), measure(state.queues.all));
    if (usedBytes < shareBytes) continue;
    const raise = formatShellCommand(['doozer', 'quota', queue, '--bytes', 'SIZE']);
    return new ClusterError(
      'ERR_QUOTA_EXCEEDED',
      `queue quota exceeded: the waiting and failed jobs of all queues may take ${formatByteSize(shareBytes)}, which is ${limits.queueQuotaPercent}% of the cluster's ${quota.resource} quota, and those of "${queue}" take ${formatByteSize(measure(state.queues.get(queue)))}; start more workers, remove the failed jobs that "doozer jobs" shows, or give this queue its own limit with "${raise}"`,
    );
  }
  return null;
}

const hasOwnQuota = ({ quotas }: TreeState, queue: string): boolean =>
  (quotas.get(queue as Path)?.bytesMax ?? null) !== null;

/** A new job is a numbered file. An undo, which writes the old names, may restore a backlog of any size. */
function listGrowingQueues({ files }: TreeState, command: Command): string[] {
  const branches: readonly (readonly (Command | Operation)[])[] =
    command.kind === 'transaction' ? [command.ifTrue, command.ifFalse] : [[command]];
  return branches.flatMap((operations) => {
    const growthByQueue = new Map<string, number>();
    const count = (path: string, change: number): void => {
      const { part, queue = '' } = locateQueueFile(path) ?? {};
      if (holdsJobs(part)) growthByQueue.set(queue, (growthByQueue.get(queue) ?? 0) + change);
    };
    for (const operation of operations) {
      if (operation.kind === 'create') count(operation.prefix, 1);
      else if (operation.kind === 'delete' && files.has(operation.path)) count(operation.path, -1);
    }
    return [...growthByQueue].flatMap(([queue, growth]) => (growth > 0 ? queue : []));
  });
}
