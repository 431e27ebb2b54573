import { formatByteSize, limits } from '../../../../base/index.ts';
import type { Alarm } from '../../../../core/health/index.ts';
import type { NodeStatus } from '../../../node/index.ts';

export const memoryAlarmNames = ['memory-full', 'memory-low', 'memory-too-small'] as const;

/**
 * The share of the quota from which memory counts as full. It is below 100 so that the alarm does
 * not flap when usage varies slightly as sessions open and close.
 */
const fullPercent = 99;

const enlarge =
  'restart this node with more memory (`NODE_OPTIONS=--max-old-space-size=MIB`) or a larger -quota';

/**
 * Returns the memory alarms. Their `cause` texts omit the current usage, because every change of
 * that text is logged.
 */
export function memoryAlarms({
  isSnapshotTooLarge,
  members,
  memory,
  replica,
}: NodeStatus): Alarm[] {
  const alarm = (name: (typeof memoryAlarmNames)[number], cause: string, next: string): Alarm[] => [
    { name, cause, next },
  ];
  const tooSmall = (cause: string) =>
    alarm('memory-too-small', cause, `${enlarge}, or delete files`);
  if (isSnapshotTooLarge) {
    return tooSmall('this node cannot catch up: the snapshot does not fit into its memory');
  }
  if (memory === null) return [];
  const percent = (100 * memory.usedBytes) / memory.quotaBytes;
  if (percent < limits.quotaAlarmPercent) return [];
  const size = formatByteSize(memory.quotaBytes);
  const over = `the data uses over ${limits.quotaAlarmPercent} % of`;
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
  const address = members.addresses.get(memory.limitedBy) ?? memory.limitedBy;
  const quota = `the memory quota of ${size}, set by the node at ${address}`;
  const next =
    'delete files: `doozer del -recursive PATH`; or restart each node with more memory or a larger -quota (docs/operations/memory.md)';
  return percent >= fullPercent
    ? alarm('memory-full', `the data has reached ${quota}: writes that add data are rejected`, next)
    : alarm('memory-low', `${over} ${quota}`, next);
}
