// The paths and lease lengths of the library's locks. The library's own writes for a lock are not
// in the request history, so the checkers recognise them by path and lease length.
import { limits } from '../../src/base/index.ts';
import { defaultLengthMs } from '../../src/client/locks/index.ts';
import type { Command, Operation } from '../../src/core/tree/index.ts';

export const lockDirectories = ['/turns/a', '/turns/b'] as const;
export const sharedJob = '/turns/job';
export const shardCount = 7;
export const namedJob = '/turns/named';
export const namedFilesDirectory = '/turns/files';
/** Its count changes from the first of these to the second. */
export const recountedJob = '/turns/recounted';
export const recountedCounts = [2, 3] as const;
export const scheduledJob = '/turns/schedule';
export const queuePath = '/turns/queue';
export const groupConcurrency = 2;
const dispatcherLengthMs = 2000;

/** Its 0 stands in the place of a token, and precedes every run. */
export const convertCheckpoint = (old: string | undefined): string => `0 from ${old}`;
/** Returns the file that only the holder of this lock may write. */
export const getGuardedPath = (directory: string): string => `/turned${directory}`;

const isLockPath = (path: string | undefined): boolean => path?.startsWith('/turns/') === true;

const isQueueWrite = (write: Operation): boolean =>
  (write.kind === 'create' ? write.prefix : write.path).startsWith(`${queuePath}/`);

/** Leases of locks have odd lengths, and leases that clients request directly have even ones. */
export const lockLeaseMs = (n: number): number => 1001 + 2 * n;

/** Returns true if the library issued this command to announce a process of the schedule. */
export function isPresenceCommand(command: Command): boolean {
  if (command.kind === 'grant')
    return command.lengthMs === defaultLengthMs || command.lengthMs > limits.jobAbsenceMs;
  const [first] = command.kind === 'transaction' ? command.ifTrue : [];
  return first?.kind === 'set' && first.path.startsWith(`${scheduledJob}/.processes/`);
}

/** Returns true if the library issued this command for a lock or a queue. */
export function isLockCommand(command: Command): boolean {
  switch (command.kind) {
    case 'create':
    case 'enqueue':
      return isLockPath(command.prefix);
    case 'transaction':
      return isLockPath(command.compares[0]?.path) || command.ifTrue.some(isQueueWrite);
    case 'set':
      return isQueueWrite(command);
    case 'grant':
      if (command.window === 0 && command.lengthMs === dispatcherLengthMs) return true;
      // A job whose process has stalled takes a lease of three times the stall.
      return command.window === 0 && (command.lengthMs % 2 === 1 || command.lengthMs % 3 === 0);
    default:
      return false;
  }
}
