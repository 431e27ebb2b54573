// Prints the jobs that `doozer locks` finds.
import { sanitiseProgramName } from '../../../base/index.ts';
import type {
  FoundJob,
  JobResult,
  JobState,
  JobStatus,
  SharedJobReport,
} from '../../../core/jobs/index.ts';
import { formatShards } from '../../../core/locks/index.ts';
import type { Json } from '../../kit/output/output.ts';
import { formatElapsed, formatTable } from '../../kit/output/table.ts';
import { toResultJson, toTime } from '../jobs/format.ts';

/** Scripts parse the states of this command, which are fewer than those of `doozer jobs`. */
const coarserStates: Partial<Record<JobState, JobState>> = {
  stuck: 'running',
  interrupted: 'failing',
  'no process': 'overdue',
};

const toState = ({ state }: JobStatus): JobState => coarserStates[state] ?? state;

const findLast = ({ lastFailure: failure, lastSuccess: success }: JobStatus): JobResult | null =>
  failure !== null && failure.endedMs >= (success?.endedMs ?? 0) ? failure : success;

const listUnowned = ({ shards }: SharedJobReport): string[] =>
  shards.filter(({ worker }) => worker === null).map(({ name }) => name);

export function toJobJson({ share: job, status }: FoundJob): Json {
  if (job === null) {
    const { givenUp, kind, nextMs, path, schedule } = status;
    const results = { last: toResultJson(findLast(status)), givenUp: toResultJson(givenUp) };
    return {
      path,
      held: false,
      job: kind,
      state: toState(status),
      schedule,
      ...results,
      next: toTime(nextMs),
    };
  }
  const { each, path, shards, workers } = job;
  const toIds = (names: readonly string[]) => (each === null ? names.map(Number) : names);
  return {
    ...{ path, held: workers.length > 0, job: 'share', ...(each !== null && { each }) },
    shards: shards.length,
    workers: workers.map(({ isStandingBy, name, shards: own }) => ({
      name,
      shards: toIds(own),
      ...(isStandingBy && { standby: true }),
    })),
    unowned: toIds(listUnowned(job)),
    details: shards.map(({ savedMs, sinceMs, ...rest }) => ({
      ...rest,
      since: toTime(sinceMs),
      saved: toTime(savedMs),
    })),
  };
}

/** Returns the table of the workers, and that of the shards. Unless `showsAll`, that omits the running ones. */
export function formatSharedJob(job: SharedJobReport, showsAll: boolean, nowMs: number): string[] {
  const { each, path, workers } = job;
  const summarise = (names: readonly string[]): string =>
    each === null ? formatShards(names.map(Number)) : String(names.length);
  const age = (ms: number | null): string =>
    formatElapsed(ms === null ? null : Math.max(0, nowMs - ms));
  const shown = job.shards.filter(
    ({ state }) => showsAll || (state !== 'running' && state !== 'no owner'),
  );
  const workerRows = workers.map(({ isStandingBy, name, shards }) => [
    sanitiseProgramName(name),
    isStandingBy ? 'none: it stands by' : summarise(shards),
  ]);
  const shardRows = shown.map((shard) => [
    ...[shard.name, sanitiseProgramName(shard.worker ?? '-'), shard.state],
    ...[age(shard.sinceMs), age(shard.savedMs), String(shard.failures), shard.error ?? '-'],
  ]);
  const header = [
    `SHARD OF ${path}`,
    'WORKER',
    'STATE',
    'FOR',
    'LAST SAVE',
    'FAILURES',
    'LAST ERROR',
  ];
  return [
    formatTable([
      [`WORKER OF ${path}`, each === null ? 'SHARDS' : 'NUMBER OF SHARDS'],
      ...workerRows,
      ['(no owner)', summarise(listUnowned(job))],
    ]),
    ...(shown.length > 0 ? [formatTable([header, ...shardRows])] : []),
  ];
}

export const formatRuns = (runs: readonly JobStatus[]): string =>
  formatTable([
    ['JOB', 'SCHEDULE', 'STATE', 'NEXT', 'GIVEN UP', 'LAST RUN', 'WORKER', 'RESULT'],
    ...runs.map(toRunRow),
  ]);

function toRunRow(job: JobStatus): string[] {
  const { givenUp, kind, nextMs, path, schedule } = job;
  const last = findLast(job);
  return [
    ...[path, schedule ?? (kind === 'once' ? kind : '-'), toState(job), toTime(nextMs) ?? '-'],
    toTime(givenUp?.dueMs) ?? '-',
    ...[toTime(last?.endedMs) ?? '-', sanitiseProgramName(last?.worker ?? '-')],
    last === null ? '-' : (last.error ?? 'done'),
  ];
}
