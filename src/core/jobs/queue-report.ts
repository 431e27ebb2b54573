// Counts the jobs of a queue, and finds the oldest. It reads the first names of each group, and no job's value.
import { limits } from '../../base/index.ts';
import { type QueuePart, toQueueDirectory, toQueuePath } from '../paths/index.ts';
import {
  parseClaim,
  parseDelayedName,
  parseQueueWorker,
  parseReadyName,
  toNameAfter,
  toWorkerId,
} from './queue-layout.ts';
import type { JobSource, QueueStatus } from './types.ts';

export type QueueReport = QueueStatus & { readonly processes: readonly string[] };

export const countQueuedJobs = ({ delayed, failed, running, waiting }: QueueStatus): number =>
  waiting + delayed + running + failed;

/** A listing asks for this many names for each group that the previous one had, so it skips most of a long group. */
const namesPerGroup = 16;
/** A full page would pin its revision on the node, which makes writes dearer. */
const listingNamesMax = limits.pageEntriesMax - 1;
/** Sorts before the name of every job. A long listing without `after` would pin its revision too. */
const beforeJobs = '+';
/** More than the number of a queue's parts, so that one listing has them all. */
const partsMax = 64;

export async function readQueue(
  source: JobSource,
  queue: string,
  nowMs: number,
): Promise<QueueReport> {
  // Most parts of most queues are empty, and so do not exist.
  const parts = await source.list(toQueueDirectory(queue), undefined, partsMax);
  const count = async (part: QueuePart): Promise<number> =>
    (parts.includes(part) && (await source.stat(toQueuePath(queue, part)))?.count) || 0;
  const [{ processes, runningNames }, ready, delayed, held, failed] = await Promise.all([
    readWorkers(source, queue, parts),
    count('ready'),
    count('delayed'),
    count('held'),
    count('failed'),
  ]);
  // The reads have different revisions.
  const running = Math.min(ready, runningNames.size);
  const dueTimes = await Promise.all([
    ready > running ? findOldestReady(source, queue, runningNames, held) : null,
    delayed > 0 ? findFirstDelayed(source, queue, 'delayed') : null,
    held > 0 ? findFirstDelayed(source, queue, 'held') : null,
  ]);
  const oldestMs = Math.min(...dueTimes.filter((ms) => ms !== null));
  return {
    waiting: ready - running,
    delayed: delayed + held,
    running,
    failed,
    oldestDueMs: oldestMs <= nowMs ? oldestMs : null,
    processes,
  };
}

/** The jobs of a lost worker count as waiting. */
async function readWorkers(
  source: JobSource,
  queue: string,
  parts: readonly string[],
): Promise<{ processes: string[]; runningNames: ReadonlySet<string> }> {
  const processByWorker = new Map<string, string>();
  const jobsOfClaims: [worker: string, jobs: readonly string[]][] = [];
  const toWorker = (part: QueuePart, path: string): string =>
    toWorkerId(path.slice(toQueuePath(queue, part, '').length));
  await Promise.all([
    parts.includes('workers') &&
      source.walk(toQueuePath(queue, 'workers', '*/*'), (file) => {
        const worker = file.lease === 0 ? null : parseQueueWorker(file.text());
        if (worker !== null) processByWorker.set(toWorker('workers', file.path), worker.process);
      }),
    parts.includes('claims') &&
      source.walk(toQueuePath(queue, 'claims', '*'), (file) =>
        jobsOfClaims.push([toWorker('claims', file.path), parseClaim(file.text()).jobs]),
      ),
  ]);
  const names = jobsOfClaims.flatMap(([worker, jobs]) => (processByWorker.has(worker) ? jobs : []));
  return { processes: [...processByWorker.values()], runningNames: new Set(names) };
}

async function findFirstDelayed(
  source: JobSource,
  queue: string,
  part: 'delayed' | 'held',
): Promise<number | null> {
  const [name = ''] = await source.list(toQueuePath(queue, part), undefined, 1);
  const job = parseDelayedName(name);
  const writtenMs = job && (await source.stat(toQueuePath(queue, part, name)))?.writtenMs;
  return job && writtenMs ? Math.max(job.dueMs, writtenMs + job.delayMs) : null;
}

/** Passes over the groups that a retry holds back, because their jobs wait on purpose. */
async function findOldestReady(
  source: JobSource,
  queue: string,
  runningNames: ReadonlySet<string>,
  heldCount: number,
): Promise<number | null> {
  const heldNames =
    heldCount === 0
      ? []
      : await source.list(toQueuePath(queue, 'held'), undefined, limits.queueHeldGroupsReadMax);
  if (heldNames.length === limits.queueHeldGroupsReadMax) return null;
  const heldGroups = new Set(heldNames.map((name) => parseDelayedName(name)?.group));
  let oldest = { name: '', position: Number.POSITIVE_INFINITY };
  let after = beforeJobs;
  let limit = Math.min(runningNames.size + 2 * namesPerGroup, listingNamesMax);
  for (let left = source.listingsMax; left > 0; left--) {
    const names = await source.list(toQueuePath(queue, 'ready'), after, limit);
    let groupCount = 0;
    for (const name of names) {
      // The rest of a group is younger.
      if (name < after) continue;
      const job = runningNames.has(name) ? null : parseReadyName(name);
      after = job === null ? name : toNameAfter(job.group);
      if (job === null) continue;
      groupCount++;
      if (job.position < oldest.position && !heldGroups.has(job.group))
        oldest = { name, position: job.position };
    }
    if (names.length < limit) break;
    const wanted = groupCount === 0 ? 2 * limit : namesPerGroup * groupCount;
    limit = Math.min(wanted, listingNamesMax);
  }
  if (oldest.name === '') return null;
  return (await source.stat(toQueuePath(queue, 'ready', oldest.name)))?.writtenMs ?? null;
}
