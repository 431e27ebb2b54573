import { type Advice, formatByteSize, limits } from '../../../../base/index.ts';
import type { Alarm } from '../../../../core/health/index.ts';
import type { NodeStatus } from '../../../node/index.ts';
import { isQuotaReached } from './obstacles.ts';

export const quotaAlarmNames = [
  'memory-full',
  'memory-low',
  'memory-too-small',
  'disk-quota-full',
  'disk-quota-low',
] as const;

/** The `cause` texts omit the current usage, because every change of that text is logged. */
export const checkQuotas = (status: NodeStatus, advice: Advice): Alarm[] => [
  ...checkMemory(status, advice),
  ...checkDisk(status, advice),
];

const alarm = (name: (typeof quotaAlarmNames)[number], cause: string, next: string): Alarm[] => [
  { name, cause, next },
];

const over = `the data uses over ${limits.capacityAlarmPercent} % of`;

function checkMemory(
  { isSnapshotTooLarge, membership, memory, replica }: NodeStatus,
  { deleteData, option }: Advice,
): Alarm[] {
  const enlarge = `restart this node with more memory (\`NODE_OPTIONS=--max-old-space-size=MIB\`) or a larger ${option('quota')}`;
  const tooSmall = (cause: string) =>
    alarm('memory-too-small', cause, `${enlarge}, or delete files`);
  if (isSnapshotTooLarge) {
    return tooSmall('this node cannot catch up: the snapshot does not fit into its memory');
  }
  if (memory === null) return [];
  const percent = (100 * memory.usedBytes) / memory.quotaBytes;
  if (percent < limits.capacityAlarmPercent) return [];
  const size = formatByteSize(memory.quotaBytes);
  if (replica !== null) {
    return percent >= 100
      ? tooSmall(
          `this replica has stopped reading the log: the data exceeds the ${size} that it can hold`,
        )
      : alarm(
          'memory-low',
          `${over} the ${size} that this replica can hold`,
          `${enlarge}, or delete files`,
        );
  }
  const address = membership.addresses.get(memory.limitedBy) ?? memory.limitedBy;
  const quota = `the memory quota of ${size}, set by the node at ${address}`;
  const next = `${deleteData}; or restart each node with more memory or a larger ${option('quota')} (docs/operations/memory.md)`;
  return isQuotaReached(memory)
    ? alarm('memory-full', `the data has reached ${quota}: writes that add data are rejected`, next)
    : alarm('memory-low', `${over} ${quota}`, next);
}

function checkDisk(
  { disk, membership, replica }: NodeStatus,
  { deleteData, option }: Advice,
): Alarm[] {
  if (disk === null || replica !== null) return [];
  if (100 * disk.usedBytes < limits.capacityAlarmPercent * disk.quotaBytes) return [];
  const address = membership.addresses.get(disk.limitedBy) ?? disk.limitedBy;
  const quota = `the disk quota of ${formatByteSize(disk.quotaBytes)}, set by the node at ${address}`;
  const next = `${deleteData}; or restart each node with a larger ${option('disk-quota')} (docs/operations/memory.md)`;
  return isQuotaReached(disk)
    ? alarm(
        'disk-quota-full',
        `the data has reached ${quota}: writes that add data are rejected`,
        next,
      )
    : alarm('disk-quota-low', `${over} ${quota}`, next);
}
