// The stored form of a durable queue, below QUEUE/.queue. A job is always exactly one file, in one of
// the first four directories. These are flat, so `stat` counts their jobs.
//
//   ready/GROUP~NUMBER            due or running, in the order of their starts within a group
//   delayed/DUE~DELAY~GROUP~NUMBER  in the order of their due times
//   held/DUE~DELAY~GROUP~NUMBER   like a delayed job, but it holds back its group
//   failed/GROUP~NUMBER           kept for an operator
//   ids/ID                        exists while a job with that `jobId` is in the first three
//   claims/WORKER~NUMBER          names the ready jobs that a worker runs
//   workers/WORKER/NUMBER         has the worker's lease
//   dispatcher/NUMBER             the election among the workers that take jobs
//   marker                        empty, and in the tree's index of jobs
//
// GROUP and ID are results of `encodeName`. GROUP is empty for a job without a group.
import { parseRecord } from '../../base/index.ts';
import { toQueuePath } from '../paths/index.ts';

/** The body of a job's file. A producer needs only `data`. */
export type QueuedJob = {
  readonly data: unknown;
  /** The name of its file in `ids`. */
  readonly jobId?: string | undefined;
  /** The attempts that have failed. */
  readonly attempts?: number | undefined;
  /** How often its worker was lost while it ran alone. */
  readonly crashes?: number | undefined;
  /** The error of the latest attempt. */
  readonly error?: string | undefined;
};

const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) >= 0;

export const formatQueuedJob = ({ data, jobId, attempts, crashes, error }: QueuedJob): string =>
  JSON.stringify({ jobId, attempts, crashes, error, data });

/** Returns `null` for a damaged job. */
export function parseQueuedJob(text: string): QueuedJob | null {
  const record = parseRecord(text);
  if (record === null || !('data' in record)) return null;
  const { attempts = 0, crashes = 0, error = '', jobId = '=' } = record;
  const isName = typeof jobId === 'string' && /^[\w.:@+,=-]{1,1024}$/.test(jobId);
  const isValid = isName && isCount(attempts) && isCount(crashes) && typeof error === 'string';
  return isValid ? (record as QueuedJob) : null;
}

/** The name of a file in `ready` or `failed`. */
export type ReadyName = {
  readonly group: string;
  /** The revision at which the job became due. */
  readonly position: number;
  /** The due time of a job that was delayed. Any other became due when its file was written. */
  readonly dueMs: number | null;
  /** Its worker was lost, so it runs alone. */
  readonly isSuspect: boolean;
};

/** The name of a file in `delayed` or `held`. */
export type DelayedName = {
  readonly group: string;
  /** By the writer's clock. A writer may leave it to the dispatcher, with 0. */
  readonly dueMs: number;
  /** The job also waits this long after the node's stamp on its file. */
  readonly delayMs: number;
  readonly number: number;
};

const readyPattern = /^([\w.:@+,=-]{0,1024})~(\d{16})(?:\.(\d{14})\.\d{1,16})?(,alone)?$/;
const delayedPattern = /^(0|\d{14})~(\d{1,11})~([\w.:@+,=-]{0,1024})~(\d{16})$/;

const pad = (value: number, digits: number): string => String(value).padStart(digits, '0');

/** Returns `null` for a name that no job has. */
export function parseReadyName(name: string): ReadyName | null {
  const [, group, position, dueMs, alone] = readyPattern.exec(name) ?? [];
  if (group === undefined) return null;
  return {
    group,
    position: Number(position),
    dueMs: dueMs === undefined ? null : Number(dueMs),
    isSuspect: alone !== undefined,
  };
}

/** Returns `null` for a name that no job has. */
export function parseDelayedName(name: string): DelayedName | null {
  const [, dueMs, delayMs, group, number] = delayedPattern.exec(name) ?? [];
  if (group === undefined) return null;
  return { group, dueMs: Number(dueMs), delayMs: Number(delayMs), number: Number(number) };
}

/** The start of the names of a group's ready or failed jobs. */
export const toGroupPrefix = (group: string): string => `${group}~`;

/** Sorts after the group's jobs up to `position`, by default all, and before any other name. */
export const toNameAfter = (group: string, position?: number): string =>
  `${group}~${position === undefined ? '' : pad(position, 16)}~`;

export const toDelayedPrefix = ({ delayMs, dueMs, group }: Omit<DelayedName, 'number'>): string =>
  `${pad(Math.max(0, Math.ceil(dueMs)), 14)}~${delayMs}~${group}~`;

/** The start of the path of a job that is added at the time `nowMs`. */
export const toNewJobPrefix = (
  queue: string,
  group: string,
  delayMs: number,
  nowMs: number,
): string =>
  delayMs === 0
    ? toQueuePath(queue, 'ready', toGroupPrefix(group))
    : toQueuePath(queue, 'delayed', toDelayedPrefix({ group, delayMs, dueMs: nowMs + delayMs }));

/** The name in `ready` of a delayed job, behind those that were added up to the revision `position`. */
export const toPromotedName = ({ dueMs, group, number }: DelayedName, position: number): string =>
  `${group}~${pad(position, 16)}.${pad(dueMs, 14)}.${pad(number, 16)}`;

/** Keeps the job's place in its group. */
export const toSuspectName = (name: string): string =>
  name.endsWith(',alone') ? name : `${name},alone`;

export type Claim = {
  /** Names in `ready`. The worker removes each in the transaction that ends its attempt. */
  readonly jobs: readonly string[];
  /** Set before the claim's only job, a suspect, starts. */
  readonly isStarted?: true | undefined;
};

export const formatClaim = (claim: Claim): string => JSON.stringify(claim);

/** A damaged claim has no jobs. */
export function parseClaim(text: string): Claim {
  const { isStarted, jobs } = parseRecord(text) ?? {};
  const names: unknown[] = Array.isArray(jobs) ? jobs : [];
  return {
    jobs: names.filter((name) => typeof name === 'string').filter(parseReadyName),
    isStarted: isStarted === true || undefined,
  };
}

/** Returns the worker of a name in `claims` or `workers`. */
export const toWorkerId = (name: string): string => name.replace(/[~/].*/, '');

export type QueueWorker = {
  readonly process: string;
  /** 0 while the worker leaves. */
  readonly concurrency: number;
  /** The lowest one among the workers applies. `null` means no limit. */
  readonly groupConcurrency: number | null;
};

export const formatQueueWorker = (worker: QueueWorker): string => JSON.stringify(worker);

/** Returns `null` for a damaged file. */
export function parseQueueWorker(text: string): QueueWorker | null {
  const record = parseRecord(text) ?? {};
  const { concurrency, groupConcurrency, process } = record;
  const hasLimits = isCount(concurrency) && isCount(groupConcurrency ?? 0);
  return hasLimits && typeof process === 'string' ? (record as QueueWorker) : null;
}

/** One transaction: delete the failed job, create a numbered file, and create `idPath` if it is absent. */
export type RetryPlan = {
  readonly failedPath: string;
  readonly readyPrefix: string;
  readonly body: string;
  readonly idPath: string | null;
};

/** Plans to give a failed job all its attempts again, at the end of its group. Returns `null` for a damaged job. */
export function planRetry(queue: string, name: string, text: string): RetryPlan | null {
  const job = parseQueuedJob(text);
  if (job === null) return null;
  const { data, jobId } = job;
  return {
    failedPath: toQueuePath(queue, 'failed', name),
    readyPrefix: toQueuePath(queue, 'ready', toGroupPrefix(parseReadyName(name)?.group ?? '')),
    body: formatQueuedJob({ data, jobId }),
    idPath: jobId === undefined ? null : toQueuePath(queue, 'ids', jobId),
  };
}
