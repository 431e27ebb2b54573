// Finds shared jobs, schedules and steps that run once, whether or not a process works on them.
import { limits } from '../../base/index.ts';
import type { Client, WalkedFile } from '../../client/index.ts';
import {
  layoutFileName,
  type OnceRecord,
  onceFileName,
  parseOnceRecord,
  parseScheduleRecord,
  type RunResult,
  type ScheduledResult,
  type ScheduleRecord,
  scheduleFileName,
  shareDirectoryName,
  workersDirectoryName,
} from '../../core/locks/index.ts';
import { comparePaths, type Path } from '../../core/paths/index.ts';
import { maskSecretsInReason } from '../../core/secrets/index.ts';
import { readSharedJob, type SharedJobReport } from './shared-job.ts';

/** A schedule, or a step that runs once. */
export type RunReport = {
  readonly kind: 'schedule' | 'once';
  readonly path: string;
  /** A schedule is `overdue` if no process has taken its time, and `failing` while that time is repeated. */
  readonly state: 'waiting' | 'running' | 'failing' | 'overdue' | 'done' | 'damaged';
  /** Such as `0 3 * * * UTC`. */
  readonly schedule: string | null;
  readonly last: (RunResult & { readonly dueMs?: number }) | null;
  /** The latest time of a schedule that started and never succeeded. */
  readonly givenUp: ScheduledResult | null;
  readonly nextMs: number | null;
};

export type JobReport = SharedJobReport | RunReport;

const overdueMs = 60_000;
const planName = `${shareDirectoryName}/${workersDirectoryName}/plan`;
const markerNames = [scheduleFileName, onceFileName, layoutFileName, planName];

/** Globs that match the marker of every job below the root. */
export const jobMarkerGlobs = ['/**/.*', `/**/${planName}`];

export const listMarkerPaths = (job: string): string[] =>
  markerNames.map((name) => `${job === '/' ? '' : job}/${name}`);

/** Returns the job's directory, if `path` is a file that shows a job. */
export function toJobPath(path: string): string | null {
  const name = markerNames.find((one) => path.endsWith(`/${one}`));
  return name === undefined ? null : path.slice(0, -name.length - 1) || '/';
}

/** Returns the jobs that `markers` show, and the shared jobs at `sharedPaths`, in the order of their paths. */
export async function readJobs(
  client: Client,
  markers: readonly WalkedFile[],
  nowMs: number,
  sharedPaths: readonly string[] = [],
): Promise<JobReport[]> {
  const jobs: JobReport[] = [];
  const shared = new Set(sharedPaths);
  for (const file of markers) {
    const path = toJobPath(file.path);
    if (path === null) continue;
    if (file.path.endsWith(onceFileName))
      jobs.push(await describeOnce(client, path, parseOnceRecord(file.text())));
    else if (!file.path.endsWith(scheduleFileName)) shared.add(path);
    else jobs.push(await describeSchedule(client, path, parseScheduleRecord(file.text()), nowMs));
  }
  for (const path of shared) {
    const job = await readSharedJob(client, path);
    if (job !== null) jobs.push(job);
  }
  return jobs.sort((a, b) => comparePaths(a.path as Path, b.path as Path));
}

const mask = <Result extends RunResult>(result: Result | null): Result | null =>
  result?.error
    ? { ...result, error: maskSecretsInReason(result.error, limits.jobErrorLengthMax) }
    : result;

const blank = { schedule: null, last: null, givenUp: null, nextMs: null };

async function describeOnce(
  client: Client,
  path: string,
  record: OnceRecord | null,
): Promise<RunReport> {
  const step = { ...blank, kind: 'once', path } as const;
  if (record === null) return { ...step, state: 'damaged' };
  const { openToken, ...last } = record;
  if (openToken !== undefined && (await client.leader(path))?.token === openToken)
    return { ...step, state: 'running' };
  return { ...step, state: last.error === null ? 'done' : 'failing', last: mask(last) };
}

async function describeSchedule(
  client: Client,
  path: string,
  record: ScheduleRecord | null,
  nowMs: number,
): Promise<RunReport> {
  const kind = 'schedule';
  if (record === null) return { ...blank, kind, path, state: 'damaged' };
  const { expression, givenUp = null, last, nextMs, openMs, timeZone } = record;
  let state: RunReport['state'] =
    nextMs !== null && nextMs + overdueMs < nowMs ? 'overdue' : 'waiting';
  if (openMs !== null) {
    const isHeld = (await client.leader(path)) !== null;
    state = !isHeld ? 'overdue' : last?.dueMs === openMs ? 'failing' : 'running';
  }
  const schedule = `${expression} ${timeZone}`;
  return { kind, path, state, schedule, last: mask(last), givenUp: mask(givenUp), nextMs };
}
