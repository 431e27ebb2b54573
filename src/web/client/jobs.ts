import { limits } from '../../base/index.ts';
import { createJobSource, type FailedJob } from '../../client/index.ts';
import type { FoundJob, JobQuery, ShardReport, SharedJobReport } from '../../core/jobs/index.ts';
import { formatShards } from '../../core/locks/index.ts';
import { toQueuePath } from '../../core/paths/index.ts';
import { findJobs } from '../../operations/locks/jobs.ts';
import { findPrograms } from '../../operations/locks/lock-programs.ts';
import type { JobRow, Report, ReportQuery } from '../reports/types.ts';
import { Pager, toSortKey } from './pager.ts';
import {
  cacheByCost,
  ignoreDenial,
  type ReportReader,
  type ReportSource,
} from './report-source.ts';

type FailedRow = Omit<FailedJob, 'data'>;

const toJobRow = ({ share, status }: FoundJob): JobRow => ({
  ...status,
  shards: share?.shards.length ?? null,
});

/** Returns the reader of all jobs, of the shards of one, and of the failed jobs of a queue. */
export function openJobs({ client }: ReportSource): ReportReader {
  const read = async (query: Omit<JobQuery, 'nowMs'>): Promise<FoundJob[]> =>
    (await findJobs(client, { ...query, nowMs: Date.now() }).catch(ignoreDenial)) ?? [];
  const readAll = cacheByCost(() => read({ selection: '/' }));

  // The page refreshes itself, and a failed job may be large.
  let failed: { readonly key: string; readonly rows: FailedRow[] } | null = null;

  async function reportQueue(query: ReportQuery): Promise<Report> {
    const found = await read({ selection: query.subject, isExact: true });
    const status = found.find((one) => one.status.kind === 'queue')?.status;
    const job = status?.queue ? { ...status, queue: status.queue } : null;
    const rows = job?.queue.failed ? await readFailed(job.path) : [];
    const pager = new Pager<FailedRow>(query);
    for (const [i, row] of rows.entries())
      if (pager.matchesSearch(() => [row.id, row.jobId ?? '', row.group ?? '', row.error]))
        pager.add(toSortKey(i), row);
    return { name: 'queue', job, listedCount: rows.length, page: pager.toPage((row) => row) };
  }

  async function readFailed(path: string): Promise<FailedRow[]> {
    const limit = limits.queueFailedShownMax;
    const names = await createJobSource(client).list(toQueuePath(path, 'failed'), undefined, limit);
    const key = names.join(' ');
    if (failed?.key === key) return failed.rows;
    const rows: FailedRow[] = [];
    for await (const { data: _, ...row } of client.job(path).listFailed({ limit })) rows.push(row);
    failed = { key, rows };
    return rows;
  }

  return async (query) => {
    if (query.name === 'queue') return reportQueue(query);
    if (query.name === 'job') {
      const found = await read({ selection: query.subject, isExact: true });
      const job = found.find(({ share }) => share !== null)?.share ?? undefined;
      const entries = job?.workers.map(({ path }) => ({ file: { path }, isHeld: true })) ?? [];
      // Only a program's own node knows its name, so only a search asks for all of them.
      const programs = query.search === '' ? null : await findPrograms(client, entries);
      return reportJob(job, query, programs?.programByPath);
    }
    const pager = new Pager<JobRow>(query);
    for (const row of (await readAll()).map(toJobRow))
      if (pager.matchesSearch(() => [row.path, row.kind]))
        pager.add(`${row.path} ${row.kind}`, row, row.state);
    return { name: 'jobs', page: pager.toPage((row) => row) };
  };
}

function reportJob(
  job: SharedJobReport | undefined,
  query: ReportQuery,
  programByPath: ReadonlyMap<string, string> | undefined,
): Report {
  const pager = new Pager<ShardReport>(query);
  const programByWorker = new Map(
    job?.workers.map(({ name, path }) => [name, programByPath?.get(path)]),
  );
  for (const [i, shard] of job?.shards.entries() ?? []) {
    const [worker, error] = [shard.worker ?? '', shard.error ?? ''];
    // A number selects that shard, and not every text that has its digits.
    const isMatch =
      job?.each === null && /^\s*\d+\s*$/.test(query.search)
        ? shard.name === query.search.trim()
        : pager.matchesSearch(() => [shard.name, worker, error, programByWorker.get(worker) ?? '']);
    if (isMatch) pager.add(toSortKey(i), shard, shard.state);
  }
  const workers = job?.workers.map(({ shards, ...worker }) => ({
    ...worker,
    shards: job.each === null ? formatShards(shards.map(Number)) : `${shards.length} in all`,
  }));
  return {
    name: 'job',
    each: job?.each ?? null,
    workers: workers ?? null,
    page: pager.toPage((row) => row),
  };
}
