// Explains where a node's disk space has gone, in figures and in alarms.
import { formatByteSize, formatShellCommand, getAdvice } from '../../../../base/index.ts';
import type { Alarm } from '../../../../core/health/index.ts';
import type { TreeState } from '../../../../core/tree/index.ts';
import type { Host } from '../../../../io/interfaces/index.ts';
import type { DirectoryUsage } from '../../../../protocol/native/index.ts';
import type { NodeStatus } from '../../../node/index.ts';

/** Returns `null` without a data directory. */
export function getDirectoryUsage(
  { largeValueBytes, etcd }: TreeState,
  { diskSpace }: NodeStatus,
  host: Host | null,
): DirectoryUsage | null {
  const sizes = host?.diskUsage().sizes;
  if (!sizes) return null;
  // Some values may be only in the log or the snapshot.
  const liveValues = Math.min(sizes.values, largeValueBytes);
  const pastValues = Math.min(sizes.values - liveValues, etcd?.history.largeValueBytes ?? 0);
  return {
    liveBytes: sizes.snapshots + liveValues,
    historyBytes: sizes.history + pastValues,
    logBytes: sizes.log,
    deadBytes: sizes.values - liveValues - pastValues,
    heldBytes: diskSpace?.heldBytes ?? 0,
    leftoverBytes: sizes.leftovers,
    otherBytes: sizes.other,
  };
}

/** Adds the earlier data in the directory, if there is any, to an alarm about its space. */
export function mentionLeftovers(alarm: Alarm, host: Host): Alarm {
  const { leftovers = 0, leftoverPaths = [] } = host.diskUsage().sizes ?? {};
  if (leftoverPaths.length === 0) return alarm;
  const remove = formatShellCommand(['rm', '-r', ...leftoverPaths]);
  return {
    name: alarm.name,
    cause: `${alarm.cause}; copies of earlier data take ${formatByteSize(leftovers)}`,
    next: `on that node, move the copies of earlier data to another disk or, if the cluster lacks no data, delete them: \`${remove}\`; or ${alarm.next}`,
  };
}

export function createDiskFullAlarm(status: NodeStatus, host: Host): Alarm {
  const { freeBytes = null, neededBytes = 0 } = status.diskSpace ?? {};
  const purpose = status.lacksSnapshotSpace
    ? 'the snapshot from which this node must catch up'
    : 'the next log segment, snapshot or value file';
  const free = formatByteSize(freeBytes);
  // An allocation can fail before the next check, or because of a file system quota.
  const cause =
    freeBytes !== null && freeBytes < neededBytes
      ? `${free} is free, but ${formatByteSize(neededBytes)} is needed for ${purpose}`
      : `there was no space for ${purpose}${freeBytes === null ? '' : `, although the disk reports ${free} free`}`;
  const next = `free up space on the disk of the data directory, or ${getAdvice(host.program).deleteData}`;
  return mentionLeftovers({ name: 'disk-full', cause, next }, host);
}
