// Prints the jobs that `doozer locks` finds.
import { sanitiseProgramName } from '../../../base/index.ts';
import { formatShards } from '../../../core/locks/index.ts';
import type { JobReport, RunReport } from '../../../operations/locks/jobs.ts';
import type { SharedJobReport } from '../../../operations/locks/shared-job.ts';
import { formatTimestamp } from '../../../protocol/native/index.ts';
import type { Json } from '../../kit/output/output.ts';
import { formatElapsed, formatTable } from '../../kit/output/table.ts';

const toTime = (ms: number | null | undefined): string | null => (ms ? formatTimestamp(ms) : null);

const listUnowned = ({ shards }: SharedJobReport): string[] =>
  shards.filter(({ worker }) => worker === null).map(({ name }) => name);

const toResultJson = (result: RunReport['last']): Json =>
  result && {
    due: toTime(result.dueMs),
    ended: toTime(result.endedMs),
    worker: result.worker,
    error: result.error,
  };

export function toJobJson(job: JobReport): Json {
  if (job.kind !== 'share') {
    const { givenUp, kind, last, nextMs, path, schedule, state } = job;
    const results = { last: toResultJson(last), givenUp: toResultJson(givenUp) };
    return { path, held: false, job: kind, state, schedule, ...results, next: toTime(nextMs) };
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

export const formatRuns = (runs: readonly RunReport[]): string =>
  formatTable([
    ['JOB', 'SCHEDULE', 'STATE', 'NEXT', 'GIVEN UP', 'LAST RUN', 'WORKER', 'RESULT'],
    ...runs.map(({ givenUp, kind, last, nextMs, path, schedule, state }) => [
      ...[path, schedule ?? (kind === 'once' ? kind : '-'), state, toTime(nextMs) ?? '-'],
      toTime(givenUp?.dueMs) ?? '-',
      ...[toTime(last?.endedMs) ?? '-', sanitiseProgramName(last?.worker ?? '-')],
      last === null ? '-' : (last.error ?? 'done'),
    ]),
  ]);
