// Tells whether a file's deadline has passed in a state.
import { getDeadline, isExpiry } from '../../base/index.ts';
import type { Path } from '../paths/index.ts';
import type { TreeState, View } from './state.ts';
import { type File, realTtlVersion } from './types.ts';

/** Returns the time by which files expire. */
export const getExpiryTime = ({
  clusterTime,
  uncountedMs,
}: Pick<TreeState, 'clusterTime' | 'uncountedMs'>): number => clusterTime + uncountedMs;

export const isDue = (file: File | undefined, timeMs: number): boolean =>
  file !== undefined && isExpiry(file.lease) && getDeadline(file.lease) <= timeMs;

/**
 * Returns true if the file only awaits its deletion, so that the next command would not see it. A view of a
 * past revision has no such files.
 */
const isOverdue = (
  { behaviourVersion = 0, clusterTime, uncountedMs = 0 }: View,
  file: File,
): boolean => behaviourVersion >= realTtlVersion && isDue(file, (clusterTime ?? 0) + uncountedMs);

/** Like `fileAt`, but a read of the latest state, which names no revision, misses an overdue file. */
export function findLiveFile(view: View, path: Path, revision: number | null): File | null {
  const file = view.files.get(path);
  return file === undefined || (revision === null && isOverdue(view, file)) ? null : file;
}
