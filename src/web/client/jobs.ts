import type { WalkedFile } from '../../client/index.ts';
import { formatShards } from '../../core/locks/index.ts';
import { walkPastDamage } from '../../operations/files/damaged.ts';
import {
  type JobReport,
  jobMarkerGlobs,
  listMarkerPaths,
  readJobs,
  toJobPath,
} from '../../operations/locks/jobs.ts';
import { findPrograms } from '../../operations/locks/lock-programs.ts';
import type { ShardReport, SharedJobReport } from '../../operations/locks/shared-job.ts';
import type { JobRow, Report, ReportQuery } from '../reports/types.ts';
import { Pager, toSortKey } from './pager.ts';
import { ignoreDenial, type ReportReader, type ReportSource } from './report-source.ts';

/** The list searches the whole tree, so it is read again only after this long. */
const listMs = 10_000;

function toJobRow(job: JobReport): JobRow {
  if (job.kind !== 'share') return job;
  const { kind, path, shards, workers } = job;
  const states = new Set(shards.map(({ state }) => state));
  const state = (['failing', 'no owner', 'over the limit'] as const).find((one) => states.has(one));
  const counts = { shards: shards.length, workers: workers.length };
  return { kind, path, state: workers.length === 0 ? 'no owner' : (state ?? 'running'), ...counts };
}

/** Returns the reader of all jobs, and of the shards of one. */
export function openJobs({ client }: ReportSource): ReportReader {
  let list: { readonly jobs: readonly JobReport[]; readonly atMs: number } | null = null;

  async function read(globs: readonly string[]): Promise<JobReport[]> {
    const markers: WalkedFile[] = [];
    const visit = (file: WalkedFile): void => {
      if (toJobPath(file.path) !== null) markers.push(file);
    };
    await Promise.all(globs.map((glob) => walkPastDamage(client, glob, visit).catch(ignoreDenial)));
    return readJobs(client, markers, Date.now());
  }

  return async (query) => {
    if (query.name === 'job') {
      const job = (await read(listMarkerPaths(query.subject))).find((one) => one.kind === 'share');
      const entries = job?.workers.map(({ path }) => ({ file: { path }, isHeld: true })) ?? [];
      // Only a program's own node knows its name, so only a search asks for all of them.
      const programs = query.search === '' ? null : await findPrograms(client, entries);
      return reportJob(job, query, programs?.programByPath);
    }
    if (list === null || performance.now() - list.atMs > listMs)
      list = { jobs: await read(jobMarkerGlobs), atMs: performance.now() };
    const pager = new Pager<JobRow>(query);
    for (const row of list.jobs.map(toJobRow))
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
