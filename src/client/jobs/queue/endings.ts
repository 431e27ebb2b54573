// Plans the writes that end an attempt. Each deletes the job's file, which fences the attempt.
import { backoffMs, limits, must } from '../../../base/index.ts';
import {
  formatQueuedJob,
  parseQueuedJob,
  parseReadyName,
  type QueuedJob,
  toDelayedPrefix,
  toGroupPrefix,
  toSuspectName,
} from '../../../core/jobs/index.ts';
import { toQueuePath } from '../../../core/paths/index.ts';
import { create, del, type FileContent, type Operation, put } from '../../data/index.ts';
import { describeFailure } from '../describe-failure.ts';
import { findOwnDelay } from './errors.ts';
import type { Work } from './site.ts';

/** A file in `ready`. */
export type ReadyJob = { readonly name: string; readonly file: FileContent };

/** The fields that a job's new body may gain: its error and its counts, only its counts, or nothing. A full quota decides. */
export type Room = 'error' | 'counts' | 'none';

export type Ending = (room: Room) => Operation[];

/** Leaves room for the rest of the record. */
const bodyBytesMax = limits.queueJobBytesMax + 8192;

export const toGroup = (name: string): string =>
  must(parseReadyName(name), 'a claim names only jobs').group;

/** Returns `null` for a damaged job. Each call parses it again, because a function may change its data. */
export const parseJob = ({ file }: ReadyJob): QueuedJob | null =>
  file.body.length > bodyBytesMax ? null : parseQueuedJob(file.text());

const remove = ({ path }: Work, { name }: ReadyJob): Operation =>
  del(toQueuePath(path, 'ready', name));

const freeId = ({ path }: Work, jobId: string | undefined): Operation[] =>
  jobId === undefined ? [] : [del(toQueuePath(path, 'ids', jobId))];

function rewrite({ file }: ReadyJob, record: QueuedJob, room: Room): string | Uint8Array {
  if (room === 'none') return file.body;
  try {
    const text = formatQueuedJob(room === 'error' ? record : { ...record, error: undefined });
    // Another program's JSON may be shorter than ours.
    return text.length > bodyBytesMax ? file.body : text;
  } catch {
    // It is nested too deeply.
    return file.body;
  }
}

export function endAsDone(work: Work, job: ReadyJob, jobId: string | undefined): Ending {
  const operations = [remove(work, job), ...freeId(work, jobId)];
  return () => operations;
}

/** The job keeps its place, and its attempt is not counted. */
export const endAsReturned =
  (work: Work, job: ReadyJob, name = job.name): Ending =>
  () => [remove(work, job), put(toQueuePath(work.path, 'ready', name), job.file.body)];

/** A damaged job has no `record`, and keeps its bytes. */
export const endForGood =
  (work: Work, job: ReadyJob, record: QueuedJob | null): Ending =>
  (room) => [
    remove(work, job),
    create(
      toQueuePath(work.path, 'failed', toGroupPrefix(toGroup(job.name))),
      record === null ? job.file.body : rewrite(job, record, room),
    ),
    ...freeId(work, record?.jobId),
  ];

export function endAsFailed(
  work: Work,
  job: ReadyJob,
  error: unknown,
): { readonly ending: Ending; readonly isFinal: boolean } {
  const { deps, path, settings } = work;
  const before = must(parseJob(job), 'a job that has run is intact');
  const attempts = (before.attempts ?? 0) + 1;
  const record = { ...before, attempts, error: describeFailure(error) };
  const ownDelay = findOwnDelay(error);
  if (ownDelay === 'never' || attempts >= settings.attempts)
    return { ending: endForGood(work, job, record), isFinal: true };
  const leastMs = backoffMs(attempts - 1, settings.backoffMs, settings.backoffMaxMs);
  // The jitter spreads the retries of jobs that have failed together.
  const delayMs = Math.ceil(ownDelay ?? leastMs * (1 + deps.prng.below(250) / 1000));
  const group = toGroup(job.name);
  const part = settings.inSequence ? 'held' : 'delayed';
  const ending: Ending = (room) => {
    const name = toDelayedPrefix({ group, delayMs, dueMs: deps.calendar.nowMs() + delayMs });
    return [remove(work, job), create(toQueuePath(path, part, name), rewrite(job, record, room))];
  };
  return { ending, isFinal: false };
}

/** The job's worker has lost its lease. Only a job that has run alone can be blamed for that. */
export function endAsLost(work: Work, job: ReadyJob, hasRunAlone: boolean): Ending {
  const before = hasRunAlone ? parseJob(job) : null;
  if (before === null) return endAsReturned(work, job, toSuspectName(job.name));
  const [attempts, crashes] = [(before.attempts ?? 0) + 1, (before.crashes ?? 0) + 1];
  const error =
    'Its worker was lost while the job ran alone, so the job may crash its process or block the event loop';
  const record = { ...before, attempts, crashes, error };
  if (crashes >= limits.queueCrashesMax || attempts >= work.settings.attempts)
    return endForGood(work, job, record);
  const path = toQueuePath(work.path, 'ready', job.name);
  return (room) => [del(path), put(path, rewrite(job, record, room))];
}
