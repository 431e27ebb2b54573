// The paths of a durable queue's files. core/jobs/queue-layout.ts describes their names and contents.
import { isInEtcd } from './etcd.ts';

const queueDirectory = '/.queue/';

const queueParts = [
  'marker',
  'ready',
  'delayed',
  'held',
  'failed',
  'ids',
  'claims',
  'workers',
  'dispatcher',
] as const;

/** `marker` is a file, and the others are directories. */
export type QueuePart = (typeof queueParts)[number];

export const holdsJobs = (part: QueuePart | undefined): boolean =>
  part === 'ready' || part === 'delayed' || part === 'held' || part === 'failed';

export type QueueFilePlacement = {
  /** The path that a program passes to `queue`. */
  readonly queue: string;
  readonly part: QueuePart;
  /** The rest of the path, which is empty for the marker. */
  readonly name: string;
};

/** Returns the directory that has the parts of the queue. */
export const toQueueDirectory = (queue: string): string =>
  `${queue === '/' ? '' : queue}${queueDirectory.slice(0, -1)}`;

/** Returns the path of a part of the queue, or of the file `name` in it. */
export const toQueuePath = (queue: string, part: QueuePart | '**', name?: string): string =>
  `${queue === '/' ? '' : queue}${queueDirectory}${part}${name === undefined ? '' : `/${name}`}`;

/** Returns `null` unless the path, or the prefix of a numbered file, belongs to a queue. */
export function locateQueueFile(path: string): QueueFilePlacement | null {
  const at = path.indexOf(queueDirectory);
  if (at === -1 || isInEtcd(path)) return null;
  const partAt = at + queueDirectory.length;
  const slash = path.indexOf('/', partAt);
  const part = path.slice(partAt, slash === -1 ? undefined : slash) as QueuePart;
  if (!queueParts.includes(part) || (part === 'marker') !== (slash === -1)) return null;
  return { queue: path.slice(0, at) || '/', part, name: slash === -1 ? '' : path.slice(slash + 1) };
}
