import { escapeControls, sanitiseProgramName } from '../../../base/index.ts';
import type { JobResult, JobStatus, QueueStatus } from '../../../core/jobs/index.ts';
import { formatTimestamp } from '../../../protocol/native/index.ts';
import type { Json } from '../../kit/output/output.ts';
import { formatElapsed, formatTable } from '../../kit/output/table.ts';

export const toTime = (ms: number | null | undefined): string | null =>
  ms ? formatTimestamp(ms) : null;

export const toResultJson = (result: JobResult | null): Json =>
  result && {
    due: toTime(result.dueMs),
    ended: toTime(result.endedMs),
    worker: result.worker,
    error: result.error,
  };

export function toStatusJson(job: JobStatus): Json {
  const { givenUp, lastFailure, lastSuccess, nextMs, queue, retryMs, running, ...rest } = job;
  return {
    ...rest,
    running: running && { worker: running.worker, since: toTime(running.sinceMs) },
    retry: toTime(retryMs),
    next: toTime(nextMs),
    lastSuccess: toResultJson(lastSuccess),
    lastFailure: toResultJson(lastFailure),
    givenUp: toResultJson(givenUp),
    queue: queue && toQueueJson(queue),
  };
}

const toQueueJson = ({ oldestDueMs, ...counts }: QueueStatus): Json => ({
  ...counts,
  oldestDue: toTime(oldestDueMs),
});

export const describeResult = ({ endedMs, error, worker }: JobResult): string =>
  `${toTime(endedMs)} in ${sanitiseProgramName(worker)}${error === null ? '' : `: ${error}`}`;

/** Returns the tables, and the details of the job at `selection` and of those that run or need attention. */
export function formatJobs(jobs: readonly JobStatus[], selection: string, nowMs: number): string {
  const table = [
    ['JOB', 'SCHEDULE', 'STATE', 'PROCESSES', 'LAST SUCCESS', 'NEXT'],
    ...jobs
      .filter(({ queue }) => queue === null)
      .map(({ kind, lastSuccess, nextMs, path, processes, schedule, state }) => [
        path,
        schedule ?? kind,
        state,
        String(processes?.length ?? 'unknown'),
        toTime(lastSuccess?.endedMs) ?? '-',
        toTime(nextMs) ?? '-',
      ]),
  ];
  const queueTable = [
    ['QUEUE', 'STATE', 'WORKERS', 'WAITING', 'DELAYED', 'RUNNING', 'FAILED', 'OLDEST'],
    ...jobs.flatMap(({ path, processes, queue, state }) => {
      if (queue === null) return [];
      const { delayed, failed, oldestDueMs, running, waiting } = queue;
      const counts = [processes?.length, waiting, delayed, running, failed].map(String);
      return [[path, state, ...counts, oldestDueMs ? formatElapsed(nowMs - oldestDueMs) : '-']];
    }),
  ];
  const tables = [table, queueTable]
    .filter((rows) => rows.length > 1)
    .map((rows) => formatTable(rows));
  const detailed = jobs.filter(
    ({ needsAttention, path, running }) => needsAttention || running !== null || path === selection,
  );
  return [...tables, ...detailed.map(formatDetails)].join('\n');
}

function formatDetails(job: JobStatus): string {
  const { attempts, givenUp, lastFailure, lastSuccess, processes, running } = job;
  const rows = {
    running:
      running &&
      `since ${toTime(running.sinceMs) ?? 'an unknown time'} in ${sanitiseProgramName(running.worker)}`,
    attempts: job.state === 'failing' && attempts > 0 ? String(attempts) : null,
    'next retry': toTime(job.retryMs),
    processes: processes?.map(sanitiseProgramName).join(', '),
    'last success': lastSuccess && describeResult(lastSuccess),
    'last failure': lastFailure && describeResult(lastFailure),
    'given up': givenUp && `the run for ${toTime(givenUp.dueMs)}`,
  };
  const lines = Object.entries(rows).flatMap(([title, text]) =>
    text ? [`  ${title.padEnd(12)}  ${text}`] : [],
  );
  return [`${job.path}: ${job.advice}`, ...lines]
    .map((line) => `${escapeControls(line)}\n`)
    .join('');
}
