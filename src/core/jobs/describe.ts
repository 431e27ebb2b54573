// Decides the state of a job from its files.
import { limits } from '../../base/index.ts';
import {
  announcesProcesses,
  isConnectedProcess,
  parseOnceRecord,
  parseScheduleRecord,
  type RunResult,
  type ScheduleRecord,
  stoppedRunError,
  toRepeatDelayMs,
} from '../locks/index.ts';
import { maskSecretsInReason } from '../secrets/index.ts';
import { advise } from './advice.ts';
import type { QueueReport } from './queue-report.ts';
import type { SharedJobReport } from './shared-job.ts';
import type { JobFile, JobResult, JobState, JobStatus } from './types.ts';

/** More attempts than this end without a result only if the run kills its process. A deployment interrupts fewer. */
const unendedAttemptsMax = 5;

type Facts = Pick<JobStatus, 'kind' | 'path' | 'state'> & Partial<JobStatus>;

function toStatus({ kind, path, state, ...facts }: Facts): JobStatus {
  return {
    path,
    kind,
    state,
    needsAttention: !['waiting', 'running', 'done'].includes(state),
    advice: advise(kind, state, path),
    schedule: null,
    processes: [],
    running: null,
    attempts: 0,
    retryMs: null,
    nextMs: null,
    lastSuccess: null,
    lastFailure: null,
    givenUp: null,
    queue: null,
    ...facts,
  };
}

export function toJobResult(result: RunResult & { readonly dueMs?: number }): JobResult {
  const { dueMs = null, endedMs, error, worker } = result;
  const masked = error && maskSecretsInReason(error, limits.jobErrorLengthMax);
  return { worker, dueMs, endedMs, error: masked };
}

const toResultOrNull = (result: RunResult | null | undefined): JobResult | null =>
  result ? toJobResult(result) : null;

export function describeOnce(path: string, text: string, holder: JobFile | null): JobStatus {
  const kind = 'once';
  const record = parseOnceRecord(text);
  if (record === null) return toStatus({ kind, path, state: 'damaged' });
  const { endedMs, error, openToken, worker } = record;
  if (openToken !== undefined && holder?.created === openToken) {
    const running = { worker, sinceMs: endedMs };
    return toStatus({ kind, path, state: 'running', processes: [worker], running });
  }
  const result = toJobResult(record);
  if (error === null) return toStatus({ kind, path, state: 'done', lastSuccess: result });
  const state = openToken !== undefined || error === stoppedRunError ? 'interrupted' : 'failing';
  return toStatus({ kind, path, state, lastFailure: result });
}

export function describeShare({ path, shards, workers }: SharedJobReport): JobStatus {
  const isFailing = shards.some(({ state }) => state === 'failing');
  return toStatus({
    kind: 'share',
    path,
    state: workers.length === 0 ? 'no process' : isFailing ? 'failing' : 'running',
    processes: workers.map(({ name }) => name),
    attempts: shards.reduce((max, { failures }) => Math.max(max, failures), 0),
  });
}

export function describeQueue(path: string, report: QueueReport, nowMs: number): JobStatus {
  const { processes, ...queue } = report;
  return toStatus({ kind: 'queue', path, state: findQueueState(report, nowMs), processes, queue });
}

/** A queue needs no worker until a job is due, so a delayed job and a deployment leave it `waiting`. */
function findQueueState(report: QueueReport, nowMs: number): JobState {
  const { failed, oldestDueMs, processes, running } = report;
  const waitedMs = nowMs - (oldestDueMs ?? nowMs);
  if (processes.length === 0 && waitedMs > limits.jobAbsenceMs) return 'no process';
  if (waitedMs > limits.queueBehindMs) return 'behind';
  if (failed > 0) return 'failing';
  return running > 0 ? 'running' : 'waiting';
}

export type ScheduleFiles = {
  readonly text: string;
  /** The first entry of its lock. */
  readonly holder: JobFile | null;
  /** The leased files that announce its connected and its recent processes. */
  readonly processFiles: readonly JobFile[];
};

export function describeSchedule(path: string, files: ScheduleFiles, nowMs: number): JobStatus {
  const kind = 'schedule';
  const record = parseScheduleRecord(files.text);
  const names = files.processFiles.filter(isConnectedProcess).map((file) => file.text());
  const processes = names.length > 0 || announcesProcesses(files.text) ? names : null;
  if (record === null) return toStatus({ kind, path, state: 'damaged', processes: names });
  const { attempts, expression, givenUp, last, nextMs, openMs, timeZone } = record;
  const running = findRunning(record, files);
  const state = findState(record, files, running, nowMs);
  const awaitsRetry = state === 'failing' && running === null && last?.dueMs === openMs;
  return toStatus({
    kind,
    path,
    state,
    schedule: `${expression} ${timeZone}`,
    processes,
    running,
    attempts,
    retryMs: awaitsRetry ? Math.max(nowMs, last.endedMs + toRepeatDelayMs(attempts)) : null,
    nextMs: nextMs !== null && nextMs >= nowMs ? nextMs : null,
    // The processes of 0.11.0 update only `last`.
    lastSuccess: findLatest(record.lastSuccess, last?.error === null ? last : undefined),
    lastFailure: findLatest(record.lastFailure, isFailure(last) ? last : undefined),
    givenUp: toResultOrNull(givenUp),
  });
}

const isFailure = <Result extends RunResult>(result: Result | null): result is Result =>
  result !== null && result.error !== null && result.error !== stoppedRunError;

const findLatest = (a: RunResult | undefined, b: RunResult | undefined): JobResult | null =>
  toResultOrNull(a === undefined || (b !== undefined && b.endedMs > a.endedMs) ? b : a);

function findRunning(
  { last, openMs, running }: ScheduleRecord,
  { holder, text }: ScheduleFiles,
): JobStatus['running'] {
  if (holder === null) return null;
  if (running?.token === holder.created)
    return { worker: running.worker, sinceMs: running.sinceMs };
  const isOpenInOldRelease = !announcesProcesses(text) && openMs !== null && last?.dueMs !== openMs;
  return isOpenInOldRelease ? { worker: holder.text(), sinceMs: holder.by?.time ?? null } : null;
}

function findState(
  record: ScheduleRecord,
  { holder, processFiles, text }: ScheduleFiles,
  running: JobStatus['running'],
  nowMs: number,
): JobState {
  const { last, lastSuccess, nextMs, openMs, sinceMs } = record;
  const isLongAgo = (ms: number): boolean => nowMs - ms > limits.jobAbsenceMs;
  if (running !== null) {
    const startMs = running.sinceMs ?? nowMs;
    const usualMs = lastSuccess ? lastSuccess.endedMs - lastSuccess.startedMs : 0;
    const isLaterTimeDue = nextMs !== null && nextMs < nowMs;
    if (isLaterTimeDue && isLongAgo(startMs) && nowMs - startMs > 2 * usualMs) return 'stuck';
  } else if (holder === null) {
    const activeMs = Math.max(sinceMs, last?.endedMs ?? 0, record.running?.sinceMs ?? 0);
    const isTracked = announcesProcesses(text);
    if (isTracked && processFiles.length === 0 && isLongAgo(activeMs)) return 'no process';
    // A long run that a deployment has interrupted was due long ago.
    const isDeploying =
      openMs !== null &&
      isTracked &&
      processFiles.length > 0 &&
      !processFiles.some(isConnectedProcess);
    const dueMs = openMs ?? nextMs;
    if (!isDeploying && dueMs !== null && isLongAgo(Math.max(dueMs, activeMs))) return 'overdue';
  }
  if (isFailing(record)) return 'failing';
  return running === null ? 'waiting' : 'running';
}

/** A schedule is failing from a failed attempt until a success, so that its state is steady between the attempts. */
function isFailing({ attempts, last, lastFailure, lastSuccess, openMs }: ScheduleRecord): boolean {
  const isAboutOpenTime = last?.dueMs === openMs;
  const endedAttempts = isAboutOpenTime ? (last.attempt ?? attempts) : 0;
  if (attempts - endedAttempts > unendedAttemptsMax) return true;
  if (isAboutOpenTime) return isFailure(last) || lastFailure?.dueMs === openMs;
  // A manual run makes up for a time that was given up.
  return isFailure(last) && (lastSuccess?.endedMs ?? 0) <= last.endedMs;
}
