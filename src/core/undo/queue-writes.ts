// An undo and the history omit what a queue does by itself, unless they are given its path. Rewinding
// those writes would run finished jobs again, and delete accepted ones.
import { locateQueueFile } from '../paths/index.ts';
import { readIntent } from './intent.ts';
import type { WriteRecord } from './record.ts';

/** Returns true for a file of a queue if `given`, a path or the literal start of a glob, is not at or below that queue. */
export function isInUnnamedQueue(path: string, given: string): boolean {
  const queue = locateQueueFile(path)?.queue;
  return queue !== undefined && !`${given}/`.startsWith(queue === '/' ? '/.queue/' : `${queue}/`);
}

/** A command, an action in the web view and a `deleteTree` all name their change, and a queue never does. */
export const isNamedWrite = ({ source }: Pick<WriteRecord, 'source'>): boolean =>
  typeof source?.tag === 'string';

/** A retry hands a job to the workers. To revert it later would make a finished job fail, or exist twice. */
export const isRevertibleQueueWrite = (record: Pick<WriteRecord, 'source'>): boolean =>
  isNamedWrite(record) && !readIntent(record.source).action.startsWith('jobs retry');

export const isOmittedQueueWrite = (
  record: Pick<WriteRecord, 'path' | 'source'>,
  given: string,
): boolean => !isNamedWrite(record) && isInUnnamedQueue(record.path, given);
